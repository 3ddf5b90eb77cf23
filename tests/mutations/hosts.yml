# What keeps alarms true, and gets them delivered.

consumers/standfast/supervision.py:
  tests: [standfast/test_one_line]
  without:
    - why: A record's text cannot raise or end an alarm.
      text: '{one_line(line)}'
      becomes: '{line}'

roles/monitor/__init__.py:
  tests: [roles/test_monitor]
  without:
    - why: Routes that Alertmanager rejects do not go live.
      text: '>&2; exit 1; }}'
      becomes: '>&2; }}'
