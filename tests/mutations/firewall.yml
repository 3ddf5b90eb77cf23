# What keeps a firewall from locking out the operator, the cluster's machines, or nobody.

roles/firewall/__init__.py:
  tests: [roles/test_firewall]
  without:
    - why: Rules that would not let this controller in again are never loaded.
      text: if not admitted(entrances(cluster(), wall), address, port)
      becomes: if False

roles/firewall/operations.py:
  tests: [roles/test_firewall]
  without:
    - why: The old rules come back where nobody keeps the new ones.
      text: back = f"mv {BEFORE} {BEFORE}.back && cat {BEFORE}.back | PATH={BIN}:$PATH nft -f -"
      becomes: back = "true"
    - why: What a deploy loaded that was cut short is nothing to come back to.
      text: 'test -e {BEFORE} || '
      becomes: ''
    - why: Rules that are gone already are not kept.
      text: echo '{late}' >&2; exit 1;
      becomes: 'true;'

templates/firewall/firewall.nft.j2:
  tests: [../servers/test_entrances]
  without:
    - why: A connection from before the rules goes on, whoever speaks first.
      text: tcp flags & (syn | ack) != syn accept
      becomes: ''
    - why: Who is not declared does not get in.
      text: policy drop;
      becomes: policy accept;

standfastctl/tasks/voters/move.py:
  tests: [tasks/voters/test_move]
  without:
    - why: A voter that is about to leave reaches the others until it is stopped.
      text: leaving = [voter.address for voter in goes]
      becomes: 'leaving: list[str] = []'
