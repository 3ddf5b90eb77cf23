"""What a topic's log holds: its partitions, their first offset and high watermark, the records."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from standfast.supervision import turns

if TYPE_CHECKING:
    from confluent_kafka import Consumer, Message, TopicPartition

    from standfast.records import Place

ANSWER = 10.0  # seconds for one question to the brokers
PAUSE = 0.2  # seconds between two questions
BATCH = 10_000
AT_ONCE = 1000  # partitions in one request: the library's work grows with the square
EARLIEST, LATEST = -2, -1  # in place of a time: a partition's first offset, and its end
WAIT = 0.1  # seconds in which a batch fills
SILENCE = 30.0  # seconds without a word of a partition, after which it counts as unreadable
READING = 10.0  # seconds for reading, at least, however long finding the ends took


def partitions(consumer: Consumer, topic: str, seconds: float = ANSWER) -> list[int]:
    """The topic's partitions. A broker that has just started may not know the topic yet, and
    answers that there is none: it is asked again. Raises KafkaException after `seconds`.
    """
    from confluent_kafka import KafkaError, KafkaException

    for _ in turns(seconds, PAUSE):
        found = consumer.list_topics(topic, timeout=ANSWER).topics[topic]
        if found.error is None and found.partitions:
            return sorted(found.partitions)
    raise KafkaException(
        found.error or KafkaError(KafkaError.UNKNOWN_TOPIC_OR_PART, "no broker knows it")
    )


def at(consumer: Consumer, ends: dict[Place, int], time_ms: int) -> dict[Place, int]:
    """Return each partition's first offset stored at `time_ms` (Unix ms) or later, or else its end.
    Raises as `offsets_by`.
    """
    found = offsets_at(consumer, list(ends), max(0, time_ms))  # EARLIEST and LATEST are negative
    return {p: found[p] if 0 <= found[p] <= end else end for p, end in ends.items()}


def watermarks(consumer: Consumer, topic: str, numbers: Sequence[int], side: int) -> dict[int, int]:
    """As `offsets_at`, for partitions of one topic, by their numbers."""
    found = offsets_at(consumer, [(topic, number) for number in numbers], side)
    return {number: offset for (_, number), offset in found.items()}


def offsets_at(consumer: Consumer, places: Sequence[Place], when: int) -> dict[Place, int]:
    """Return each partition's first offset (`when` EARLIEST), its end (LATEST), or its first offset
    stored at `when` (Unix ms) or later, which is negative if there is none. Raises as `offsets_by`.
    """
    return offsets_by(consumer.offsets_for_times, places, when)


def offsets_by(
    question: Callable[..., list[TopicPartition]], places: Sequence[Place], when: int = LATEST
) -> dict[Place, int]:
    """Return the offsets that a consumer's method tells, with one request to a broker for many
    partitions. Raises KafkaException if the brokers fail for SILENCE seconds.
    """
    from confluent_kafka import KafkaException, TopicPartition

    found: dict[Place, int] = {}
    for start in range(0, len(places), AT_ONCE):
        asked = [TopicPartition(*place, when) for place in places[start : start + AT_ONCE]]
        for _ in turns(SILENCE, PAUSE):
            try:
                answers = question(asked, timeout=ANSWER)
                error = next((place.error for place in answers if place.error), None)
            except KafkaException as failed:
                error = failed.args[0]
            if error is None:
                break
        else:
            raise KafkaException(error)
        found |= {(place.topic, place.partition): place.offset for place in answers}
    return found


@dataclass(frozen=True)
class Next:
    """What is read next at a position: a record's offset, and when (Unix ms) the log took it in.
    Where no record is left, the offset behind all that may be read, and None.
    """

    offset: int
    stored: int | None


def following(
    consumer: Consumer, places: Sequence[TopicPartition], seconds: float
) -> dict[tuple[str, int], Next]:
    """Return the next record at each position, by (topic, partition). Transaction markers are no
    records: a group with only markers ahead has read everything. `consumer` must report a
    partition's end. A partition that is silent for `seconds` is left out. Raises KafkaException.
    """
    deadline = time.monotonic() + seconds
    wanted = {(place.topic, place.partition) for place in places}
    found: dict[tuple[str, int], Next] = {}
    # A partition whose leader the library has not heard of is looked at again after a second only.
    for topic in {topic for topic, _ in wanted}:
        consumer.list_topics(topic, timeout=seconds)
    if wanted:
        consumer.assign(list(places))
    while len(found) < len(wanted) and time.monotonic() < deadline:
        for message in consumer.consume(500, WAIT):
            error, offset = message.error(), message.offset()
            place = message.topic() or "", message.partition() or 0
            if place not in wanted or place in found or offset is None:
                continue
            if error is None:
                found[place] = Next(offset, message.timestamp()[1])
            elif error.name() == "_PARTITION_EOF":
                found[place] = Next(offset, None)
    return found


@dataclass
class TopicLog:
    """A topic's records: each partition in order, up to the high watermark that it has at first.

    `consumer` must report a partition's end (enable.partition.eof); the reading closes it.
    Afterwards `unread` says why a partition was not read within `seconds`. With `silence`,
    `seconds` bound only the question for the ends, and the reading lasts until no record came for
    so long.
    """

    consumer: Consumer
    topic: str
    seconds: float
    since: int | None = None  # Unix ms: from the first record stored then or later
    until: int | None = None  # and up to before the first one stored then or later
    ends: dict[int, int] = field(default_factory=dict)
    unread: dict[int, str] = field(default_factory=dict)
    silence: float | None = None  # seconds
    batch: int = BATCH  # records that are held at a time
    firsts: dict[int, int] = field(default_factory=dict)  # where the log itself begins
    starts: dict[int, int] = field(default_factory=dict)  # and where the reading does

    def __iter__(self) -> Generator[Message, None, None]:
        """Raises OSError where the topic cannot be asked for at all."""
        from confluent_kafka import KafkaException, TopicPartition

        deadline = time.monotonic() + self.seconds
        try:
            starts = self.starts = self._spans(deadline)
            left = {n: self.ends[n] for n, start in starts.items() if start < self.ends[n]}
            self.consumer.assign([TopicPartition(self.topic, n, starts[n]) for n in left])
            deadline = max(deadline, time.monotonic() + (self.silence or READING))
            while left and time.monotonic() < deadline:
                heard = False
                for message in self.consumer.consume(self.batch, WAIT):
                    error, number, offset = message.error(), message.partition(), message.offset()
                    if number not in left or offset is None:
                        continue
                    if error is None and offset < left[number]:
                        heard = True
                        yield message
                    # Behind the last record there may be a control record, or what was compacted:
                    # only the partition's end is heard of then.
                    if offset + (error is None) >= left[number]:
                        del left[number]
                if heard and self.silence:  # whoever takes the records may have taken long
                    deadline = time.monotonic() + self.silence
            why = f": no record came for {self.silence:.0f} s" if self.silence else ""
            self.unread |= {n: f"not read up to offset {end}{why}" for n, end in left.items()}
        except KafkaException as error:
            why = error.args[0].str()
            raise OSError(f"kafka: {self.topic} cannot be read: {why}") from None
        finally:
            self.consumer.close()

    def whole(self) -> None:
        """Raises OSError where not everything was read."""
        if self.unread:
            bound = "" if self.silence else f" in {self.seconds:.0f} s"
            raise OSError(f"kafka: {self.topic}: not read{bound}: {self.unread}")

    def _spans(self, deadline: float) -> dict[int, int]:
        """Return each partition's start offset, and fill `ends`. Retries until `deadline`: after a
        fault, a partition's end is unknown for some seconds.
        """
        from confluent_kafka import KafkaException, TopicPartition

        numbers = partitions(self.consumer, self.topic, deadline - time.monotonic())
        starts: dict[int, int] = {}
        self.unread = dict.fromkeys(numbers, "its end is not known")
        while self.unread and time.monotonic() < deadline:
            for number in list(self.unread):
                try:
                    place = TopicPartition(self.topic, number)
                    low, high = self.consumer.get_watermark_offsets(place, timeout=ANSWER / 2)
                except KafkaException as error:
                    self.unread[number] = error.args[0].str()
                    continue
                del self.unread[number]
                starts[number] = self.firsts[number] = low
                self.ends[number] = high
            if self.unread:
                time.sleep(PAUSE)
        if self.since is not None:
            starts = self._at(self.since)
        if self.until is not None:
            self.ends = self._at(self.until)
        return starts

    def _at(self, time_ms: int) -> dict[int, int]:
        found = at(self.consumer, {(self.topic, n): end for n, end in self.ends.items()}, time_ms)
        return {number: offset for (_, number), offset in found.items()}
