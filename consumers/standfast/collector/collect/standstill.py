"""Partitions that stand still at a record that must not be skipped, while the others flow."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from standfast.supervision import HOUR, Sparing, alarm, over, say

if TYPE_CHECKING:
    from collections.abc import Iterable

    from confluent_kafka import Consumer, TopicPartition

    from standfast.collector.collect.dead_letters import NotSent
    from standfast.collector.collect.positions import Positions
    from standfast.records import Place, Record

AGAIN_SECONDS = 10.0  # between two attempts to keep the same record


class Standstill:
    """Which partitions stand still, and why: they are read again from the same record."""

    def __init__(self, consumer: Consumer, positions: Positions) -> None:
        self._consumer, self._positions = consumer, positions
        self._causes: dict[Place, str] = {}
        self._paused: dict[Place, float] = {}  # until when
        self._hourly = Sparing(HOUR)

    def __len__(self) -> int:
        return len(self._causes)

    def damaged(self, place: Place, offset: int, what: str) -> None:
        """Ask again, at once, for the record at `offset`: it is damaged at its leader."""
        self._positions.go_back(place, offset)
        self._causes[place] = f"damaged-{place[0]}"
        self._tell(place, f"is corrupt on its leader: {what}")

    def unkept(self, refused: NotSent) -> None:
        """Pause the partitions of records that can be neither stored nor dead letters."""
        for place, first in refused.first.items():
            self._consumer.pause(partitions([place]))
            self._positions.go_back(place, first)
            self._paused[place] = time.monotonic() + AGAIN_SECONDS
            what = f"is stuck at offset {first}; the other partitions continue: {refused}"
            if place in self._causes:
                self._tell(place, what)
            else:  # it may be the brokers' trouble of a moment
                self._causes[place] = f"stuck-{place[0]}"
                say(f"{place[0]}/{place[1]} {what}", priority=4)

    def _tell(self, place: Place, what: str) -> None:
        if self._hourly.now(str(place), self._causes[place]):
            alarm(self._causes[place], f"{place[0]}/{place[1]} {what}")

    def try_again(self) -> None:
        """Resume the partitions whose pause is over."""
        now = time.monotonic()
        for place in [place for place, until in self._paused.items() if until <= now]:
            del self._paused[place]
            self._consumer.resume(partitions([place]))

    def flowing(self, ours: Iterable[TopicPartition]) -> list[TopicPartition]:
        """Returns which of these partitions are not paused."""
        return [p for p in ours if (p.topic, p.partition) not in self._paused]

    def kept(self, records: Iterable[Record]) -> None:
        """Note that these records were kept: their partitions go on."""
        if self._causes:
            for place in {r.place for r in records} & set(self._causes):
                cause = self._causes.pop(place)
                if self._hourly.over(str(place)):
                    over(cause, f"{place[0]}/{place[1]} is no longer stuck")

    def forget(self, places: Iterable[Place]) -> None:
        """Forget these partitions: another member has them."""
        for place in places:
            self._causes.pop(place, None)
            self._paused.pop(place, None)


def partitions(places: Iterable[Place]) -> list[TopicPartition]:
    """Return the places as the library's TopicPartitions."""
    from confluent_kafka import TopicPartition

    return [TopicPartition(*place) for place in places]
