# What a roll blames on a step, and what `status` and `logs` must not hide.

standfastctl/cluster/roll/progress.py:
  tests: [tasks/roll/test_stuck, cluster/roll/test_gates]
  without:
    - why: A consumer that stands still after a change is found.
      text: if stuck := [
      becomes: if stuck := [] and [
    - why: A script whose topics cannot be read is not well.
      text: began.ends.get(t) and seen.ends.get(t)
      becomes: began.ends.get(t)
    - why: The fix for a stuck partition is not rolled back.
      text: return (consumer, at.topic, at.partition) in self.stuck
      becomes: return False
    - why: A version that got stuck on an earlier host goes no further.
      text: " and (host, consumer) not in self.done"
      becomes: ""
    - why: A version that an interrupted roll started does not excuse itself.
      text: step.kind == "confirm"
      becomes: "False"

standfastctl/tasks/roll/step.py:
  tests: [tasks/roll/test_stuck]
  without:
    - why: A version that gets stuck after a few records is rolled back.
      text: if row and twice and first
      becomes: if False

standfastctl/queries/stalled.py:
  tests: [tasks/roll/test_stuck]
  without:
    - why: A partition that was only behind still has to move after a step.
      text: "    if not offsets:\n        return []"
      becomes: "    return list(suspects)"

standfastctl/cluster/status/late.py:
  tests: [tasks/status/test_late]
  without:
    - why: A consumer that works off a backlog is not called stuck.
      text: if at.host not in busy
      becomes: if (name, at) in seen.stalled

standfastctl/queries/journal.py:
  tests: [tasks/monitoring/test_logs]
  without:
    - why: No journalctl stays behind on a host.
      text: kill -KILL $reader;
      becomes: sleep 25; kill -KILL $reader;
    - why: A journal that is read again repeats no entry.
      text: " or cursor in self._read"
      becomes: ""
