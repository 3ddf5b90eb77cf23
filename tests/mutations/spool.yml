# What keeps a spooled record until the cluster has it, and its number from being used twice.

consumers/standfast/spool/writer.py:
  tests: [standfast/spool/test_spool]
  without:
    - why: A record counts as spooled only after its sync.
      text: os.fdatasync(self._file)
      becomes: pass
    - why: A new segment of a spool is still in its folder after a power cut.
      text: sync_folder(self._folder)
      becomes: pass
    - why: A spool never tries a failed sync again.
      text: self.fail(failure)
      becomes: self.pending[:0] = pending
    - why: A spool writes no group after one that failed.
      text: 'self.check()  # a group after'
      becomes: 'pass  # a group after'
    - why: Damage in a spool's synced group is not cut off as a torn end.
      text: write(self._file, synced, self._offset + len(group))
      becomes: pass

consumers/standfast/spool/frames.py:
  tests: [standfast/spool/test_spool]
  without:
    - why: A damaged record of a spool is not sent.
      text: ' or crc32(data[at + 4 : d], salt) != check'
      becomes: ''

consumers/standfast/spool/checkpoint.py:
  tests: [standfast/spool/test_spool]
  without:
    - why: A spool's checkpoint is on disk before its segments are deleted.
      text: os.fdatasync(file)
      becomes: pass
    - why: A spool of a newer format is left alone.
      text: int(found[3]) > VERSION
      becomes: 'False'

consumers/standfast/spool/recovery.py:
  tests: [standfast/spool/test_spool]
  without:
    - why: A spool takes a torn batch whole or not at all.
      text: ' or not intact'
      becomes: ''
    - why: A spool that lost a state file gives no number twice.
      text: following += SKIPPED
      becomes: pass
    - why: A spool writes again what a failed sync may have dropped.
      text: checkpoint.write(file.fileno(), unsure, found.synced)
      becomes: pass

consumers/standfast/spool/openings.py:
  tests: [standfast/spool/test_spool, tasks/audit/test_spools]
  without:
    - why: A copy of a spool gives no id and number twice.
      text: ' if known else spool'
      becomes: ' if False else spool'
    - why: A waiting record keeps its id, however often its spool is opened.
      text: min(len(every) - KEPT, _place(every, oldest_waiting))
      becomes: len(every) - KEPT
    - why: A copy's record hides no missing one from an audit.
      text: numbers & Ranges([(edges[n], edges[n + 1] - 1)])
      becomes: numbers

consumers/standfast/feed/owner.py:
  tests: [standfast/feed/test_owner]
  without:
    - why: A forked child reports no record as spooled or sent.
      text: os.getpid() != self.pid
      becomes: 'False'
    - why: A forked child finalizes nothing of its parent's feed.
      text: ctypes.pythonapi.Py_IncRef(ctypes.py_object(thing))
      becomes: pass

consumers/standfast/feed/arguments.py:
  tests: [standfast/feed/test_arguments, standfast/feed/test_send_many]
  without:
    - why: A dict's names are not sent as a key and a value.
      text: str | bytes | Mapping | Set
      becomes: str | bytes | Set
    - why: An event time in seconds is not stored as January 1970.
      text: not isinstance(number, KnownMs)
      becomes: 'False'

consumers/standfast/feed/feed.py:
  tests: [standfast/feed/test_owner]
  without:
    - why: A record that a closing feed has not counted gets no number.
      text: 'if self._closed:  # meanwhile'
      becomes: 'if False:  # meanwhile'

consumers/standfast/feed/stale_leaders.py:
  tests: [standfast/feed/test_stale_leaders]
  without:
    - why: Records reach a topic that was recreated or restored.
      text: count >= LOOKS
      becomes: 'False'

consumers/standfast/spool/reader.py:
  tests: [standfast/spool/test_spool]
  without:
    - why: A record that a spool cannot read never counts as acknowledged.
      text: self.damaged |= lost
      becomes: pass

consumers/standfast/spool/state.py:
  tests: [standfast/spool/test_spool]
  without:
    - why: Two feeds never write one spool.
      text: fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
      becomes: pass

consumers/standfast/spool/spool.py:
  tests: [standfast/spool/test_spool]
  without:
    - why: A spool keeps a segment in which a record waits.
      text: ' and not Ranges([span]) & waiting'
      becomes: ''
    - why: A spool's idempotency keys outlive their segment.
      text: self._keys.index(durable.last, self._usable())
      becomes: None
    - why: A batch that a spool has lost is not answered as a repeat.
      text: numbers & self.lost
      becomes: Ranges()
    - why: An idempotency key never stands for records that a copied spool lacks.
      text: self._keys.forget_from(saved.next)
      becomes: pass
    - why: Idempotency keys never fill a spool's disk.
      text: min(self.max_bytes, used + disk_free(self._handle))
      becomes: self.max_bytes
    - why: A refused record is on disk before the spool lets go of it.
      text: aside.keep(self.folder, number, described)
      becomes: pass

consumers/standfast/feed/bookmarks.py:
  tests: [standfast/feed/test_spooled_feed]
  without:
    - why: An input is not resumed through a spool if its spooled rows have changed.
      text: place != f"{count} {check}"
      becomes: 'False'
    - why: A bookmark is saved before the spool's checkpoint drops it.
      text: len(self._latest) < BOOKMARKS and
      becomes: ''
