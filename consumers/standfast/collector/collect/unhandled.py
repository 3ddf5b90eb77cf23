"""An alarm for records that a handler's group has passed and its sink has no note of.

A handler begins at its group's committed offsets. Whether it should get the records before them,
only the operator knows: a plain collector or a script may have read them, or the database may have
been restored from a backup.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from standfast.collector.sinks.base import Unavailable
from standfast.supervision import Sparing, alarm, some

if TYPE_CHECKING:
    from collections.abc import Mapping

    from confluent_kafka import Consumer

    from standfast.collector.collect.topic_ids import TopicIds
    from standfast.collector.sinks.handled import HandlerSink
    from standfast.records import Place

AGAIN_SECONDS = 5.0  # after the sink or the brokers did not answer
ANSWER_SECONDS = 1.0


class Unhandled:
    """Checks each assigned partition once, for the record before its committed offset."""

    def __init__(self, sink: HandlerSink, consumer: Consumer, ids: TopicIds) -> None:
        self._sink, self._consumer, self._ids = sink, consumer, ids
        self._due: dict[Place, int] = {}
        self._found: list[str] = []
        self._tried = Sparing(AGAIN_SECONDS)

    def begin(self, committed: Mapping[Place, int]) -> None:
        """Take the committed offsets of a new assignment."""
        self._due |= {
            (topic, partition): offset
            for (topic, partition), offset in committed.items()
            if offset > 0 and topic != self._sink.canary
        }

    def look(self) -> None:
        """Check the next partition, and raise the alarm after the last."""
        from confluent_kafka import KafkaException

        if not self._due or not self._tried.now("", ""):
            return
        with suppress(Unavailable, KafkaException):
            (topic, partition), offset = next(iter(self._due.items()))
            if self._passed(topic, partition, offset):
                self._found.append(f"{topic}/{partition} before offset {offset}")
            del self._due[topic, partition]
            self._tried.over("")
        if self._found and not self._due:
            name, places, self._found = self._sink.consumer, some(self._found), []
            alarm(
                f"unhandled-{name}",
                f"{name} goes on behind records that its handler has not had: {places}; next: "
                f"standfastctl refill --collector {name} calls it for them; with --mark-handled "
                "it only notes them, if their effects exist already",
            )

    def _passed(self, topic: str, partition: int, offset: int) -> bool:
        from confluent_kafka import TopicPartition

        if self._sink.noted((self._ids.of(topic), partition, offset - 1)):
            return False
        place = TopicPartition(topic, partition)
        first, _ = self._consumer.get_watermark_offsets(place, timeout=ANSWER_SECONDS)
        return bool(first < offset)  # else the log has deleted them, and old notes may be pruned
