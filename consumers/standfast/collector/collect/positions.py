"""Up to where each partition is read and stored, and the commits to Kafka that follow."""

from __future__ import annotations

import re
import time
from typing import TYPE_CHECKING, NamedTuple

from standfast.collector.sinks.base import Unavailable
from standfast.collector.sinks.position import Position
from standfast.records import last_of_each
from standfast.supervision import say

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping, Sequence

    from confluent_kafka import Consumer, KafkaError, TopicPartition

    from standfast.records import Place, Record

ANSWER_SECONDS = 6.0  # a commit that was not answered by then is made again
RETRY_SECONDS = 0.5
COMMITTED_SECONDS = 1.0  # how long a new assignment waits to hear where the group stands

# The ways in which an offset can fail to follow the one before it; see Positions.read.
GAP, BEYOND, BACK, JUMP = "gap", "beyond", "back", "jump"


class Commit(NamedTuple):
    """Where a group reads on, and the offset that its sink had `reached` then: None if somebody
    committed who knows no sink's position.
    """

    position: Position
    reached: int | None


def mark(reached: int) -> str:
    """Return the metadata of a commit for a sink that has `reached` this offset."""
    return f"position={reached}"


def reached_in(metadata: str | None) -> int | None:
    """Return the offset that `mark` was given, or None for other metadata."""
    found = re.fullmatch(r"position=(\d{1,19})", metadata or "", re.ASCII)
    return int(found[1]) if found else None


