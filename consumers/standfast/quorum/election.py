"""Which leaderless partitions a KRaft broker may be elected for, without losing a record. Pure.

Kafka waits for the last member of the ISR, which after a power cut is whichever broker it fenced
last. Other replicas may hold every acknowledged record too: standfast.kraft.partition knows which.
Logs are never compared, because a deposed leader's unacknowledged tail can be the longest.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from standfast.kraft import notes
from standfast.kraft.image import NO_LEADER

if TYPE_CHECKING:
    from collections.abc import Mapping

    from standfast.kraft.image import Image, Partition

FLUSH = "flush.messages"


def complete(partition: Partition, me: int, doubted: int | None, flushed: bool) -> bool:
    """Whether broker `me` holds every acknowledged record of a partition.

    `doubted`: the metadata offset at which its gate last found the replica damaged or missing; 0 if
    never, None if nothing is known. An emptied replica looks intact once it has started, so it must
    have been in sync since. `flushed`: whether each record was on disk before its acknowledgement.
    """
    vouched = doubted is not None and doubted <= partition.eligible_since
    return me in partition.eligible and vouched and flushed


def leaderless(image: Image, me: int) -> dict[str, Partition]:
    """The partitions without a leader for which Kafka does not elect `me`, though it could lead."""
    if not active(image, me):
        return {}
    return {
        f"{name}-{number}": partition
        for name, topic in image.topics.items()
        for number, partition in topic.partitions.items()
        if partition.leader == NO_LEADER and me in partition.replicas and me not in partition.isr
    }


def electable(
    image: Image, me: int, doubts: Mapping[str, int] | None, flush: bool
) -> dict[str, Partition]:
    """The leaderless partitions of which `me` is complete, or for which an operator chose it.
    `doubts` is as in standfast.quorum.kept; `flush` is the default for a topic.
    """
    standing, found = image.notes, {}
    saved = (notes.last_stand(standing) or {}).get("topics", {})
    for name, partition in leaderless(image, me).items():
        topic = place(name)[0]
        # A last stand flushes from its beginning on, which saves no record from before.
        setting = saved.get(topic, image.topics[topic].config).get(FLUSH)
        flushed = flush if setting is None else setting == "1"
        doubted = None if doubts is None else doubts.get(name, 0)
        if complete(partition, me, doubted, flushed) or rescued(standing, name, partition) == me:
            found[name] = partition
    return found


def rescued(standing: Mapping[str, str], name: str, partition: Partition) -> int | None:
    """The broker that an operator chose, unless the partition has had a leader since."""
    broker, _, epoch = standing.get(notes.RESCUED + name, "").partition(" ")
    return int(broker) if broker.isdecimal() and epoch == str(partition.leader_epoch) else None


def active(image: Image, broker: int) -> bool:
    """Whether Kafka accepts a broker as a leader."""
    found = image.brokers.get(broker)
    return found is not None and not found.fenced and not found.in_controlled_shutdown


def queue(image: Image, partition: Partition) -> list[int]:
    """The replicas in the order in which an unclean election tries them."""
    return [broker for broker in partition.replicas if active(image, broker)]


def unregistered(image: Image, partition: Partition) -> list[int]:
    """The replicas because of which Kafka refuses to reorder a partition."""
    return [broker for broker in partition.replicas if broker not in image.brokers]


def ahead(partition: Partition, me: int) -> list[int]:
    """The replicas with `me` first, and the other eligible ones next in case it drops out. Naming
    all of them leaves a reassignment in flight as it is.
    """
    return sorted(partition.replicas, key=lambda b: (b != me, b not in partition.eligible))


def original(standing: Mapping[str, str], name: str, partition: Partition) -> list[int] | None:
    """The replicas in their noted order; None without a note, or if one was added since."""
    noted = standing.get(notes.ORDER + name, "").split(",")
    if not all(str(broker) in noted for broker in partition.replicas):
        return None
    return sorted(partition.replicas, key=lambda broker: noted.index(str(broker)))


def place(name: str) -> tuple[str, int]:
    """The topic and the number of "trades-0"."""
    topic, _, number = name.rpartition("-")
    return topic, int(number) if number.isdecimal() else -1


def named(image: Image, name: str) -> Partition | None:
    """The partition "trades-0", if it exists."""
    topic, number = place(name)
    return image.topics[topic].partitions.get(number) if topic in image.topics else None
