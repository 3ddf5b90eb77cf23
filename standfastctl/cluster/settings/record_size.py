"""How large a record may be: in a topic, for a collector that reads it, and as a dead letter."""

from __future__ import annotations

from collections.abc import Mapping

from standfastctl.cluster.model import Cluster

TOPICS, BROKERS = "max.message.bytes", "message.max.bytes"
USUAL = 1_048_588  # bytes, where neither is set
ROOM = 8192  # bytes at most for a dead letter's headers: its reason and its origin


def set_limit(topic: Mapping[str, object], brokers: Mapping[str, object]) -> int:
    """Return the largest record, in bytes, that a topic takes, given its own settings and the
    brokers'.
    """
    return int(str(topic.get(TOPICS, brokers.get(BROKERS, USUAL))))


def limit(cluster: Cluster, topic: str, behind: frozenset[str] = frozenset()) -> int:
    """The largest record, in bytes, that a topic takes.

    A topic for dead letters takes whatever its collectors read, and their headers beside it, unless
    the inventory sets its limit. `behind` are the topics that the recursion has passed.
    """
    own = cluster.topics[topic].settings
    usual = set_limit(own, cluster.kafka.settings)
    if TOPICS in own:
        return usual
    read = {
        name for c in cluster.collectors.values() if c.dead_letter == topic for name in c.topics
    }
    behind |= {topic}
    return max(
        [usual, *(min(limit(cluster, name, behind) + ROOM, 2**31 - 1) for name in read - behind)]
    )
