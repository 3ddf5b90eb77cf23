# What keeps records from being lost on their way into a topic, and from there into a sink.

consumers/standfast/feed/ledger.py:
  tests: [standfast/feed/test_ledger, standfast/feed/test_feed]
  without:
    - why: What the ledger says is acknowledged survives a power cut.
      text: os.fdatasync(self._file.fileno())
      becomes: pass
    - why: A new ledger is still in its folder after a power cut.
      text: sync_folder(path.parent)
      becomes: pass
    - why: Two feeds never write one ledger.
      text: fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
      becomes: pass
    - why: What follows a hole in a torn end is no acknowledgement.
      text: |-
        if torn:
                        continue
      becomes: ''

consumers/standfast/feed/feed.py:
  tests: [standfast/feed/test_feed, standfast/feed/test_send_many]
  without:
    - why: Nothing counts as acknowledged before the ledger is on the disk.
      text: self._writer.sync()
      becomes: pass
    - why: What was handed over stays missing until it is acknowledged.
      text: 'self._sent.extend(numbers[done : done + taken])'
      becomes: pass
    - why: So does what an interrupted call has handed over.
      text: sum(1 for record in chunk[1:] if record.since)
      becomes: '0'
    - why: Records that found no room are offered again.
      text: done + taken) == len(records)
      becomes: done + len(chunk)) == len(records)
    - why: No two records of a call have one number.
      text: ' == len(set(numbers))'
      becomes: ''
    - why: A record that is too large is refused before any of its call is sent.
      text: headers or record.size > unchecked
      becomes: headers
    - why: The ledger says from where on records may be there twice.
      text: self._writer.again()
      becomes: pass

consumers/standfast/feed/chunks.py:
  tests: [standfast/feed/test_send_many]
  without:
    - why: A refused row takes no other of its chunk along.
      text: self._send(rows[half:])
      becomes: pass
    - why: A chunk's bookmark is that of its last row.
      text: rows[-1].bookmark
      becomes: rows[0].bookmark

consumers/standfast/feed/command.py:
  tests: [standfast/feed/test_send_many]
  without:
    - why: The last rows of an input are sent.
      text: chunks.flush()
      becomes: pass
    - why: A pipe's row does not wait in memory for the next.
      text: source.before_wait = chunks.flush
      becomes: pass
    - why: Rows that were read and not sent count as unread.
      text: source.unread = args.generate is None
      becomes: pass

consumers/standfast/collector/collect/positions.py:
  tests: [standfast/collector/collect/test_collector, standfast/collector/collect/test_with_kafka]
  without:
    - why: A late answer to a commit does not close a newer one.
      text: if p.error is None and known is not None and known[0] == p.offset
      becomes: if p.error is None and known is not None
    - why: A commit tells the leader's epoch, by which a log that lost its end is known.
      text: TopicPartition(topic, partition, offset, metadata, epoch)
      becomes: TopicPartition(topic, partition, offset)
    - why: A position in a topic that was deleted says nothing of the new one.
      text: if self._anew.get(record.topic, record.topic_id) == record.topic_id
      becomes: if True

consumers/standfast/collector/collect/collector.py:
  tests: [standfast/collector/collect/test_collector, standfast/collector/collect/test_with_kafka]
  without:
    - why: What is stored is committed before a collector stops.
      text: |-
        self.finish()
                self.positions.commit(wait=True)
      becomes: self.finish()
    - why: Partitions that come while the sink is away are not read into memory.
      text: flow = consumer.pause if self.away_since else consumer.resume
      becomes: flow = consumer.resume
    - why: Partitions that come back after the sink did are read on.
      text: flow = consumer.pause if self.away_since else consumer.resume
      becomes: 'flow = consumer.pause if self.away_since else lambda _: None'
    - why: What is held of a partition that went is not stored by two.
      text: self.drop(gone)
      becomes: pass
    - why: Records behind a damaged one are not passed by.
      text: if damaged and place in damaged
      becomes: if False
    - why: A consumer that cannot go on ends, and is started anew.
      text: 'raise Failure("kafka", f"{error.str()}: this consumer cannot go on")'
      becomes: continue
    - why: Offsets that do not go on make the collector ask whether the topic is another one.
      text: self.ids.doubt()
      becomes: pass
    - why: A collector that never begins to read its partitions ends, and is started anew.
      text: stop=stop,
      becomes: stop=None,

consumers/standfast/collector/collect/topic_ids.py:
  tests: [standfast/collector/collect/test_topic_ids]
  without:
    - why: A topic that was made anew is read from its beginning.
      text: if before is not None and before != found
      becomes: if False
    - why: After a doubt an old answer does not do.
      text: self._wanted = time.monotonic()
      becomes: pass

