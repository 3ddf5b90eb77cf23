# What keeps alarms true, and gets them delivered.

consumers/standfast/supervision.py:
  tests: [standfast/test_supervision, standfast/test_unread]
  without:
    - why: A record's text cannot raise or end an alarm.
      text: '{one_line(line)}'
      becomes: '{line}'
    - why: A partition that went to another member is no reason to stop.
      text: partition["desired"] and
      becomes: ""
    - why: Only a partition that stays unread is a reason to stop.
      text: self._reports = {place
      becomes: self._reports |= {place

roles/monitor/__init__.py:
  tests: [roles/test_monitor]
  without:
    - why: Routes that Alertmanager rejects do not go live.
      text: '>&2; exit 1; }}'
      becomes: '>&2; }}'
