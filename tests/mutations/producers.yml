# What keeps a deploy from stranding the records in a producer's spool.

standfastctl/cluster/plan/producers.py:
  tests: [cluster/plan/test_producers]
  without:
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
