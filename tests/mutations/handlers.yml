# What makes a handler's SQL take effect exactly once, and keeps its failures from skipping a record.

consumers/standfast/collector/handler/runner.py:
  tests: [../servers/test_handler, ../servers/test_prune]
  without:
    - why: A record that was handled before gets no call.
      text: reason or record.id in taken
      becomes: reason
    - why: A resend in the same list gets no call.
      text: if public.id not in ids
      becomes: if True
    - why: A rejection stands until its dead letter is sent.
      text: for record in call.due} | taken
      becomes: for record in call.due}
    - why: A record with a note gets no call, even without its claim.
      text: and known.has_note(record)
      becomes: and False
    - why: A resend of a pruned record gets no call.
      text: verdict = pruned.UNSURE
      becomes: pass
    - why: "A failed call's SQL is rolled back."
      text: self._db.undo()
      becomes: pass
    - why: Only Reject makes a dead letter.
      text: isinstance(error, standfast.Reject | GaveUp)
      becomes: isinstance(error, Exception)
    - why: Lists that deadlock take turns.
      text: TURNS_SECONDS * self._lists
      becomes: "0"

consumers/standfast/collector/handler/function.py:
  tests: [standfast/collector/handler/test_function, ../servers/test_handler, standfast/collector/collect/test_handling]
  without:
    - why: A forked child does not go on as a collector.
      text: _end_child(sys.exception())
      becomes: pass
    - why: A coroutine that nobody runs has handled nothing.
      text: raise TypeError(f"a handler {LAZY}")
      becomes: pass

consumers/standfast/records.py:
  tests: [../servers/test_handler]
  without:
    - why: "A feed's reused number is another record."
      text: content_hash(r.key, r.value, [(origin, None), *headers])
      becomes: content_hash(None, None, [(origin, None)])

consumers/standfast/collector/handler/guard.py:
  tests: [standfast/collector/handler/test_guard]
  without:
    - why: A call that hangs ends the process.
      text: self._end(call)
      becomes: pass

consumers/standfast/collector/handler/attempts.py:
  tests: [standfast/collector/handler/test_guard]
  without:
    - why: One kill makes no record a dead letter.
      text: deaths and len(interrupted) == 1
      becomes: "True"

consumers/standfast/collector/sinks/handled.py:
  tests: [../servers/test_handler]
  without:
    - why: Calls before a crash of the database are made again.
      text: or one.known.connection is not self._connection
      becomes: ""
    - why: Calls before a restore are made again.
      text: one.known.version != version or
      becomes: ""
    - why: "The calls' commits are flushed."
      text: UPDATE standfast_schema SET version = version
      becomes: SELECT 1
    - why: Two long names get two schemas.
      text: if len(name.encode()) > 63
      becomes: if False
    - why: A renamed consumer does not apply every record again.
      text: self._refuse_renamed(described)
      becomes: pass

consumers/standfast/collector/sinks/session.py:
  tests: [../servers/test_handler]
  without:
    - why: "A handler's own COMMIT commits nothing."
      text: DECLARE standfast CURSOR WITH HOLD FOR
      becomes: DECLARE standfast CURSOR FOR
    - why: "Nothing takes effect after a handler's own ROLLBACK."
      text: SET default_transaction_read_only = on
      becomes: SELECT 1
    - why: A transaction that the handler began is not taken for ours.
      text: CLOSE standfast;COMMIT
      becomes: CLOSE ALL;COMMIT
    - why: A deadlock or an outage makes no dead letter, whatever the handler catches.
      text: self._trouble = self._trouble or error
      becomes: pass
    - why: A swallowed database error holds the partition.
      text: if status == TransactionStatus.INERROR and error is None
      becomes: if False

consumers/standfast/collector/sinks/migrations.py:
  tests: [../servers/test_handler]
  without:
    - why: A file runs once.
      text: "    if noted:\n"
      becomes: "    if False:\n"
    - why: A changed file is refused.
      text: noted and noted != (digest,)
      becomes: "False"

consumers/standfast/collector/sinks/postgresql.py:
  tests: [../servers/test_postgresql, ../servers/test_handler]
  without:
    - why: A site's remote_apply is not lowered.
      text: <> 'remote_apply'
      becomes: <> ''
    - why: A record that a trigger refuses blocks no other.
      text: or _raised(error)
      becomes: ''
    - why: No call comes before a restore has made the triggers.
      text: AND EXISTS ({WHOLE})
      becomes: ''
    - why: A pooler is refused.
      text: if direct != ("on",)
      becomes: if False

consumers/standfast/collector/sinks/pruned.py:
  tests: [../servers/test_prune]
  without:
    - why: A resend under a pruned number does not take effect twice.
      text: block and block[byte] >> bit & 1
      becomes: "False"

consumers/standfast/collector/sinks/base.py:
  tests: [../servers/test_prune]
  without:
    - why: The number of a record that was refilled late is remembered.
      text: first - most, end
      becomes: end, end

consumers/standfast/collector/sinks/notes.py:
  tests: [../servers/test_handler]
  without:
    - why: A line of a restored outbox is not taken for one that was sent.
      text: AND outbox.id = sent.id
      becomes: ''

consumers/standfast/collector/audit/prune.py:
  tests: [../servers/test_prune]
  without:
    - why: Nothing that the log has is pruned.
      text: min(log_start, old)
      becomes: old
    - why: No row goes before its time.
      text: now - self._config.sink.retention_seconds
      becomes: now
    - why: The claims outlast a call that began before they were retired.
      text: or self._clock() - self._ended < self._pause
      becomes: ""

consumers/standfast/collector/collect/handling.py:
  tests: [standfast/collector/collect/test_handling, ../servers/test_handler_with_kafka]
  without:
    - why: No offset passes a dead letter that is not acknowledged.
      text: if r.offset < first
      becomes: ""
    - why: A rejected record is a dead letter before its offset is committed.
      text: self.keeper.bury(letters)
      becomes: pass
    - why: No offset passes a published record that is not acknowledged.
      text: elif not lane.delivery.unconfirmed
      becomes: elif True
    - why: The outbox is sent also if no record comes.
      text: self.sink.left_unsent(idle).items()
      becomes: "()"
    - why: The handler gets no canary.
      text: if part[0].topic == self.config.canary
      becomes: if False

consumers/standfast/collector/audit/compare.py:
  tests: [../servers/test_handler_with_kafka]
  without:
    - why: A record whose published records are not sent is missing.
      text: sink.unsent((topic.name, number))
      becomes: Ranges()

consumers/standfast/collector/audit/refill.py:
  tests: [../servers/test_handler_with_kafka]
  without:
    - why: A refill calls the handler.
      text: self._bring = self._handle
      becomes: pass
