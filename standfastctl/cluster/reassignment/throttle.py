"""Replication throttles, so that a reassignment leaves the stream its share of the disks.

Kafka throttles the replicas that a topic's settings name ("0:4" is partition 0 on broker 4), and
only while they are out of sync. The rate is a setting of each broker.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from standfastctl.cluster.observed.seen import OverridesSeen, TopicsSeen

FROM, TO = "leader.replication.throttled", "follower.replication.throttled"
RATES, COPIES = (f"{FROM}.rate", f"{TO}.rate"), (f"{FROM}.replicas", f"{TO}.replicas")


def limits(copied: Mapping[int, tuple[Iterable[int], Iterable[int]]]) -> dict[str, str | None]:
    """Return a topic's throttle settings, given (sources, targets) by partition."""

    def named(side: int) -> str:
        return ",".join(f"{n}:{b}" for n, sides in sorted(copied.items()) for b in sides[side])

    return {COPIES[0]: named(0), COPIES[1]: named(1)}


def limited_topics(topics: TopicsSeen) -> dict[str, list[str]]:
    """Return the throttle settings that are set on each topic, for the topics that have any."""
    return _those(COPIES, {name: topic.own for name, topic in topics.topics.items()})


def forgotten(topics: TopicsSeen) -> list[str]:
    """Return the throttled topics whose replicas are all in sync: a task left the throttle."""
    return [
        name
        for name in limited_topics(topics)
        if not any(p.behind for p in topics.topics[name].partitions)
    ]


def limited_brokers(overrides: Mapping[str, OverridesSeen]) -> dict[str, list[str]]:
    """Return the throttle rates that are set on each host's broker, for those that have any."""
    return _those(RATES, {name: of.settings for name, of in overrides.items()})


def _those(names: Iterable[str], settings: Mapping[str, Mapping[str, str]]) -> dict[str, list[str]]:
    found = {where: [name for name in names if of.get(name)] for where, of in settings.items()}
    return {where: some for where, some in found.items() if some}
