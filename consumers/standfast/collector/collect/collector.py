"""A collector's loop.

Poll a batch; store it in one transaction; only then commit its offsets to Kafka. After a crash
the batch is read again, and the sink skips the records that it already has. The transaction also
moves the sink's own position, and fails if the sink has gone back: the collector then follows it.

Over 300 lines: the order of polling, storing and committing is to be read in one place.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from standfast import clients
from standfast.collector.collect.audit_process import AuditProcess
from standfast.collector.collect.config import Config
from standfast.collector.collect.copier import COMPLETE, Copier
from standfast.collector.collect.dead_letters import NotSent
from standfast.collector.collect.figures import Figures
from standfast.collector.collect.keeping import Keeper
from standfast.collector.collect.positions import BACK, BEYOND, JUMP, Positions, moved
from standfast.collector.collect.sink_positions import SinkPositions
from standfast.collector.collect.standstill import Standstill
from standfast.collector.collect.topic_ids import TopicIds
from standfast.collector.sinks.base import Refused, TooSlow, Unavailable, WentBack
from standfast.errors import Failure
from standfast.records import LARGEST, Place, Record, last_of_each, record_of
from standfast.supervision import (
    HOUR,
    Sparing,
    Starts,
    Stop,
    Watchdog,
    alarm,
    notify,
    over,
    say,
)

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from confluent_kafka import Consumer, KafkaError, Message, TopicPartition


PAUSE_FIRST, PAUSE_LONGEST = 0.5, 15.0  # seconds between attempts at a sink that is away
SAY_AGAIN = 30.0
AWAY_SECONDS = 60.0  # a sink that is away for so long is an alarm
# A batch that fails its checksum, or cannot be unpacked; the library would go on behind it.
DAMAGED = ("_BAD_MSG", "_BAD_COMPRESSION", "_NOT_IMPLEMENTED")
BATCH_BYTES = 8 * 2**20
CHUNK = 100  # records that are read before their size is looked at
HEALTHY_SECONDS = 30.0  # a collector that runs so long is not crash-looping, however idle


class Collector:
    """One member of the group, its sink, and what lies between them."""

    def __init__(self, config: Config, stop: Stop, watchdog: Watchdog, starts: Starts) -> None:
        self.config, self.stop, self.watchdog, self.starts = config, stop, watchdog, starts
        self.topics = config.topics + ([config.canary] if config.canary else [])
        self.copier = Copier(config, stop).start() if config.peers else None
        self.figures = Figures(config.name, config.canary, config.instance if config.peers else "")
        self.auditor = AuditProcess()
        self.ids = TopicIds(config.bootstrap, self.topics)
        self.consumer: Consumer = clients.consumer(
            config.consumer,
            config.bootstrap,
            stop=stop,
            group_id=config.group,
            group_instance_id=f"{config.name}-{config.instance}",
            on_commit=self.committed,
        )
        self.positions = Positions(self.consumer, bool(config.sink.kind))
        self.in_sink = SinkPositions(config, self.positions)
        self.keeper = Keeper(config, self.in_sink.steps)
        self.still = Standstill(self.consumer, self.positions, config.state / "stuck.json")
        self.held: list[Record] = []  # read, not kept yet; without a topic id until it is known
        self.moved: dict[str, str] = {}  # topics whose offsets did not go on where they were
        self.away_since = 0.0  # since when the sink is away (monotonic); 0: it is there
        self.said, self.hourly = Sparing(SAY_AGAIN), Sparing(HOUR)
        self.began = time.monotonic()

    def run(self) -> None:
        """The loop: poll, store, commit, until a stop is asked for."""
        self.consumer.subscribe(
            self.topics, on_assign=self.assigned, on_revoke=self.revoked, on_lost=self.lost
        )
        while not self.stop:
            self.poll()
            self.watchdog.ready()
            self.store()
            self.begin_anew()
            self.check_sink()
            self.positions.commit()
            self.still.try_again()
            if time.monotonic() - self.began > HEALTHY_SECONDS:
                self.starts.progress()
            self.watchdog.progress(self.status)
        notify("STOPPING=1")
        self.finish()
        self.positions.commit(wait=True)
        self.consumer.close()
        self.keeper.close()
        if self.copier:
            self.copier.join()
        say(f"stopped: {self.status()}")

    def finish(self) -> None:
        """Complete what is under way between two turns: here nothing."""

    def store(self) -> None:
        """Store the held records: in one transaction if the sink takes it, else in smaller ones."""
        size, pause = len(self.held), PAUSE_FIRST
        while self.held:
            part = self.held[:size]
            try:
                self.identify()
                self.locate({record.place for record in part})
                part = self.held[:size]
                self.keeper.keep(part)
            except WentBack:
                self.in_sink.forget()
                self.watchdog.progress(self.status)
                break
            except (Refused, NotSent, Unavailable) as reason:
                self.watchdog.progress(self.status)
                if self.stop:
                    say(f"stopped with {len(self.held)} records read and not stored: {reason}")
                    self.held = []
                elif isinstance(reason, NotSent):
                    self.leave(reason, part)
                elif isinstance(reason, Refused) and len(part) > 1:
                    size = len(part) // 2  # one of its records is at fault: which?
                else:
                    if isinstance(reason, TooSlow):
                        size = max(1, len(part) // 2)
                    self.wait(str(reason), pause)
                    pause = min(PAUSE_LONGEST, pause * 2)
                continue
            self.held = self.held[len(part) :]
            self.stored(part)
            size, pause = size * 2, PAUSE_FIRST
        self.resume("going on with other partitions")

    def stored(self, part: Sequence[Record]) -> None:
        """Note that the sink has these records, so that their offsets are committed."""
        last = last_of_each(part)
        self.positions.stored(last)
        self.in_sink.stored(last)
        self.figures.stored(part)
        self.starts.progress()
        self.watchdog.progress(self.status)
        self.resume("going on: the records are stored again")
        self.still.kept(part)

    # --- what is read ---

    def poll(self) -> None:
        """Read the next batch."""
        self.read(self.config.batch_records, BATCH_BYTES, self.config.batch_seconds)

    def read(self, records: int, size: int, seconds: float) -> None:
        """Hold so many more `records`, or values of this `size`, or what comes in `seconds`."""
        until = time.monotonic() + seconds
        while records > 0 and size > 0:
            wanted = min(records, CHUNK)
            self.take(messages := self.consumer.consume(wanted, max(0.0, until - time.monotonic())))
            if len(messages) < wanted:
                return
            records, size = records - wanted, size - sum(map(len, messages))

    def holding(self) -> int:
        """Return how many records are read and not stored."""
        return len(self.held)

    def take(self, messages: list[Message]) -> None:
        """Hold what was read."""
        self.held += self.sound(messages)
        if self.moved:  # the offsets do not go on: is it another topic of the same name?
            self.ids.doubt()

    def sound(self, messages: list[Message]) -> list[Record]:
        """Return the messages' records, leaving out a partition's records after a damaged one."""
        good: list[Record] = []
        damaged: set[Place] = set()
        for message in messages:
            error = message.error()
            if error is None:
                record = record_of(message)
                place = record.place
                if damaged and place in damaged:
                    continue
                how, expected = self.positions.read(record)
                if how != BEYOND:
                    good.append(record)
                    if how in (BACK, JUMP):
                        self.moved[record.topic] = moved(record, how, expected)
                    continue
                what = f"offset {record.offset} is past its end"
            elif error.name() in DAMAGED:
                place, what = (message.topic() or "", message.partition() or 0), error.str()
            elif error.fatal() or error.name() == "_FATAL":  # a message's error has the name alone
                raise Failure("kafka", f"{error.str()}: this consumer cannot go on")
            else:
                if self.said.now(error.name(), "said"):
                    say(f"kafka: {error.str()}", priority=4)
                continue
            # The library would skip it. The record may be whole on another replica: go back, and
            # ask again, until somebody lets another broker lead.
            damaged.add(place)
            self.still.damaged(place, 0 if error is None else message.offset() or 0, what)
        return good

    def identify(self) -> None:
        """Give each held record its topic id: a topic that was made anew has the same name.

        Raises Unavailable while an id is not known.
        """
        if self.held[-1].topic_id:
            return
        topics = {record.topic for record in self.held if not record.topic_id}
        ids = {topic: self.ids.of(topic) for topic in topics}
        self.begin_anew()
        for record in self.held:
            record.topic_id = record.topic_id or ids[record.topic]
        for topic, what in self.moved.items():
            copied = "; rows that another host stored are copied from it" if self.copier else ""
            alarm(f"moved-{topic}", what + copied)
        self.moved = {}

    def begin_anew(self) -> None:
        """Read a topic that was made anew from its beginning: no offset of the old one counts."""
        for topic, topic_id in self.ids.changed().items():
            # A record without a topic id may be of the old topic or the new one. Drop it: the new
            # topic's records are read again.
            self.held = [r for r in self.held if r.topic_id or r.topic != topic]
            self.moved.pop(topic, None)
            self.positions.begin_anew(topic, topic_id)
            self.in_sink.forget()

    # --- where the sink is ---

    def locate(self, places: set[Place]) -> None:
        """Unless the sink's position in these partitions is known, find it for all ours, and go
        back where it is behind. Raises Unavailable.
        """
        if not self.keeper.sink or not self.in_sink.unlocated(places):
            return
        places = places | {record.place for record in self.held} | self.ours()
        ids = {topic: self.ids.of(topic) for topic in {topic for topic, _ in places}}
        self.begin_anew()
        self.in_sink.locate(self.keeper.sink, self.in_sink.unlocated(places), ids, self.drop)
        self.watchdog.progress(self.status)

    def check_sink(self) -> None:
        """Notice a sink that went back, also in partitions without new records."""
        if not self.keeper.sink or self.stop or not self.in_sink.is_due():
            return
        self.watchdog.progress(self.status)
        try:
            self.locate(self.ours())
            self.in_sink.check(self.keeper.sink)
            self.checked()
        except WentBack:
            self.in_sink.forget()
        except (Refused, Unavailable) as reason:
            if self.said.now("checking", str(reason)):
                say(f"cannot check the sink's position: {reason}", priority=4)

    def checked(self) -> None:
        """Do what is due each time that the sink was found in its place: here nothing."""

    def ours(self) -> set[Place]:
        """Return the assigned partitions."""
        return {(p.topic, p.partition) for p in self.consumer.assignment()}

    def drop(self, places: Collection[Place]) -> None:
        """Drop what is held of these partitions: it is read again."""
        self.held = [r for r in self.held if r.place not in places]

    # --- what stands still ---

    def leave(self, refused: NotSent, part: list[Record]) -> None:
        """Note `part` as stored up to the refused records, and pause their partitions there."""
        first = refused.first
        kept = [r for r in part if r.offset < first.get(r.place, LARGEST)]
        self.positions.stored(kept)
        self.in_sink.stored(kept)
        self.held = [r for r in self.held[len(part) :] if r.place not in first]
        self.still.unkept(refused)

    def wait(self, reason: str, pause: float) -> None:
        """The sink is away: stay in the group with the assignment paused, for `pause` seconds."""
        now, name = time.monotonic(), self.config.name
        if not self.away_since:
            self.away_since = now
            self.consumer.pause(self.consumer.assignment())
        if self.said.now("waiting", reason):
            say(f"waiting with {self.holding()} records: {reason}", priority=4)
        if now - self.away_since >= AWAY_SECONDS and self.hourly.now("away", ""):
            since = f"for {now - self.away_since:.0f} s"
            alarm(
                f"sink-away-{name}",
                f"{self.config.instance} cannot store records {since}: {reason}",
            )
        while not self.stop and self.holding() and (left := now + pause - time.monotonic()) > 0:
            self.take(self.consumer.consume(100, min(0.2, left)))
            self.positions.commit()
            self.watchdog.progress(self.status)

    def resume(self, why: str) -> None:
        """End a wait, if there was one."""
        if self.away_since:
            self.away_since = 0.0
            self.said.over("waiting")
            say(why)
            if self.hourly.over("away"):
                over(
                    f"sink-away-{self.config.name}",
                    f"{self.config.instance} is storing records again",
                )
            self.consumer.resume(self.still.flowing(self.consumer.assignment()))

    # --- what the group says ---

    def committed(self, error: KafkaError | None, partitions: list[TopicPartition]) -> None:
        """Kafka's answer to a commit."""
        self.positions.committed(error, partitions)

    def assigned(self, consumer: Consumer, partitions: list[TopicPartition]) -> None:
        """Take over the partitions that the group assigned to this member."""
        # Ask for the committed offsets before assign() does, so a late commit is no step back.
        self.positions.begin(partitions)
        self.in_sink.forget()
        self.still.assigned(partitions)
        self.auditor.assigned = frozenset((p.topic, p.partition) for p in partitions)
        consumer.assign(partitions)
        # The library keeps a partition paused, even if another member owned it meanwhile.
        flow = consumer.pause if self.away_since else consumer.resume
        flow(partitions)
        say(f"assigned: {_named(partitions)}")

    def revoked(self, _consumer: Consumer, partitions: list[TopicPartition]) -> None:
        """The group takes partitions back: commit what is stored, forget what is not."""
        self.positions.commit(wait=True)
        self.forget(partitions)

    def lost(self, _consumer: Consumer, partitions: list[TopicPartition]) -> None:
        """Forget partitions that another member owns already: a commit would be refused."""
        say(f"lost: {_named(partitions)}", priority=4)
        self.forget(partitions)

    def forget(self, partitions: list[TopicPartition]) -> None:
        """Drop what is held of these partitions: their next owner reads it again."""
        gone = {(p.topic, p.partition) for p in partitions}
        self.drop(gone)
        self.positions.forget(gone)
        self.in_sink.forget(gone)
        self.still.forget(gone)
        self.figures.forget(gone)
        self.auditor.assigned -= gone

    def status(self) -> str:
        """Publish the metrics, and return one line: what was stored, and the lag."""
        lag = self.positions.lag()
        file = self.copier.status() if self.copier else ""
        whole = file == COMPLETE if file else None
        self.figures.publish(self.keeper.counts, lag, not self.away_since, len(self.still), whole)
        counts = self.keeper.counts.items()
        said = ", ".join(f"{number} {what}" for what, number in counts if number)
        waiting = "waiting for the sink; " if self.away_since else ""
        still = f"; {len(self.still)} partitions are stuck" if self.still else ""
        return f"{waiting}{said or 'nothing yet'}; lag {lag}{still}{file}"


def _named(partitions: list[TopicPartition]) -> str:
    return ", ".join(f"{p.topic}/{p.partition}" for p in partitions) or "nothing"
