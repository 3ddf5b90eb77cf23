# What keeps a paused consumer, or a version that was rolled back, from reading.

consumers/standfast/common/program/hold.py:
  tests: [standfast/common/test_hold]
  without:
    - why: A process that cannot learn whether it is paused does not read.
      text: why, details, seconds = UNKNOWN,
      becomes: why, details, seconds = "",
    - why: A host that missed a rollback does not start the bad version.
      text: self._version in note.get("rejected", ())
      becomes: "False"

standfastctl/cluster/roll/due.py:
  tests: [tasks/test_consumer]
  without:
    - why: No roll brings back a version that was rolled back.
      text: in seen.control(wanted.service).rejected
      becomes: in ()

standfastctl/cluster/roll/rollback.py:
  tests: [tasks/test_consumer]
  without:
    - why: A version with other topics or another sink would pass records that the sink then lacks.
      text: if why := _misfit(cluster, sets[host], fingerprint)
      becomes: if why := ""
    - why: A repeated rollback goes no further back.
      text: if not to and control.back_to and
      becomes: if False and
