# What keeps two leaders from being elected while the voters change.

standfastctl/cluster/voters/steps.py:
  tests: [cluster/voters/test_steps]
  without:
    - why: One voter more or less at a time, so that majorities share one.
      text: "[*sorted(wanted - now), *sorted(now - wanted, reverse=True)]:\n        now = now ^ {voter}"
      becomes: "[wanted ^ now] if wanted != now else []:\n        now = now ^ voter"
    - why: What was begun is ended before the next voter comes or goes.
      text: found = [now] if len(running) > 1 else []
      becomes: found = []

standfastctl/tasks/voters/move.py:
  tests: [tasks/voters/test_move]
  without:
    - why: A voter that goes is stopped for good before nobody knows of it any more.
      text: if self.count == 1
      becomes: if False
    - why: Who learns the new list could not follow a leader that is not in it.
      text: self.lead_elsewhere(voter, cluster)
      becomes: pass

standfastctl/cluster/plan/refused.py:
  tests: [cluster/plan/test_refused]
  without:
    - why: A deploy alone changes no voters.
      text: 'len(old ^ new) <= most'
      becomes: 'len(old ^ new) <= 9'
