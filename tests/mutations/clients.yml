standfastctl/tasks/identity/renew.py:
  tests: [tasks/identity/test_identity]
  without:
    - why: An application's settings would keep the old certificate beside the renewed one.
      text: handout.write(cluster, one.name, renew=True)
      becomes: authority.write(signs.folder / one.name, signs.files(one))
standfastctl/tasks/identity/identity.py:
  tests: [tasks/identity/test_identity]
  without:
    - why: Nobody would watch the expiry of the certificate that outdated settings still hold.
      text: if stale := handout.stale(cluster, name)
      becomes: if stale := []
standfastctl/tasks/identity/settings.py:
  tests: [tasks/identity/test_identity]
  without:
    - why: A Java consumer would read the records of aborted transactions.
      text: '"isolation.level": "read_committed"'
      becomes: '"isolation.level": "read_uncommitted"'
    - why: A Java producer would fail a record for each minute that all brokers are away.
      text: '"max.block.ms": str(2**31 - 1)'
      becomes: '"max.block.ms": "60000"'
standfastctl/tasks/identity/handout.py:
  tests: [tasks/identity/test_identity]
  without:
    - why: An application that moved to a password would be handed a second login.
      text: "        _withdraw_key(name, folder)"
      becomes: "        pass"
