"""What each application may do, as its entry in the inventory says. Kafka denies all else."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from standfastctl.cluster.model import Cluster, Collector, Security
from standfastctl.cluster.security.identities import APPLICATIONS, principal, subject
from standfastctl.cluster.settings.values import FEED

DENIED = "not all"


@dataclass(frozen=True)
class Grant:
    """`principal` may do `operation` ("read") with a topic, a group or a transactional_id (`kind`).
    A `name` that ends in … stands for all names that begin so. The operation "not all" denies
    everything, and overrules every other grant.
    """

    principal: str
    kind: str
    name: str
    operation: str


def grants(cluster: Cluster) -> list[Grant]:
    """Return all grants, in the inventory's order; none unless the cluster uses TLS."""
    if not (cluster.security and cluster.tls):
        return []
    return list(dict.fromkeys((*_denied(cluster.name, cluster.security), *_all(cluster))))


def _denied(cluster: str, security: Security) -> Iterator[Grant]:
    """Yield the denials for revoked names, which overrule every grant."""
    for name in security.revoked:
        for kind in ("topic", "group", "transactional_id"):
            yield Grant(f"User:{subject(cluster, name, APPLICATIONS)}", kind, "*", DENIED)


def _all(cluster: Cluster) -> Iterator[Grant]:
    for topic in cluster.topics:
        yield from _writes(cluster, FEED, topic)
    for name, consumer in cluster.consumers.items():
        yield _may(cluster, name, "group", name, "read")
        for topic in consumer.topics:
            yield _may(cluster, name, "topic", topic, "read")
        if isinstance(consumer, Collector):
            # `make verify` sends its records through every collector.
            yield _may(cluster, name, "topic", cluster.canary.name, "read")
            yield from _writes(cluster, name, consumer.dead_letter)
            for topic in consumer.topics:  # an audit asks whether a topic is compacted
                yield _may(cluster, name, "topic", topic, "describe_configs")
        else:
            for topic in consumer.writes:
                yield from _writes(cluster, name, topic)
    for name, producer in cluster.producers.items():
        for topic in producer.topics:
            yield from _writes(cluster, name, topic)
    for name, own in cluster.applications.items():
        for topic in own.writes:
            yield from _writes(cluster, name, topic)
        for topic in own.reads:
            yield _may(cluster, name, "topic", topic, "read")
        if own.reads:
            yield _may(cluster, name, "group", own.group or name, "read")
        if own.transactional:
            yield _may(cluster, name, "transactional_id", f"{own.transactional}…", "write")


def _writes(cluster: Cluster, who: str, topic: str) -> Iterator[Grant]:
    yield _may(cluster, who, "topic", topic, "write")
    yield _may(cluster, who, "topic", topic, "describe_configs")  # to fit max.message.bytes


def _may(cluster: Cluster, who: str, kind: str, name: str, operation: str) -> Grant:
    return Grant(principal(cluster, who), kind, name, operation)
