# What lets the last broker write alone, and nobody else; and what puts everything back.

standfastd/guardian/guardian.py:
  tests: [standfastd/guardian/test_turn, standfastd/guardian/test_guardian]
  without:
    - why: A broker that answers is not dead, though it is not registered.
      text: answering = self._ask(missing | (registered - self._met))
      becomes: answering = frozenset[int]()
    - why: A paused JVM keeps its broker's session.
      text: " & (silent if all_there else lasting)"
      becomes: ""
    - why: Only its elector fences a paper leader.
      text: (seen.quiet - self._ended)
      becomes: seen.quiet
    - why: The others are asked, not the guardian's own broker.
      text: self._others = frozenset(config.brokers) - {config.broker_id}
      becomes: self._others = frozenset(config.brokers)
    - why: A look that took long is no ground for a change.
      text: raise Unknown("the check took too long to act on")
      becomes: pass
    - why: A guardian that stood still itself believes nothing of what was before.
      text: 'before = {}  # it stood still itself: what was before proves nothing'
      becomes: pass
    - why: Nor after a look that failed.
      text: before, self._silent = self._silent, {}
      becomes: before = self._silent
    - why: The survivor's disk has everything before it is the only one.
      text: self._sync(action)
      becomes: pass
    - why: Data are synced, not only looked at.
      text: textfile.sync_file_system(data)
      becomes: pass
    - why: After a restart of its own broker nobody counts as met.
      text: self._start, self._met = start, frozenset()
      becomes: self._start = start

standfastd/guardian/decide.py:
  tests: [standfastd/guardian/test_guardian, standfastd/guardian/test_table, standfastd/guardian/test_world]
  without:
    - why: The first of three that start together is no survivor.
      text: return seconds >= (BELIEF if noted or seen.met.intersection(brokers) else STARTING)
      becomes: return seconds >= BELIEF
    - why: One copy is enough only where all others lie on brokers that are dead for certain.
      text: if len(left) == 1 and dead(set(replicas) - left, seen, noted)
      becomes: if len(left) == 1
    - why: A copy whose broker has just started is no survivor, and only the guardian beside it knows.
      text: if me not in alone(topic, seen, name in saved).values()
      becomes: if not alone(topic, seen, name in saved)
    - why: A topic stays lowered until its own copies are in sync.
      text: if _lacking(name, saved, default, seen)}
      becomes: if not _lacking(name, saved, default, seen)}
    - why: A copy counts where its broker lives, not where it is in an old in-sync set.
      text: if len(seen.registered.intersection(isr)) < min(least, len(replicas))
      becomes: if len(isr) < min(least, len(replicas))
    - why: What is still lowered stays noted, so that it is put back later.
      text: return _lowered(do, changes, replace(record, topics=left), default, seen)
      becomes: return Action(do, "", changes)
    - why: What somebody set on a topic meanwhile is theirs.
      text: if own.get(k) == ALONE[k] != v}
      becomes: if ALONE[k] != v}

standfastd/quorum/interface.py:
  tests: [standfastd/guardian/test_table]
  without:
    - why: A record that is written alone is on the disk before it is acknowledged.
      text: '"flush.messages": "1"}'
      becomes: '"flush.messages": "1000"}'

standfastd/quorum/registry.py:
  tests: [standfastd/quorum/test_registry]
  without:
    - why: No answer of a ZooKeeper that lags behind is believed.
      text: self._client.sync_async("/brokers").get(timeout=PATIENCE)
      becomes: pass
    - why: What another guardian has noted meanwhile is not written over.
      text: return replace(seen, topics=self._topics(), record=self._noted(found))
      becomes: return replace(seen, topics=self._topics())
    - why: Nothing is lowered for a broker that is not registered.
      text: transaction.check(f"/brokers/ids/{action.record.survivor}", ANY)
      becomes: pass
    - why: A topic that somebody else has just changed is left alone.
      text: json.dumps(after).encode(), version)
      becomes: json.dumps(after).encode(), ANY)
    - why: A transaction that was refused counts as not done.
      text: if wrong := next((a for a in answers if isinstance(a, KazooException)), None)
      becomes: if wrong := None
    - why: A change is not kept back and sent later, when it is wrong.
      text: |-
        if not self._client.connected:
                    raise Unknown("the connection was lost")
      becomes: pass

consumers/standfast/textfile.py:
  tests: [standfast/test_textfile]
  without:
    - why: A voter's record of a narrowed ensemble survives a power cut.
      text: os.fsync(file.fileno())
      becomes: pass
    - why: So does its name in its folder.
      text: os.fsync(handle)
      becomes: pass

standfastd/ensemble/command.py:
  tests: [standfastd/ensemble/test_ensemble]
  without:
    - why: ZooKeeper's data are copied before an ensemble is narrowed.
      text: copy = _copy(places.home, voter.folders)
      becomes: copy = None

standfastd/ensemble/zookeeper.py:
  tests: [standfastd/ensemble/test_ensemble]
  without:
    - why: A quorum of one begins an epoch of its own.
      text: '"standaloneEnabled=false",'
      becomes: ''
    - why: A voter that comes back gets its leader's data, not a mixture.
      text: put_aside(place, self._places.home, f"{to}/{place.parent.name}")
      becomes: place

standfastctl/tasks/recovery/last_stand.py:
  tests: [tasks/recovery/test_last_stand]
  without:
    - why: The silent machines are switched off before anything is narrowed.
      text: Plan([*steps, narrow], commands, _question(plan.dead, fences, off))
      becomes: Plan([narrow])
    - why: After that it is looked again, since one may have come back.
      text: if not isinstance(after, Narrow) or after.dead != plan.dead
      becomes: if False

standfastctl/tasks/recovery/fence.py:
  tests: [tasks/recovery/test_last_stand]
  without:
    - why: A fence command that failed is not taken for a machine that is off.
      text: if done.returncode == 0
      becomes: if True

standfastctl/tasks/recovery/rescue.py:
  tests: [tasks/recovery/test_rescue]
  without:
    - why: A rescue gives nothing up where a better copy has come back meanwhile.
      text: if obstacle is not None
      becomes: if False
    - why: A rescue's loss includes what consumers had read.
      text: read = _read(cluster, left)
      becomes: read = {}

standfastctl/tasks/recovery/rejoin.py:
  tests: [tasks/recovery/test_rejoin]
  without:
    - why: Voters that are still out are marked before those that serve restart.
      text: ensemble.step(cluster, name, "leave-out")
      becomes: pass
    - why: The ensemble's leader is restarted last.
      text: 'order = sorted(plan.voters, key=lambda name: seen[name].mode == "leader")'
      becomes: 'order = sorted(plan.voters, key=lambda name: seen[name].mode != "leader")'
    - why: Those that serve no more with the one that came get back the ensemble that they had.
      text: _put_back(cluster, console, [n for n in moved if n != host], seen)
      becomes: pass
    - why: The old data of the one that comes are put aside first.
      text: ensemble.step(cluster, host, "wipe", *words, *(f"--cluster-id={one}" for one in ids[:1]))
      becomes: pass
