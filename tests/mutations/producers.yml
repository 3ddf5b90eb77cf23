# What keeps a deploy from stranding the records in a producer's spool.

standfastctl/cluster/plan/producers.py:
  tests: [cluster/plan/test_producers]
  without:
    - why: A topic whose spool is not empty is not taken from a relay without consent.
      text: if topic in _relayed(machine)
      becomes: if False
    - why: A spool that cannot be read does not count as empty.
      text: found[topic] = None
      becomes: found[topic] = 0
    - why: A producer is not dropped without consent.
      text: if address not in (one.address for one in cluster.producers.values())
      becomes: if False
    - why: A producer that is left out is not revoked without consent.
      text: own.subject not in lists
      becomes: "False"

standfastctl/cluster/renewal/commands.py:
  tests: [cluster/plan/test_producers]
  without:
    - why: A relay does not go on with its old certificate until that expires.
      text: ", *_restart(one for one, _, _ in signed))"
      becomes: ")"
