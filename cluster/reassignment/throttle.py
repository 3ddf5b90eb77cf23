"""A limit for what brokers copy from each other, so that the stream keeps its share of the disks.

Kafka limits the copies that a topic's settings name ("0:4" is partition 0 on broker 4), and these
only while they are out of sync. How much they may take is a setting of each broker.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from cluster.observed.seen import OverridesSeen, TopicsSeen

FROM, TO = "leader.replication.throttled", "follower.replication.throttled"
RATES, COPIES = (f"{FROM}.rate", f"{TO}.rate"), (f"{FROM}.replicas", f"{TO}.replicas")


def limits(copied: Mapping[int, tuple[Iterable[int], Iterable[int]]]) -> dict[str, str | None]:
    """A topic's settings, for partitions by number that are copied from some brokers to others."""

    def named(side: int) -> str:
        return ",".join(f"{n}:{b}" for n, sides in sorted(copied.items()) for b in sides[side])

    return {COPIES[0]: named(0), COPIES[1]: named(1)}


def limited_topics(topics: TopicsSeen) -> dict[str, list[str]]:
    """Which settings name copies of a topic now; without the topics where none does."""
    return _those(COPIES, {name: topic.own for name, topic in topics.topics.items()})


def forgotten(topics: TopicsSeen) -> list[str]:
    """The topics whose limited copies are all in sync: whoever set the limits did not end well."""
    return [
        name
        for name in limited_topics(topics)
        if not any(p.behind for p in topics.topics[name].partitions)
    ]


def limited_brokers(overrides: Mapping[str, OverridesSeen]) -> dict[str, list[str]]:
    """Which settings limit a host's broker now; without the hosts where none does."""
    return _those(RATES, {name: of.settings for name, of in overrides.items()})


def _those(names: Iterable[str], settings: Mapping[str, Mapping[str, str]]) -> dict[str, list[str]]:
    found = {where: [name for name in names if of.get(name)] for where, of in settings.items()}
    return {where: some for where, some in found.items() if some}
