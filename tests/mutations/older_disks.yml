# What keeps an older disk from leading, and a follower from discarding the last good replica.

standfastd/gate/older.py:
  tests: [standfastd/gate/test_older]
  without:
    - why: A disk that lacks the quorum's stamp is older.
      text: if not (own and own.covers(known)) and not stamp.older(data)
      becomes: if False
    - why: Another broker's present disk is not taken for a copy.
      text: if (own := stamp.read(data)) and own.covers(seen.stamps[owner])
      becomes: if False
    - why: Failed starts do not push the quorum's stamp off the disk.
      text: elif own and known and own.start != known.start
      becomes: elif False
    - why: A quorum that lacks this disk's stamps has gone back in time.
      text: return own is not None and known.forgot(own)
      becomes: return False

standfastd/gate/broker.py:
  tests: [standfastd/gate/test_older]
  without:
    - why: Each start makes a snapshot of the stopped host older.
      text: older.restamp(quorum, args.data, args.broker_id)
      becomes: pass
    - why: What a killed broker wrote is on the disk before the next one counts on it.
      text: textfile.sync_file_system(args.data)
      becomes: pass
    - why: A clone of a machine does not act as its original.
      text: if address and not any(older.is_local(address)
      becomes: if False and not any(older.is_local(address)
    - why: What the leaders lack is kept.
      text: discards.keep(data, args.broker_id, seen, found)
      becomes: pass
    - why: A leader that declines is asked again.
      text: found.unasked if waits else found.declined
      becomes: found.unasked and waits
    - why: No broker leads for a quorum that is older than its log.
      text: if waits and found.unasked and not _answering(seen.brokers)
      becomes: if False

standfastd/gate/discards.py:
  tests: [standfastd/gate/test_older, standfastd/gate/test_disks_model]
  without:
    - why: A tail below the high watermark is an alarm.
      text: if any(tail.first < tail.high for tail in tails)
      becomes: if False
    - why: Brokers that start together keep the ends of their logs.
      text: tails = [*tails, *_last_written(data, seen, unasked)]
      becomes: pass
    - why: A topic that the quorum forgot is kept.
      text: 'if epochs_reused:  # or else'
      becomes: 'if False:  # or else'

standfastd/salvage/diverge.py:
  tests: [standfastd/gate/test_older]
  without:
    - why: Epochs that were given out twice prove nothing.
      text: if epochs_reused or epoch < 0
      becomes: if epoch < 0

standfastd/salvage/leader.py:
  tests: [tasks/recovery/test_salvage]
  without:
    - why: A record that is damaged at the leader does not count as missing.
      text: batches(content, check=True)
      becomes: batches(content)
    - why: A damaged offset does not end the search.
      text: if not offset < batch.end <= found["high_watermark"]
      becomes: if False
    - why: A new leader's high watermark does not end the search.
      text: first=False
      becomes: first=True

standfastd/on_disk/copies.py:
  tests: [standfastd/gate/test_older]
  without:
    - why: An older disk's checkpoints do not make a topic new.
      text: if self._new(partition) and not self._older
      becomes: if self._new(partition)

standfastd/probe/stamps.py:
  tests: [standfastd/probe/test_stamps]
  without:
    - why: A broker that resumes from a snapshot does not stamp over the evidence.
      text: if known and not (own and own.covers(known))
      becomes: if False
    - why: Without a quorum the disk does not run ahead, which would make the quorum look older.
      text: if own is None or own == known
      becomes: if True
    - why: A quorum that went back in time is reported.
      text: self._report(lost)
      becomes: pass

standfastd/salvage/settle.py:
  tests: [tasks/recovery/test_salvage]
  without:
    - why: Old values do not overwrite newer ones of a compacted topic.
      text: overwrites = tail.compacted and lacks.overtaken
      becomes: overwrites = False
    - why: Kept records are deleted only once the log has them.
      text: if all(row["records"] == row["sent"] for row in rows)
      becomes: if True
    - why: The probe resends nothing to a compacted topic.
      text: is_safe = not tail.compacted and
      becomes: is_safe =
    - why: The probe resends nothing to a topic that was created again.
      text: and log.data.topic_id(name) == tail.topic_id
      becomes: ''
    - why: Records that may have been acknowledged are a finding.
      text: if known and not kept.waits
      becomes: if False
    - why: Retention does not end a finding.
      text: store.note_missing(kept, lacking)
      becomes: pass
    - why: A dry run ends no finding.
      text: 'if dry:'
      becomes: 'if False:'

standfastd/salvage/store.py:
  tests: [tasks/recovery/test_salvage, standfastd/probe/test_stamps]
  without:
    - why: A kept segment that was cut short does not pass for whole.
      text: if end < tail.end
      becomes: if False
    - why: Records do not expire until they are settled or dismissed.
      text: if any(folder.glob(FINDINGS)) or ((folder / LIST).exists() and _is_open(folder))
      becomes: if False

standfastd/salvage/findings.py:
  tests: [standfastd/gate/test_older]
  without:
    - why: A start forgets no truncation of committed records.
      text: if not first_line(path := home / layout.TRUNCATIONS.name)
      becomes: if path := home / layout.TRUNCATIONS.name

standfastctl/cluster/status/causes.py:
  tests: [tasks/recovery/test_salvage]
  without:
    - why: A cluster whose log lacks acknowledged records is not full.
      text: '*losses.causes(cluster, seen),'
      becomes: ''
