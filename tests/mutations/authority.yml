# Whose authority counts.
cluster/renewal/membership.py:
  tests: [tasks/identity/test_membership]
  without:
    - why: An older copy of the folder would restore a retired key.
      text: if why := outdated(folder, machines)
      becomes: if why := ""
    - why: Another cluster's inventory would be deployed.
      text: names and cluster.name not in names
      becomes: "False"
tasks/identity/look.py:
  tests: [tasks/identity/test_membership]
  without:
    - why: A renewal from a foreign folder would lock everybody out.
      text: if one.do != fixes
      becomes: if False
tasks/identity/succession.py:
  tests: [tasks/identity/test_membership]
  without:
    - why: Applications would be locked out before they have their new folders.
      text: if not (folder / NEXT / "handed-out").exists()
      becomes: if False
tasks/secure/secure.py:
  tests: [tasks/identity/test_membership]
  without:
    - why: A port would be closed under its clients.
      text: if closes and (still
      becomes: if False and (still
roles/before.py:
  tests: [tasks/identity/test_membership]
  without:
    - why: A deploy would sign with a foreign authority.
      text: "*identity.refusals(machines),"
      becomes: ""
