# What notices a sink that went back, and keeps another cluster out of it.

consumers/standfast/collector/collect/sink_positions.py:
  tests: [standfast/collector/collect/test_sink_positions]
  without:
    - why: A sink below what its group's commit says is caught up.
      text: sink.offset < reached or 0 <= sink.epoch < at.epoch
      becomes: 0 <= sink.epoch < at.epoch
    - why: A sink from before a rescue lacks the records at the reused offsets.
      text: if sink.offset < reached or 0 <= sink.epoch < at.epoch
      becomes: if sink.offset < reached
    - why: A handler does not repeat effects that may exist without notes.
      text: if handler and (sink is None or group.reached is None)
      becomes: if False
    - why: A sink is checked on an idle topic too.
      text: sink.check(left)
      becomes: pass

consumers/standfast/collector/collect/positions.py:
  tests: [standfast/collector/collect/test_sink_positions]
  without:
    - why: The group's offset goes back at once, since it holds the records in the log.
      text: if place in seek or (place not in
      becomes: if (place not in

consumers/standfast/collector/sinks/base.py:
  tests: [standfast/collector/collect/test_sink_positions, standfast/collector/sinks/test_sinks]
  without:
    - why: No batch is stored on top of a hole.
      text: (position.MOVE), rows) != len(rows)
      becomes: (position.MOVE), rows) < 0
    - why: A second record at an offset gets a key of its own, or it stays out of `events`.
      text: second = self._records(reused, now)
      becomes: second = Written()

consumers/standfast/collector/sinks/sqlite.py:
  tests: [standfast/collector/collect/test_sink_positions]
  without:
    - why: Nothing is stored into a file that was deleted.
      text: if self._create and self._inode != _inode(self._path)
      becomes: if False

consumers/standfast/collector/sinks/postgresql.py:
  tests: [../servers/test_sink_owner]
  without:
    - why: Another cluster's sink is refused.
      text: if why := owner.objection(ours, self._comment(), self._execute, self.inherits)
      becomes: if why := ""
    - why: Positions that an older dump left standing do not count.
      text: self._execute(position.FORGET, ())
      becomes: pass
    - why: Nothing is stored into a database that is half restored.
      text: self._await_restore()
      becomes: pass

consumers/standfast/collector/collect/try_sink.py:
  tests: [../servers/test_sink_owner]
  without:
    - why: A deploy makes no tables in a database whose owner it cannot check.
      text: keep=ours is not None
      becomes: keep=True
    - why: A deploy changes no handler's schema in a database whose owner it cannot check.
      text: not keep and isinstance(sink, HandlerSink)
      becomes: "False"
    - why: A first deploy does not pass over a sink that it could not claim.
      text: "if needed:"
      becomes: "if False:"

consumers/standfast/collector/sinks/owner.py:
  tests: [../servers/test_sink_owner]
  without:
    - why: Staging does not claim production's sink of an earlier release.
      text: held and held.isdisjoint(ours.topic_ids)
      becomes: "False"
    - why: A rehearsal of restore-site does not take the sink from the original.
      text: alive = theirs.is_connected(execute)
      becomes: alive = False

consumers/standfast/collector/sinks/handled.py:
  tests: [../servers/test_sink_owner]
  without:
    - why: A handler is not called on top of a hole.
      text: "if steps:"
      becomes: "if False:"
    - why: A new handler stays out of another cluster's database.
      text: self._execute(owner.CLAIMS, ())
      becomes: "[]"
