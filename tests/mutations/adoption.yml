# Adopting a running cluster.

standfastctl/cluster/adoption/draft.py:
  tests: [cluster/adoption/test_draft]
  without:
    - why: A topic keeps the retention and the policy that the old brokers' defaults gave it.
      text: for key in (*PINNED, "max.message.bytes")
      becomes: for key in ()
    - why: A plugin's secret is not printed.
      text: if known and not secret
      becomes: if True

standfastctl/cluster/adoption/match.py:
  tests: [cluster/adoption/test_draft]
  without:
    - why: An edited inventory deletes no old record.
      text: consent.of_topics(cluster, {}, changes)
      becomes: ()

standfastctl/cluster/plan/adoption.py:
  tests: [cluster/adoption/test_obstacles]
  without:
    - why: No deploy starts a server beside an old one.
      text: 'if is_under_way(machines):'
      becomes: 'if False:'
    - why: No deploy closes the way back.
      text: if is_open(machines) and (
      becomes: if False and (

standfastctl/tasks/adoption/on_machine.py:
  tests: [tasks/adoption/test_on_machine]
  without:
    - why: An old server cannot be started again.
      text: set_aside([old["config"]])
      becomes: pass
    - why: No log moves under a running broker.
      text: 'with unused(old, new):'
      becomes: 'with unused():'
    - why: A log that stayed behind brings no deleted key back.
      text: p.name.rpartition("-")[0] in compacted
      becomes: 'False'
    - why: The old voter's data are not taken for the new one's.
      text: if str(path) not in theirs or os.path.lexists(f"{path}{ASIDE}")
      becomes: if True

standfastctl/tasks/adoption/handover.py:
  tests: [tasks/adoption/test_adopt]
  without:
    - why: No broker stops while another is out of sync.
      text: return str(found[0]) if found else ""
      becomes: return ""
    - why: No voter stops while another is away.
      text: if self.name in serving and silent
      becomes: if False
    - why: Empty voters elect no empty tree.
      text: return "" if up else
      becomes: return "" if True else
    - why: An old broker without its log does not start as an in-sync replica.
      text: me in p.isr and len(p.replicas) > 1
      becomes: 'False'

standfastctl/tasks/adoption/metadata.py:
  tests: [tasks/adoption/test_adopt]
  without:
    - why: An offset that fell stops the adoption.
      text: 'if not accepted:'
      becomes: 'if False:'
    - why: The way back does not undo a retention that was raised since.
      text: if own.get(key) == value
      becomes: if True
