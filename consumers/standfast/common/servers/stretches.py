"""Read many partitions, each from one offset to another, and name those that could not be read."""

from __future__ import annotations

import time
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from standfast.common.servers.topic_log import ANSWER, AT_ONCE, BATCH, SILENCE, WAIT
from standfast.errors import Failure

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from confluent_kafka import Consumer, Message

    from standfast.records import Place

# Offsets of the partitions that are read together. A longer stretch is read alone: it gains little
# from company, and the library fetches a megabyte ahead for each partition.
TOGETHER = 50_000
# The library forgets the leaders of topics that it does not read, and then takes a second for each.
LEADERS_SECONDS = 5.0


@dataclass
class Stretches:
    """Iterates over the records of each partition's span (start, end), the end excluded. Partitions
    are interleaved, each in its order. Afterwards `complaints` says why a partition's reading ended
    early, as after `silence` seconds without a word. `consumer` must report a partition's end.
    """

    consumer: Consumer
    spans: Mapping[Place, tuple[int, int]]
    silence: float = SILENCE
    complaints: dict[Place, str] = field(default_factory=dict)

    def __iter__(self) -> Iterator[Message]:
        return (message for _, run in self.runs() for message in run)

    def runs(self) -> Iterator[tuple[Place, list[Message]]]:
        """Yield a partition with its next records, of which there are 1 to BATCH."""
        from confluent_kafka import KafkaException

        asked = time.monotonic()
        for group in self._groups():
            if time.monotonic() - asked > LEADERS_SECONDS:
                with suppress(KafkaException):  # the reading finds out
                    self.consumer.list_topics(timeout=ANSWER)
                asked = time.monotonic()
            yield from self._read(group)

    def whole(self) -> None:
        """Raises Failure where not everything was read."""
        for (topic, number), complaint in self.complaints.items():
            raise Failure(f"{topic}/{number}", complaint)

    def _groups(self) -> Iterator[dict[Place, int]]:
        group: dict[Place, int] = {}
        size = 0
        for place, (start, end) in self.spans.items():
            if start < end:
                if group and (len(group) == AT_ONCE or size + end - start > TOGETHER):
                    yield group
                    group, size = {}, 0
                group[place] = start
                size += end - start
        if group:
            yield group

    def _read(self, left: dict[Place, int]) -> Iterator[tuple[Place, list[Message]]]:
        """`left` has the next offset of each partition that is still being read."""
        from confluent_kafka import TopicPartition

        self.consumer.assign([TopicPartition(*place, start) for place, start in left.items()])
        heard = time.monotonic()
        while left and time.monotonic() - heard < self.silence:
            reading = set(left)
            due = sum(self.spans[place][1] - offset for place, offset in left.items())
            messages = self.consumer.consume(min(BATCH, due), WAIT)  # a larger batch would wait
            runs = self._sorted(messages, left)
            # Else the library fetches on behind their ends, and other requests wait for that.
            if done := reading - left.keys():
                self.consumer.incremental_unassign([TopicPartition(*place) for place in done])
            yield from runs.items()
            if runs or done:  # the caller may have taken long over them
                heard = time.monotonic()
        for place in left:
            self.complaints[place] = f"nothing was heard of it for {self.silence:.0f} s"

    def _sorted(
        self, messages: list[Message], left: dict[Place, int]
    ) -> dict[Place, list[Message]]:
        """Return the wanted records by partition, and move `left` on."""
        runs: dict[Place, list[Message]] = {}
        for message in messages:
            error, offset = message.error(), message.offset()
            place = message.topic() or "", message.partition() or 0
            if error is not None and error.name() != "_PARTITION_EOF":
                # An error that names none of the partitions may concern them all.
                for failed in left.keys() & {place} if place in self.spans else list(left):
                    self.complaints[failed] = f"offset {offset}: {error.str()}"
                    del left[failed]
            elif place in left and offset is not None:
                end = self.spans[place][1]
                if error is None and offset < end:
                    runs.setdefault(place, []).append(message)
                    offset = left[place] = offset + 1
                # Ignore an EOF below `end`: a new leader may not know yet how far its log goes.
                if offset >= end:
                    del left[place]
        return runs
