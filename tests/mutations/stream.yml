# The way of a record into the log and into a sink, and what an audit says of it.

consumers/standfast/feed/sender.py:
  tests: [standfast/feed/test_sender, standfast/feed/test_feed]
  without:
    - why: A record that was given back is sent before those that follow it.
      text: |-
        if self._again or self._broken:
      becomes: |-
        if self._broken:
    - why: Of many records, none counts as taken that found no room.
      text: return taken
      becomes: return len(records)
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
      text: min(before, max(1, self._limit or before))
      becomes: before
    - why: What is in flight to another broker is waited for, and not stored twice.
      text: and not settling
      becomes: ''
    - why: A record that may fit once it is compressed is left to the broker.
      text: and not self._compressed
      becomes: ''
    - why: What waits for a first acknowledgement is bounded.
      text: if held.count and self._full()
      becomes: if False
    - why: A new producer starts each partition with one record.
      text: self._held.forget()
      becomes: pass
    - why: A record of over a megabyte is refused by send unless the topic takes it.
      text: if size > self._limit
      becomes: if False

consumers/standfast/common/servers/connections.py:
  tests: [standfast/feed/test_cut_off]
  without:
    - why: A feed leaves a broker that is cut off from the others.
      text: held.shutdown(socket.SHUT_RDWR)
      becomes: pass

consumers/standfast/collector/collect/takeover.py:
  tests: [standfast/collector/collect/test_takeover]
  without:
    - why: Without a sink, a member that may live keeps its partitions for its whole session.
      text: ' and bool(config.sink.kind)'
      becomes: ''

consumers/standfast/feed/cut_off.py:
  tests: [standfast/feed/test_cut_off]
  without:
    - why: A broker that has just started disowns no other.
      text: ' if alive else ():'
      becomes: ':'

consumers/standfast/feed/holdback.py:
  tests: [standfast/feed/test_holdback]
  without:
    - why: Nothing follows a partition's first record before it is acknowledged.
      text: and partition not in self.first
      becomes: ''
    - why: No record passes one that waits in its partition.
      text: and partition not in self._waiting
      becomes: ''
    - why: A first record that failed does not count as acknowledged.
      text: if ticket not in records}
      becomes: '}'

consumers/standfast/collector/collect/config.py:
  tests: [cluster/files/test_sink_keys]
  without:
    - why: An authority alone verifies the server.
      text: '"verify-full" if authority else ""'
      becomes: '""'
    - why: A collector takes whatever a topic may hold.
      text: 'max_record_bytes: int = LARGEST_RECORD'
      becomes: 'max_record_bytes: int = 1_048_588'

standfastctl/cluster/inventory/check_references.py:
  tests: [cluster/files/test_sink_keys]
  without:
    - why: A sink's authority is never ignored, and never missing where it verifies.
      text: if sink.sslmode and sink.sslmode.startswith
      becomes: if False and sink.sslmode.startswith
