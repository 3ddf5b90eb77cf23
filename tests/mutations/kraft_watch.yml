# What status, the roll and the probe make of KRaft's controllers and registrations.
standfastd/servers/ask_kraft.py:
  tests: [standfastd/servers/test_ask_kraft]
  without:
    - why: A roll would restart a controller while another one lags, and lose the quorum.
      text: if behind <= LAG else
      becomes: if True else
    - why: A controller that the active one does not know would pass for a follower.
      text: if node not in (*leader.voters, *leader.observers)
      becomes: if False
standfastd/probe/clock_back.py:
  tests: [standfastd/probe/test_clock_back]
  without:
    - why: A controller whose clock never went back is not killed for a lost quorum.
      text: (behind := self._behind(main)) < BEHIND
      becomes: (behind := self._behind(main)) < 0
    - why: A clock that is set back on all machines does not cost the quorum.
      text: quorum(ANSWER)
      becomes: raise OSError
    - why: A clock that is set back on all machines does not cost every broker.
      text: " and of.fenced"
      becomes: ""

standfastd/probe/unfetched.py:
  tests: [standfastd/probe/test_unfetched]
  without:
    - why: A broker would be killed that could not start again.
      text: self._quorum()
      becomes: pass
    - why: A follower that is only busy would be killed.
      text: self._behind.items() & before.items()
      becomes: self._behind.items()

standfastd/probe/unregistered.py:
  tests: [standfastd/probe/test_kraft, standfastd/probe/test_unregistered]
  without:
    - why: A broker that is only cut off from the quorum would be killed, and could not start again.
      text: "return None  # no quorum"
      becomes: "return False  # no quorum"
    - why: A broker would be killed before it had the time to register.
      text: (self.patience if served else STARTING)
      becomes: self.patience
    - why: Brokers that all fail to reach ZooKeeper would be killed, though they still take writes.
      text: in brokers if brokers else None
      becomes: in brokers
standfastd/probe/stuck_copies.py:
  tests: [standfastd/probe/test_kraft]
  without:
    - why: A fenced broker would be killed for replicas that no restart brings into the ISR.
      text: "if not self._admitted():"
      becomes: "if False:"
standfastd/probe/committed.py:
  tests: [standfastd/probe/test_kraft]
  without:
    - why: A controller that lagged at a power cut would be held back as damaged.
      text: state.voters.get(self._node, -1) >= state.high_watermark >= 0
      becomes: state.high_watermark >= 0