consumers/standfast/collector/collect/keeping.py:
  tests: [standfast/collector/collect/test_collector, standfast/collector/sinks/test_sinks]
  without:
    - why: A sink whose tables take nothing makes no dead letters of good records.
      text: if not self.sink.takes(good[0])
      becomes: if False
    - why: No record is passed by that is neither stored nor a dead letter.
      text: raise NotSent(left, self.letters.error)
      becomes: pass

consumers/standfast/collector/collect/strangers.py:
  tests: [standfast/collector/collect/test_strangers]
  without:
    - why: A stranger in the group is told apart from the collector's own members.
      text: if not one.instance.startswith(f"{self._name}-")]
      becomes: if not one.instance]

consumers/standfast/common/servers/members.py:
  tests: [standfast/common/servers/test_members]
  without:
    - why: A group that cannot be described is not taken for one without strangers.
      text: 'raise ConnectionError(f"the group cannot be described: error {error}")'
      becomes: return []

consumers/standfast/collector/sinks/base.py:
  tests: [standfast/collector/sinks/test_sinks, ../servers/test_postgresql]
  without:
    - why: Two collectors that store one record in the same moment store it once.
      text: if rows and self._insert(schema.INSERT_RECORD, rows) != len(rows)
      becomes: if rows and self._insert(schema.INSERT_RECORD, rows) < 0
    - why: A transaction that failed leaves nothing half-done.
      text: |-
        # Closing rolls back: whatever happened, nothing half-done stays.
                        self.close()
      becomes: ''
    - why: A dead letter that is brought back is one no more.
      text: self._insert(schema.REVIVED, [record.id for record in batch])
      becomes: pass

consumers/standfast/collector/sinks/sqlite.py:
  tests: [standfast/collector/sinks/test_sinks]
  without:
    - why: What is committed is on the disk, not in the page cache.
      text: 'connection.execute("PRAGMA synchronous = FULL")'
      becomes: 'connection.execute("PRAGMA synchronous = OFF")'

consumers/standfast/collector/sinks/copying.py:
  tests: [../servers/test_postgresql]
  without:
    - why: COPY writes no number into a column that would misread it.
      text: cursor.description or ()] != TYPES
      becomes: cursor.description or ()] == []
    - why: Numbers go unchecked only where an index refuses one that is taken.
      text: or not cursor.execute(ONCE_PER_NUMBER).fetchall()
      becomes: ''
    - why: A record that a trigger left out of a COPY does not count as stored.
      text: cursor.rowcount != len(rows)
      becomes: 'False'
    - why: What COPY does not take is no dead letter for that.
      text: cursor.execute("ROLLBACK TO copying")
      becomes: raise

consumers/standfast/collector/sinks/postgresql.py:
  tests: [../servers/test_postgresql]
  without:
    - why: What is committed is on the database's disk.
      text: set_config('synchronous_commit', 'on', true)
      becomes: set_config('synchronous_commit', 'off', true)
    - why: A good batch that met a deadlock is judged again.
      text: return Raced(said)
      becomes: return Refused(said)
    - why: A lost connection makes no dead letter.
      text: |-
        refused = (
                    psycopg.DataError,
      becomes: |-
        refused = (
                    psycopg.OperationalError,
                    psycopg.DataError,
    - why: A record that the database will not take blocks no other.
      text: return Refused(line(error))
      becomes: return Unavailable(line(error))
    - why: An audit sees the sink as it was at one moment.
      text: BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY
      becomes: BEGIN READ ONLY
    - why: A database that hangs is cut off before the watchdog ends the collector.
      text: duplicate.shutdown(socket.SHUT_RDWR)
      becomes: pass
    - why: Of several servers the one is taken that takes writes.
      text: target_session_attrs="read-write"
      becomes: target_session_attrs="any"

consumers/standfast/collector/collect/dead_letters.py:
  tests: [standfast/collector/collect/test_collector]
  without:
    - why: A dead letter counts once the brokers have it.
      text: 'return {key: self._confirmed[key] for key in wanted & self._confirmed.keys()}'
      becomes: return dict.fromkeys(wanted, True)
    - why: It is waited for, so that its partition need not stand still.
      text: sender.serve(0.1)
      becomes: break
    - why: A dead letter that is under way is not sent a second time.
      text: if record.id not in self._in_flight and record.id not in self._confirmed
      becomes: if True
    - why: One that is too large for its topic goes there without its value.
      text: self._produce(record, reason, without + 1)
      becomes: pass

consumers/standfast/collector/sinks/judging.py:
  tests: [standfast/collector/sinks/test_sinks]
  without:
    - why: A record that differs in a header of its own is not hidden as a repeat.
      text: if not pair[0].startswith("standfast-")
      becomes: if False
    - why: The resend of a record that clashed is a repeat.
      text: (number, record.sha256) in others or
      becomes: ''
