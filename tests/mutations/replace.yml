# What keeps a new machine from harming the cluster whose dead one it replaces.

cluster/replace/decide.py:
  tests: [cluster/replace/test_decide]
  without:
    - why: No empty broker starts whose number is the last one in sync of a partition.
      text: if own and not begun and (last := counted_on(seen, own))
      becomes: if False
    - why: All other brokers live meanwhile.
      text: '*gates.brokers(cluster, seen, but=own),'
      becomes: ''
    - why: A voter that still follows the leader lives, whatever its address.
      text: if any((voter.synced or 0) > following for voter in voters.values())
      becomes: if False

tasks/replace/replace.py:
  tests: [tasks/replace/test_replace]
  without:
    - why: Two machines of one number never vote side by side.
      text: self.old_is_off(off, yes)
      becomes: pass

tasks/replace/host_key.py:
  tests: [tasks/replace/test_host_key]
  without:
    - why: Another key than the one that was read on the machine is not taken.
      text: if word and new not in word.split(",")
      becomes: if False
