# What status, the roll and the probe make of KRaft's controllers and registrations.
consumers/standfast/servers/ask_kraft.py:
  tests: [standfast/servers/test_ask_kraft]
  without:
    - why: A roll would restart a controller while another one lags, and lose the quorum.
      text: if behind <= LAG else
      becomes: if True else
    - why: A controller that is no voter of the active one would count towards the quorum.
      text: "if node not in leader.voters:"
      becomes: "if False:"
consumers/standfast/probe/unregistered.py:
  tests: [standfast/probe/test_kraft]
  without:
    - why: A broker that is only cut off from the quorum would be killed, and could not start again.
      text: "return False  # no quorum"
      becomes: "return True  # no quorum"
    - why: A broker would be killed before it had the time to register.
      text: (SERVED if served else STARTING)
      becomes: SERVED
consumers/standfast/probe/stuck_copies.py:
  tests: [standfast/probe/test_kraft]
  without:
    - why: A fenced broker would be killed for replicas that no restart brings into the ISR.
      text: "if not self._admitted():"
      becomes: "if False:"
consumers/standfast/probe/committed.py:
  tests: [standfast/probe/test_kraft]
  without:
    - why: A controller that lagged at a power cut would be held back as damaged.
      text: state.voters.get(self._node, -1) >= state.high_watermark >= 0
      becomes: state.high_watermark >= 0
