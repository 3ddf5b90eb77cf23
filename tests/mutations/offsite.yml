# What makes the off-site copy whole, and keeps a restore from bringing back anything else.

standfastd/offsite/cut.py:
  tests: [standfastd/offsite/test_transactions]
  without:
    - why: A cut counts only while the transaction log stands still.
      text: if glance.before[name] == glance.after[name]]
      becomes: ']'
    - why: Producers with an earlier moment get its offsets.
      text: earlier.append((its, ends))
      becomes: earlier.append((its, {}))

standfastd/offsite/transactions.py:
  tests: [standfastd/offsite/test_transactions]
  without:
    - why: A commit after the cut becomes an abort.
      text: if not keeps and head
      becomes: if False and head
    - why: A transaction that was decided at the cut commits.
      text: (one.first < cut and one.producer in committing)
      becomes: 'False'
    - why: A transaction around a hole is aborted in every partition.
      text: 'for before, after in self._windows:'
      becomes: 'for before, after in ():'
    - why: A transaction whose marker is lost does not take the next one's.
      text: self._interrupt(ahead.pop()[0])
      becomes: ahead.pop()

standfastd/offsite/review.py:
  tests: [standfastd/offsite/test_copy, standfastd/offsite/test_bucket]
  without:
    - why: A restore has a week before what it needs expires.
      text: MARGIN = 8 * DAY
      becomes: MARGIN = 2 * DAY
    - why: What is archived is copied again.
      text: 'if not entry.archived:'
      becomes: 'if True:'

standfastd/offsite/rounds.py:
  tests: [standfastd/offsite/test_copy, standfastd/offsite/test_transactions]
  without:
    - why: A corrupt batch is not shipped.
      text: batches(content, check=True)
      becomes: batches(content)
    - why: Another cluster does not write into the chain.
      text: (state.cluster, state.generation) != (own.cluster, own.generation)
      becomes: state.cluster != own.cluster
    - why: A key whose tombstone the copy missed does not come back.
      text: if tail and self._is_thinned(piece, content)
      becomes: if False
    - why: A recreated topic is copied anew.
      text: topics[name].id == of.id
      becomes: 'True'
    - why: What expires is copied again.
      text: bases.expiring(name, log, self.horizon) or
      becomes: ''

standfastd/offsite/reader.py:
  tests: [standfastd/offsite/test_copy]
  without:
    - why: An object that its successor does not vouch for is not restored.
      text: held[0].digest != found[0].previous
      becomes: 'False'
    - why: Records that a leader's log lost do not come back beside their successors.
      text: for since, offset in log.rewinds if number < since
      becomes: for since, offset in ()
    - why: The store's time decides what is earlier, not an intruder's.
      text: number, stored_by = entry.number, until
      becomes: pass
    - why: A copy that was moved to another store is restored by its headers' times.
      text: if one.stored <= until)
      becomes: )

standfastd/offsite/unpack.py:
  tests: [standfastd/offsite/test_copy]
  without:
    - why: A broker's records are never replaced.
      text: or (there and not (data / NOTE).exists())
      becomes: ''
    - why: A resumed restore cuts off what was written after its note.
      text: os.truncate(path, run.size)
      becomes: pass

standfastd/offsite/store.py:
  tests: [standfastd/offsite/test_copy]
  without:
    - why: A second shipper cannot replace an object.
      text: os.link(partial, self._path / name)
      becomes: partial.replace(self._path / name)
