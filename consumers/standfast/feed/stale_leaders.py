"""Notice a producer that will never follow the brokers to a partition's leader.

librdkafka ignores metadata with a lower leader epoch than it has seen (its issue 4898). Epochs go
down when a topic is deleted and created again, and also under the same topic id, as after a
restore. So the leaders that the producer uses are compared with those that the brokers name.
"""

from __future__ import annotations

import json
import threading
from contextlib import suppress
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from confluent_kafka import Producer

LOOK_MS = 2000  # between two of librdkafka's statistics
LOOKS = 3  # in a row that must find the same difference: it is normal for a moment
ANSWER_SECONDS = 2.0


class StaleLeaders:
    """Watches one producer. `found` says why it must be replaced, and is "" until then."""

    def __init__(self, topic: str) -> None:
        self._topic = topic
        self._oldest: int | None = None
        self._differences: dict[tuple[int, int, int], int] = {}  # how often each was seen
        self._asking = threading.Thread()
        self.found = ""

    def look(self, producer: Producer, statistics: str, oldest: int | None) -> None:
        """Compare the leaders if the same record is the `oldest` unanswered one as at the last
        call. Never waits.
        """
        before, self._oldest = self._oldest, oldest
        if oldest is None or oldest != before:
            self._differences = {}
        elif not self._asking.is_alive():
            self._asking = threading.Thread(
                target=self._compare, args=(producer, statistics), name="leaders", daemon=True
            )
            with suppress(RuntimeError):  # no thread to be had: the sender must go on
                self._asking.start()

    def _compare(self, producer: Producer, statistics: str) -> None:
        from confluent_kafka import KafkaException

        used = json.loads(statistics)["topics"].get(self._topic, {}).get("partitions", {})
        try:
            named = producer.list_topics(self._topic, ANSWER_SECONDS).topics[self._topic].partitions
        except (KafkaException, KeyError):
            return
        differences = [
            (number, mine["leader"], theirs.leader)
            for number, theirs in named.items()
            if (mine := used.get(str(number))) and theirs.leader not in (-1, mine["leader"])
        ]
        self._differences = {one: self._differences.get(one, 0) + 1 for one in differences}
        for (number, old, new), count in self._differences.items():
            if count >= LOOKS:
                what = f"broker {new} leads {self._topic}/{number}, and the producer keeps to {old}"
                self.found = f"{what}; the topic may have been recreated or restored"
