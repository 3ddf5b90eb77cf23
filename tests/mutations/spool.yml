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
      text: self._keys.index(durable.last)
      becomes: None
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
