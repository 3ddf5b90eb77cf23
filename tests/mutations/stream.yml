# The way of a record into the log and into a sink, and what an audit says of it.

consumers/standfast/feed/sender.py:
  tests: [standfast/feed/test_sender, standfast/feed/test_feed]
  without:
    - why: A record that was given back is sent before those that follow it.
      text: |-
        if self._again or self._broken:
      becomes: |-
        if self._broken:
    - why: What was under way when the producer broke is sent again.
      text: self._again.update(self._flying)
      becomes: pass
    - why: A producer that met a fatal error is replaced.
      text: self._broken = True
      becomes: pass
    - why: A record that was given back is not forgotten.
      text: self._again[ticket] = record
      becomes: pass
    - why: The producer stops at a refused batch.
      text: self._settings["enable.gapless.guarantee"] = "true"
      becomes: pass
    - why: A record is refused for its size only if it fails alone.
      text: if len(tickets) == 1 or self._again[t].size >= before
      becomes: if True
    - why: After a refused batch the batches get smaller.
      text: max(1, before // 2)
      becomes: before
    - why: Batches fit the topic's limit.
      text: min(self._batch_bytes, max(1, self._limit or self._batch_bytes))
      becomes: self._batch_bytes
    - why: What is in flight to another broker is waited for, and not stored twice.
      text: and not settling
      becomes: ''
    - why: A record that may fit once it is compressed is left to the broker.
      text: and not self._compressed
      becomes: ''
