# What keeps `destroy` from deleting records that were to stay, or anything of others.

standfastctl/tasks/destroy/destroy.py:
  tests: [tasks/destroy/test_destroy]
  without:
    - why: --yes alone deletes nothing.
      text: "if self.data or self.authority:"
      becomes: "if False:"
    - why: --confirm must name this cluster.
      text: if self.confirm not in ("", cluster.name)
      becomes: if False
    - why: Undelivered records are deleted only with --discard.
      text: return self.discard or not self.data
      becomes: return True
    - why: Half-deleted data do not pass for kept ones.
      text: of.noted.get("deleting")
      becomes: "False"
    - why: A company's authority is not deleted.
      text: folder.made_for != cluster.name or
      becomes: ""

standfastctl/tasks/destroy/survey.py:
  tests: [tasks/destroy/test_destroy]
  without:
    - why: A machine of a cluster with another name is refused.
      text: if own not in ("", cluster.name)
      becomes: if False
    - why: A machine of a namesake with another authority is refused.
      text: if its and not its & ours
      becomes: if False
    - why: A disk of another Kafka cluster is refused.
      text: ids.most_common()[1:]
      becomes: "[]"

standfastctl/tasks/destroy/on_machine.py:
  tests: [tasks/destroy/test_destroy]
  without:
    - why: Others' files beside the data stay.
      text: ' if matches(p.name, self.asked["in_home"])'
      becomes: ""
    - why: Another mount is not entered.
      text: () if path in self.mounts else self.tree(path)
      becomes: self.tree(path)
    - why: No link is followed.
      text: "[] if top.is_symlink() else children(top)"
      becomes: children(top)
    - why: Kept data do not fall to the next account with a freed id.
      text: "if uid in uids or gid in gids:"
      becomes: "if False:"
    - why: Nothing is removed under a running service.
      text: 'if set(states) - {"inactive", "failed"}:'
      becomes: "if False:"
