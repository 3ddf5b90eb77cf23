"""An in-sync replica that its broker no longer fetches, after the clock was set back.

After a failed fetch, a follower notes until when each partition waits, by the wall clock. Only a
record clears that note, so an idle partition waits again once the clock is set back. Its leader has
noted a later time too, and keeps the replica in the ISR. No write to it is acknowledged then.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from standfast.common.formats import few, place_of
from standfast.common.metrics.text import publish, sample
from standfast.common.protocol import requests
from standfast.common.servers import questions
from standfastd.offsite.brokers import answered
from standfastd.salvage.leader import OFFSETS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from standfastd.servers.local import Server

ANSWER = 2.0  # seconds for a broker's answer


class Unfetched:
    """A symptom for ClockBack. `quorum` raises OSError unless the broker could start again."""

    def __init__(self, broker: Server, quorum: Callable[[], object]) -> None:
        self._broker, self._quorum = broker, quorum
        self._behind: dict[str, int] = {}  # at the last call
        self.replicas: list[str] = []
        self._published: list[str] | None = None

    def __call__(self) -> str:
        """Name the replicas that lack their leader's records, and got none since the last call."""
        before, self._behind = self._behind, {}
        with suppress(OSError):
            self._behind = self._lagging()
        self._publish(sorted(name for name, _ in self._behind.items() & before.items()))
        with suppress(OSError):
            if self.replicas:
                self._quorum()
                return f"does not fetch {few(self.replicas)}"
        return ""

    def forget(self) -> None:
        """Take back what was found: it is not checked for now."""
        self._behind = {}
        self._publish([])

    def _publish(self, replicas: list[str]) -> None:
        """Tell `status` and the monitors, which would otherwise go by the ISR."""
        self.replicas = replicas
        samples = (sample("broker_unfetched", 1, replica=name) for name in replicas)
        if replicas != self._published and publish("unfetched", samples):
            self._published = replicas

    def _lagging(self) -> dict[str, int]:
        """Return the end of each in-sync replica that ends before its leader's."""
        me, address = self._broker.broker_id, self._broker.address
        answer = questions.kafka_answer(address, requests.metadata(True), ANSWER)
        cluster, partitions = questions.parse_metadata(answer)
        leaders = {n: of.leader for n, of in partitions.items() if me in of.isr and of.leader != me}
        others = {n: at for n, at in cluster.brokers.items() if n in leaders.values()}
        ends = questions.each(lambda at, seconds: log_ends(at, leaders, seconds), others, ANSWER)
        own = log_ends(address, leaders, ANSWER)
        return {n: end for n, end in own.items() if end < ends.get(leaders[n], {}).get(n, 0)}


def log_ends(address: str, partitions: Iterable[str], seconds: float) -> dict[str, int]:
    """Return the log end offsets of a broker's replicas of these partitions. Raises OSError."""
    answer = questions.kafka_answer(address, requests.log_ends(map(place_of, partitions)), seconds)
    return {name: of["offset"] for name, of in answered({0: [answer]}, OFFSETS).items()}
