"""A broker in memory, behind a consumer's interface."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import islice
from types import SimpleNamespace
from typing import Any

from confluent_kafka import KafkaError, KafkaException, TopicPartition

from tests.unit.clock_base import Clock

TOPIC = "trades"
UNKNOWN = KafkaError(KafkaError.UNKNOWN_TOPIC_OR_PART)
NO_LEADER = KafkaError(KafkaError.LEADER_NOT_AVAILABLE)
END = KafkaError(KafkaError._PARTITION_EOF)


@dataclass(frozen=True)
class Message:
    at: int
    number: int
    what: KafkaError | None = None

    def error(self) -> KafkaError | None:
        return self.what

    def partition(self) -> int:
        return self.number

    def offset(self) -> int:
        return self.at

    def topic(self) -> str:
        return TOPIC

    def timestamp(self) -> tuple[int, int]:
        return 2, self.at * 1000


@dataclass
class Broker:
    """A consumer of a topic. By partition the offsets of its records, which were stored at offset
    times 1000 ms, and its high watermark where another offset is behind the last record.
    """

    clock: Clock
    logs: dict[int, list[int]]
    highs: dict[int, int] = field(default_factory=dict)
    unknown: int = 0  # so many times it does not know the topic
    none: KafkaError | None = UNKNOWN  # and says this
    no_end: dict[int, int] = field(default_factory=dict)  # so many times the end is not known
    stops: dict[int, int] = field(default_factory=dict)  # from this offset on, nothing comes
    first: list[Message] = field(default_factory=list)  # what comes before all else
    no_times: set[int] = field(default_factory=set)  # partitions whose times nobody tells
    slow: float = 0.0  # seconds for each answer with records
    closed: int = 0
    groups: list[list[int]] = field(default_factory=list)  # the partitions of each assignment
    assigned: dict[int, int] = field(default_factory=dict)
    coming: Iterator[Message] = field(default_factory=lambda: iter(()))

    def list_topics(self, topic: str, timeout: float) -> Any:
        self.unknown -= 1
        there = self.unknown < 0
        found = SimpleNamespace(error=None, partitions=dict.fromkeys(reversed(self.logs)))
        return SimpleNamespace(
            topics={topic: found if there else SimpleNamespace(error=self.none, partitions={})}
        )

    def _high(self, number: int) -> int:
        return self.highs.get(number, max(self.logs[number], default=-1) + 1)

    def get_watermark_offsets(self, place: TopicPartition, timeout: float) -> tuple[int, int]:
        number = place.partition
        self.no_end[number] = self.no_end.get(number, 0) - 1
        if self.no_end[number] >= 0:
            raise KafkaException(NO_LEADER)
        return min(self.logs[number], default=self._high(number)), self._high(number)

    def offsets_for_times(self, asked: list[TopicPartition], timeout: float) -> list[Any]:
        if not asked:
            raise KafkaException(KafkaError(KafkaError._INVALID_ARG))
        return [self._at(place.topic, place.partition, place.offset) for place in asked]

    def _at(self, topic: str, number: int, time_ms: int) -> Any:
        later = (offset for offset in self.logs[number] if offset * 1000 >= time_ms)
        if number in self.no_times:
            return SimpleNamespace(topic=topic, partition=number, offset=-1, error=NO_LEADER)
        return SimpleNamespace(topic=topic, partition=number, offset=next(later, -1), error=None)

    def assign(self, places: list[TopicPartition]) -> None:
        self.assigned = {place.partition: place.offset for place in places}
        self.groups.append(list(self.assigned))
        self.coming = self._come()

    def incremental_unassign(self, places: list[TopicPartition]) -> None:
        gone = {place.partition for place in places}
        assert gone <= self.assigned.keys()
        self.assigned = {n: start for n, start in self.assigned.items() if n not in gone}

    def _come(self) -> Iterator[Message]:
        yield from self.first
        for number, start in self.assigned.items():
            stop = self.stops.get(number)
            for offset in self.logs[number]:
                if offset >= start and (stop is None or offset < stop):
                    yield Message(offset, number)
            if stop is None:
                yield Message(self._high(number), number, END)

    def consume(self, most: int, timeout: float) -> list[Message]:
        found = list(islice(self.coming, 2))
        self.clock.sleep(self.slow if found else timeout)
        return found

    def close(self) -> None:
        self.closed += 1
