# What keeps KRaft from electing a replica that lacks records, and from fencing a broker that lives.

standfastd/kraft/partition.py:
  tests: [standfastd/quorum/test_kraft, standfastd/quorum/test_election_model]
  without:
    - why: A replica that leaves an ISR which still acknowledges is no longer eligible.
      text: if before is None or acknowledges or
      becomes: if before is None or
    - why: A replica that was removed, and is added again, is empty.
      text: " & {*now.replicas}"
      becomes: ""
    - why: After a rescue the others' records are cut off.
      text: " or (led and now.leader not in before.eligible)"
      becomes: ""
    - why: A rescue that stops halfway makes no incomplete replica eligible.
      text: if before is not None and off
      becomes: if False

standfastd/kraft/image.py:
  tests: [standfastd/quorum/test_kraft]
  without:
    - why: A leader that has not replayed the restored min ISR may still acknowledge alone.
      text: return 1 if restoring else
      becomes: return 1 if False else

standfastd/quorum/election.py:
  tests: [standfastd/quorum/test_kraft]
  without:
    - why: Only an eligible replica is elected.
      text: return me in partition.eligible and vouched
      becomes: return vouched
    - why: An emptied replica is not elected once it looks intact.
      text: " and doubted <= partition.eligible_since"
      becomes: ""
    - why: A disk for which nothing vouches is not elected.
      text: doubted = None if doubts is None
      becomes: doubted = 0 if doubts is None
    - why: A last stand's flushing does not make the records before it safe.
      text: saved.get(topic, image.topics[topic].config)
      becomes: image.topics[topic].config
    - why: An operator's choice is void once another replica has led.
      text: if 0 <= since <= partition.paper_epochs else
      becomes: if True else
    - why: The last member leaves the ISR only for a replica that Kafka lets lead.
      text: if not online(image, me, partition)
      becomes: if False
    - why: A last member that may only sleep does not lead on paper under a lowered min ISR.
      text: if acknowledges_alone(image, name, last) and
      becomes: if False and

standfastd/quorum/elector.py:
  tests: [standfastd/quorum/test_kraft]
  without:
    - why: A registration from before a power cut has not passed its gate.
      text: questions.kafka_metadata(self._local.address, ANSWER)
      becomes: pass
    - why: The replica is judged once the paper leader leads.
      text: |-
        found = self._electable(image)
                if led
      becomes: |-
        found = election.narrowed(image)
                if led
    - why: The ISR change names the process whose doubts were read.
      text: "self._me: mine}"
      becomes: "self._me: image.brokers[self._me].epoch}"
    - why: An ISR change that a lowering overtook is taken back.
      text: "self._alter(image, last, {last: epoch}, unsafe)"
      becomes: pass
    - why: A broker that reads the metadata is not off, whatever an operator says.
      text: if off and self._controllers.state
      becomes: if False and self._controllers.state
    - why: Min ISR is not lowered while a handover may be on its way.
      text: if now - self._expected.get(n, now) < POSTPONE
      becomes: if False
    - why: Only a broker that has replayed a restored min ISR confirms it.
      text: " if applied(self._local.address, key)]"
      becomes: "]"

standfastd/quorum/kraft.py:
  tests: [standfastd/quorum/test_kraft, standfastd/gate/test_broker_kraft, standfastd/guardian/test_world]
  without:
    - why: A second broker is fenced early only after a lasting silence.
      text: enough = well if lasting else
      becomes: enough = well if True else
    - why: Nobody is fenced early while the controller hears no broker.
      text: enough = well if lasting else
      becomes: enough = True if lasting else
    - why: The last member of an ISR is not fenced early.
      text: if any(of.isr == (broker,) for topic
      becomes: if any(False for topic
    - why: A broker that listens is not fenced.
      text: if reason := deregister.may_live(address)
      becomes: if reason := ""
    - why: Nor unregistered.
      text: " or deregister.may_live(address):"
      becomes: ":"
    - why: A gate fences no other broker while one of them listens.
      text: if any(accepts.values())
      becomes: if False
    - why: A damaged broker does not make itself the last member of an ISR.
      text: if intact and not mine.fenced
      becomes: if not mine.fenced
    - why: Nor is it lowered on an image from before the handover was in sight.
      text: "self._may_lower(names[at : at + CHUNK])"
      becomes: pass
    - why: A restoring that arrives late leaves no topic lowered without its note.
      text: for key, alone in ALONE.items()
      becomes: for key, alone in ALONE.items() if own.get(key) == alone
    - why: History that was folded with another default min ISR is not believed.
      text: image = None  # its history rests on the other value
      becomes: pass

standfastd/gate/decide.py:
  tests: [standfastd/gate/test_broker_kraft]
  without:
    - why: With Kafka's ELR, a damaged broker outside an empty ISR would be elected.
      text: if damaged and not in_sync
      becomes: if False
    - why: A late ISR change cannot add a broker whose gate is about to repair it.
      text: if damaged and me in others.registered
      becomes: if False

standfastd/quorum/kept.py:
  tests: [standfastd/quorum/test_kraft, standfastd/gate/test_broker_kraft]
  without:
    - why: A doubt that cannot be written does not leave the old word standing.
      text: (data / INTACT).unlink(missing_ok=True)
      becomes: pass
    - why: A damaged file vouches for nothing.
      text: raise OSError(f"{path} is damaged")
      becomes: pass

standfastd/gate/kraft_disk.py:
  tests: [standfastd/gate/test_broker_kraft]
  without:
    - why: A damaged replica is noted before it is mended.
      text: if unknown or name in damaged or
      becomes: if unknown or
    - why: A replica's id is written anew, or Kafka sets the only one in sync aside.
      text: textfile.write(file, content)
      becomes: pass
    - why: No broker starts under controllers that have lost the topics.
      text: if not seen.states and
      becomes: if False and
    - why: A torn or forked copy of the metadata log is not loaded.
      text: shutil.rmtree(folder)
      becomes: return
    - why: Kafka does not set aside the replicas that are newer than the latest snapshot.
      text: (folder / name).write_bytes(fetched)
      becomes: pass

standfastd/quorum/zookeeper.py:
  tests: [standfastd/quorum/test_zookeeper]
  without:
    - why: A rescue gives nothing up where a better copy has come back meanwhile.
      text: return min(better)
      becomes: pass
    - why: Whoever changed a partition first was right.
      text: json.dumps(after).encode(), stat.version)
      becomes: json.dumps(after).encode(), -1)