class Positions:
    """The next offset of each assigned partition, with the leader epoch of the record before it.

    A commit runs beside the polling: without its coordinator a commit takes seconds, and what is
    stored is safe without it.
    """

    def __init__(self, consumer: Consumer, has_sink: bool = False) -> None:
        self._consumer, self._has_sink = consumer, has_sink
        self._begun: dict[Place, Commit | None] = {}  # the group's, when it was assigned
        self._next: dict[Place, tuple[int, int]] = {}
        self._open: set[Place] = set()  # stored, not committed
        self._reads: dict[Place, int] = {}  # the offset that should be read next
        self._anew: dict[str, str] = {}  # the id of a topic that was made anew
        self._wait_until = 0.0

    def begin(self, partitions: list[TopicPartition]) -> None:
        """Take over these partitions: expect each to resume at the group's committed offset."""
        from confluent_kafka import KafkaException

        try:
            found = self._consumer.committed(partitions, timeout=COMMITTED_SECONDS)
        except KafkaException as error:
            say(f"cannot read the group's committed offsets: {error.args[0].str()}", priority=4)
            return
        self._reads |= {(p.topic, p.partition): p.offset for p in found if p.offset >= 0}
        self._begun |= {(p.topic, p.partition): _commit(p) for p in found if p.error is None}

    def commits(self, places: Collection[Place]) -> dict[Place, Commit]:
        """Return where these partitions are read on, unless that is the log's start for want of a
        commit. Raises Unavailable.
        """
        from confluent_kafka import TopicPartition

        if unknown := set(places) - self._next.keys() - self._begun.keys():
            reads = dict(self._reads)
            self.begin([TopicPartition(*place) for place in sorted(unknown)])
            self._reads |= reads
            if unknown - self._begun.keys():
                raise Unavailable("the group's committed offsets cannot be read")
        found = {place: commit for place in places if (commit := self._begun.get(place))}
        ours = {place: Position(*self._next[place]) for place in places if place in self._next}
        return found | {place: Commit(at, at.offset) for place, at in ours.items()}

    def start_at(self, positions: Mapping[Place, Position], seek: Collection[Place]) -> None:
        """Commit these positions at once, since the log keeps only what lies behind the group's
        offset, and `seek` to some of them. Raises Unavailable.
        """
        from confluent_kafka import KafkaException, TopicPartition

        for place in seek:
            offset, epoch = positions[place]
            try:
                self._consumer.seek(TopicPartition(*place, offset, leader_epoch=epoch))
            except KafkaException as error:  # assigned a moment ago
                what = f"{place[0]}/{place[1]} cannot go back to {offset}: {error.args[0].str()}"
                raise Unavailable(what) from error
            self._reads[place] = offset
            if place not in self._next and (begun := self._begun[place]) and begun.reached is None:
                del self._reads[place]  # an earlier release's sink: its old rows may be pruned
        for place, at in positions.items():
            if place in seek or (place not in self._next and self._begun[place] != (at, at.offset)):
                self._open.add(place)
                self._wait_until = 0.0
            self._next[place] = at
        self.commit()

    def stored(self, records: Sequence[Record]) -> None:
        """Note that the sink holds these records."""
        for record in last_of_each(records):
            if self._anew.get(record.topic, record.topic_id) == record.topic_id:
                self._next[record.place] = record.offset + 1, record.epoch
                self._open.add(record.place)

    def commit(self, wait: bool = False) -> None:
        """Commit what is stored and not committed; at most one commit is under way."""
        from confluent_kafka import KafkaException, TopicPartition

        if not self._open or (not wait and time.monotonic() < self._wait_until):
            return
        offsets = []
        for topic, partition in sorted(self._open):
            offset, epoch = self._next[topic, partition]
            metadata = mark(offset) if self._has_sink else ""
            offsets.append(TopicPartition(topic, partition, offset, metadata, epoch))
        try:
            if wait:
                self._done(self._consumer.commit(offsets=offsets, asynchronous=False))
            else:
                self._wait_until = time.monotonic() + ANSWER_SECONDS
                self._consumer.commit(offsets=offsets)
        except KafkaException as error:
            # Not lost: the records are in the sink, and are left out when they come again.
            self._wait_until = time.monotonic() + RETRY_SECONDS
            say(f"offsets not committed: {error.args[0].str()}", priority=4)

    def committed(self, error: KafkaError | None, partitions: list[TopicPartition]) -> None:
        """Take Kafka's answer to a commit."""
        self._wait_until = time.monotonic() + (RETRY_SECONDS if error else 0.0)
        if error is None:
            self._done(partitions)

    def _done(self, partitions: list[TopicPartition]) -> None:
        for p in partitions:
            known = self._next.get((p.topic, p.partition))
            if p.error is None and known is not None and known[0] == p.offset:
                self._open.discard((p.topic, p.partition))

    def forget(self, places: Iterable[Place]) -> None:
        """Forget these partitions: another member has them."""
        for place in places:
            self._next.pop(place, None)
            self._begun.pop(place, None)
            self._reads.pop(place, None)
            self._open.discard(place)

    def read(self, record: Record) -> tuple[str, int]:
        """Note a record that was read. Returns ("", 0) if its offset follows the previous one.

        Else returns (how, the expected offset or 0). GAP: transactions or compaction left a gap.
        BEYOND: the offset is past the log's end; no checksum covers an offset. BACK: it is below
        what is stored. JUMP: the log deleted the records between. No broker is asked: the
        watermarks are those of the fetch that brought the record.
        """
        place = record.place
        expected = self._reads.get(place)
        if expected == record.offset:
            self._reads[place] = expected + 1
            return "", 0
        return self._unusual(record, place, expected)

    def _unusual(self, record: Record, place: Place, expected: int | None) -> tuple[str, int]:
        from confluent_kafka import KafkaException, TopicPartition

        try:
            low, end = self._consumer.get_watermark_offsets(TopicPartition(*place), cached=True)
        except KafkaException:
            low = end = -1
        if 0 <= end <= record.offset:
            return BEYOND, 0
        self._reads[place] = record.offset + 1
        stored = self._next.get(place)
        known = expected if stored is None else stored[0]
        if known is not None and record.offset < known:
            return BACK, known
        if expected is not None and expected < low:
            return JUMP, expected
        return GAP, 0

    def read_again(self, place: Place, offset: int) -> int:
        """Read again from behind the last sound record, else as `go_back`. Returns from where."""
        if (expected := self._reads.get(place)) is None:
            self.go_back(place, offset)
            return self._next.get(place, (offset, -1))[0]
        self._seek(place, expected)
        return expected

    def go_back(self, place: Place, offset: int) -> None:
        """Read again from where the sink ends; from `offset` where nothing is stored."""
        self._reads.pop(place, None)
        self._seek(place, self._next.get(place, (offset, -1))[0])

    def _seek(self, place: Place, offset: int) -> None:
        from confluent_kafka import KafkaException, TopicPartition

        try:
            self._consumer.seek(TopicPartition(*place, offset))
        except KafkaException as error:
            say(f"{place[0]}/{place[1]}: cannot go back to {offset}: {error.args[0].str()}", 3)

    def begin_anew(self, topic: str, topic_id: str) -> None:
        """Read all our partitions of a topic from the first record that it has under its new id."""
        self._anew[topic] = topic_id
        for p in self._consumer.assignment():
            if p.topic == topic:
                place = (p.topic, p.partition)
                self.forget([place])
                self.go_back(place, 0)
                self._next[place] = 0, -1  # the old topic's offset means nothing
                self._open.add(place)

    def lag(self) -> int:
        """Return the lag in records over all our partitions, from cached high watermarks."""
        from confluent_kafka import KafkaException

        behind = 0
        try:
            for p in self._consumer.position(self._consumer.assignment()):
                _, high = self._consumer.get_watermark_offsets(p, cached=True)
                if high > 0 and p.offset >= 0:
                    behind += max(0, high - p.offset)
        except (KafkaException, RuntimeError):
            return behind  # closed, or assigned a moment ago
        return behind


def _commit(found: TopicPartition) -> Commit | None:
    epoch = -1 if found.leader_epoch is None else found.leader_epoch
    commit = Commit(Position(found.offset, epoch), reached_in(found.metadata))
    return commit if found.offset >= 0 else None


def moved(record: Record, how: str, expected: int) -> str:
    """Return the alarm's sentence for a JUMP, or a step BACK."""
    place = f"{record.topic}/{record.partition}"
    if how == JUMP:
        gone = f"offsets {expected} to {record.offset - 1} were deleted before they were read"
        return f"{place}: {gone}: the collector or its sink is behind the log's start"
    again = f"reading resumed at offset {record.offset} instead of {expected}"
    return f"{place}: {again}: the log was truncated, or the group's offsets were reset"
