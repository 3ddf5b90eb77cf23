# What keeps staging away from production's machines, databases and copy.

standfastctl/cluster/inventory/extend.py:
  tests: [cluster/inventory/test_extend]
  without:
    - why: A database, an authority or a store is not inherited.
      text: if at(top.tree, key) is ...
      becomes: if False
    - why: Witnesses, monitors and producers are not inherited.
      text: if key not in ABSENT or key in top.tree
      becomes: ""
    - why: A stored inventory needs no other file.
      text: if len(found.layers) == 1
      becomes: if True

standfastctl/cluster/inventory/environments.py:
  tests: [cluster/inventory/test_extend]
  without:
    - why: Two environments do not name the same machine, authority, database or copy.
      text: if claim in theirs
      becomes: if False
