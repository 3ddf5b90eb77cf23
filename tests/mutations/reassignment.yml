# What keeps each partition's copies while they move from broker to broker.

standfastctl/tasks/reassignment/movement.py:
  tests: [tasks/reassignment/test_movement]
  without:
    - why: What is half-way when somebody interrupts is taken back.
      text: reassignments.begin(self._brokers(), dict.fromkeys(filled))
      becomes: pass
    - why: What waits for a broker that is away is taken back.
      text: reassignments.begin(self._brokers(), dict.fromkeys(lost))
      becomes: pass
    - why: No step begins while a copy is out of sync.
      text: found += gates.replicas(self.cluster, seen.topics, but=but)
      becomes: pass
    - why: No disk is filled up by what comes.
      text: in too_full(moves, room).items()
      becomes: in ()

standfastctl/tasks/reassignment/throttle.py:
  tests: [tasks/reassignment/test_throttle]
  without:
    - why: Limits do not outlive the copies on their way.
      text: "finally:\n        lift(cluster)"
      becomes: "finally:\n        pass"

standfastctl/cluster/reassignment/steps.py:
  tests: [cluster/reassignment/test_spread]
  without:
    - why: No broker goes while a topic needs it for its copies.
      text: len(most.replicas) <= brokers
      becomes: "True"
