# What keeps an out-of-date inventory from deleting records or shutting out a peer.

cluster/plan/consent.py:
  tests: [cluster/plan/test_consent]
  without:
    - why: A lower retention needs consent.
      text: return after < before
      becomes: return False
    - why: A broker that still runs is not dropped.
      text: live = port in (client, follower)
      becomes: live = False
    - why: A connected client is not shut out.
      text: elif new and not admitted(new, address, port)
      becomes: elif False
