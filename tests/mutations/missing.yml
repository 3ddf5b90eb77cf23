# What finds the records that are missing, and brings exactly those.

standfastctl/connect/servers.py:
  tests: [connect/test_topic_log]
  without:
    - why: A deposed leader's log does not pass for the whole log.
      text: agree_on_leaders(cluster, [topic])
      becomes: pass

standfastctl/tasks/audit/audit.py:
  tests: [connect/test_topic_log]
  without:
    - why: An audit of a deposed leader's log does not pass for a whole one.
      text: connect.agree_on_leaders(cluster, [asked.topic] if asked.topic else kept)
      becomes: pass

consumers/standfast/common/servers/leaders.py:
  tests: [connect/test_topic_log]
  without:
    - why: A host does not read a deposed leader's log, whatever the control node reaches.
      text: 'raise Failure("kafka", f"{what}; {REMEDY}")'
      becomes: pass

consumers/standfast/common/servers/stretches.py:
  tests: [standfast/common/servers/test_stretches]
  without:
    - why: A log that could not be read is never good.
      text: 'self.complaints[failed] = f"offset {offset}: {error.str()}"'
      becomes: pass
    - why: Silence while the log is read is never good.
      text: self.complaints[place] = f"nothing was heard of it for {self.silence:.0f} s"
      becomes: pass
    - why: A new leader's early end is not the partition's.
      text: if offset >= end
      becomes: if offset >= end or error
    - why: Where not everything was read, a refill says so.
      text: raise Failure(f"{topic}/{number}", complaint)
      becomes: return

consumers/standfast/collector/audit/audit.py:
  tests: [standfast/collector/audit/test_audit, standfast/collector/audit/test_missed, standfast/collector/audit/test_many]
  without:
    - why: A partition whose readers are held back is searched for a transaction.
      text: if highs[place] > span.end
      becomes: if False
    - why: What the group has not stored yet is late, not missing.
      text: max(0, committed[p]), closed) for p in places}
      becomes: ends[p], closed) for p in places}
    - why: An audit since some time begins before it, since the log's times go back and forth.
      text: since - MARGIN
      becomes: since + MARGIN
    - why: An open transaction keeps records from all readers, and is told.
      text: if stable != end or stable >= high
      becomes: if True

consumers/standfast/collector/audit/compare.py:
  tests: [standfast/collector/audit/test_audit, standfast/collector/audit/test_missed, standfast/collector/audit/test_many]
  without:
    - why: A partition that was not read to its end is never good.
      text: log.complaints.get(place, "")
      becomes: '""'
    - why: What the log gained after the sink's snapshot explains no row of it.
      text: (spans[place].end, high[place])
      becomes: (spans[place].end, offsets_at(consumer, odd, LATEST)[place])
    - why: What only the sink has is told, where retention does not explain it.
      text: Ranges() if topic.compacted else part.stray - rightly
      becomes: Ranges()
    - why: A record with another content than in the log is told.
      text: digests[0] == content_hash(message.key(), message.value(), headers_of(message)[0])
      becomes: "True"
    - why: A handler's note counts only for the record that it names.
      text: any(is_digest_of(digest, record) for digest in digests)
      becomes: "True"
    - why: A row beside a changed one counts only with the log's content.
      text: if (r.offset, r.sha256) in held
      becomes: if held

consumers/standfast/collector/audit/together.py:
  tests: [standfast/collector/audit/test_audit]
  without:
    - why: What one host's file lacks is missing, whatever the others hold.
      text: _union(getattr(of, name) for of in parts) for name
      becomes: getattr(parts[-1], name) for name
    - why: A host that could not be asked is never good.
      text: bool(self.partitions) and not self.unasked and
      becomes: bool(self.partitions) and
    - why: What retention deleted before any sink had it is told.
      text: gone=gone
      becomes: gone=Ranges()

consumers/standfast/collector/audit/refill.py:
  tests: [standfast/collector/audit/test_missed, standfast/collector/audit/test_audit]
  without:
    - why: A record that no sink takes is told, and not written.
      text: if reason := unfit(record, self._config.max_record_bytes, self._config.format)
      becomes: if reason := None
    - why: A rejected record becomes a dead letter, or it stays missing for ever.
      text: if rejected and self._bury
      becomes: if False
    - why: A sink that takes nothing makes no dead letters.
      text: if not self._sink.takes(batch[0])
      becomes: if False
    - why: Exactly the missing records are brought, not what lies between them.
      text: if r.offset in offsets[r.place]
      becomes: if True
    - why: What the log has no more is told.
      text: offsets - there[place]
      becomes: Ranges()
    - why: A log that could not be read to its end is an error, not a hole.
      text: log.whole()
      becomes: pass

consumers/standfast/collector/audit/revive.py:
  tests: [standfast/collector/audit/test_missed, standfast/collector/audit/test_audit]
  without:
    - why: Dead letters of a topic that was made anew are not looked for in the new one.
      text: if ids.get(place[1]) == place[0]
      becomes: if place[1] in ids
    - why: What the log has deleted comes from the dead-letter topic.
      text: deleted |= from_log(consumer, into, there)
      becomes: from_log(consumer, into, there)
    - why: So do the dead letters of a topic that was made anew.
      text: if place not in there}
      becomes: if False}
    - why: A dead letter without its value is not stored as if it were whole.
      text: waiting_in(sink, topic, only_whole=True)
      becomes: waiting_in(sink, topic)
    - why: Only dead letters of this sink come back, not those of others in the same topic.
      text: if record.offset in offsets
      becomes: if not offsets.add(record.offset)
