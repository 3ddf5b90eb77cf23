"""What each application may do, as its entry in the inventory says. Kafka denies all else."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from itertools import product, starmap

from standfastctl.cluster.model import Cluster, Collector, Handler, Script, Security
from standfastctl.cluster.security.identities import APPLICATIONS, principal, subject
from standfastctl.cluster.settings.patterns import overlap
from standfastctl.cluster.settings.values import FEED

DENIED = "not all"
# Operations on a topic, for each key of an entry. Read, write and delete imply describe.
READS = ("read", "describe_configs")
WRITES = ("write", "describe_configs")
OBSERVES = ("describe", "describe_configs")
# Kafka Streams purges its repartition topics with DeleteRecords, which needs delete. Without
# alter_configs an application cannot weaken a topic after a deploy has repaired it.
CREATES = ("create", "read", "write", "delete", "describe_configs")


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
    """Yield the denials for revoked names, which overrule every grant. The inventory no longer says
    whether an application had a certificate or a password, so both logins are denied.
    """
    for name in security.revoked:
        logins = (subject(cluster, name, APPLICATIONS), name)
        for who, kind in product(logins, ("topic", "group", "transactional_id")):
            yield Grant(f"User:{who}", kind, "*", DENIED)


def _all(cluster: Cluster) -> Iterator[Grant]:
    yield from _topics(cluster, FEED, cluster.topics, WRITES)
    for name, consumer in cluster.consumers.items():
        yield _may(cluster, name, "group", name, "read")
        yield from _topics(cluster, name, consumer.topics, READS)
        # Whether it is paused: a commit in the canary's topic, which it may read and not change.
        yield _may(cluster, name, "group", f"{name}+control", "describe")
        if isinstance(consumer, Script):
            yield _may(cluster, name, "topic", cluster.canary.name, "describe")
        if isinstance(consumer, Collector):
            own_groups = f"{name}@*" if cluster.in_parts(name) else f"{name}+audit"
            yield _may(cluster, name, "group", own_groups, "read")
            yield _may(cluster, name, "group", f"{name}+dismissed", "read")
            if copies := cluster.copy_topics.get(name):
                yield from _topics(cluster, name, [copies.name], ("read", "write"))
                yield _may(cluster, name, "group", name, "delete")  # left by an earlier release
            # `make verify` sends its records through every collector.
            yield _may(cluster, name, "topic", cluster.canary.name, "read")
            # A refill reads a dead letter there once the log has deleted its record.
            yield from _topics(cluster, name, [consumer.dead_letter], (*WRITES, *READS))
            # By their ids it knows an unclaimed sink for its own cluster's.
            yield from _topics(cluster, name, _in_same_tables(cluster, consumer), ("describe",))
        if isinstance(consumer, Handler | Script):
            yield from _topics(cluster, name, consumer.writes, WRITES)
    for name, producer in cluster.producers.items():
        yield from _topics(cluster, name, producer.topics, WRITES)
    for name, own in cluster.applications.items():
        yield from _topics(cluster, name, own.writes, WRITES)
        yield from _topics(cluster, name, own.reads, READS)
        yield from _topics(cluster, name, own.creates, CREATES)
        yield from _topics(cluster, name, own.observes, OBSERVES)
        for group in own.joins:
            yield _may(cluster, name, "group", group, "read")
        for group in _readers(cluster, own.observes):
            yield _may(cluster, name, "group", group, "describe")
        if own.transactional:
            yield _may(cluster, name, "transactional_id", f"{own.transactional}*", "write")


def _in_same_tables(cluster: Cluster, collector: Collector) -> list[str]:
    """Return the other topics that plain collectors store in the same PostgreSQL sink."""
    plain = [one for one in cluster.collectors.values() if not isinstance(one, Handler)]
    if collector not in plain or cluster.in_parts(collector.name):
        return []
    shared = [topic for one in plain if one.sink == collector.sink for topic in one.topics]
    return [topic for topic in shared if topic not in collector.topics]


def _readers(cluster: Cluster, topics: Collection[str]) -> list[str]:
    """Return the groups that may read one of `topics`: an observer needs their offsets."""
    if "*" in topics:
        return ["*"]
    reads = {name: consumer.topics for name, consumer in cluster.consumers.items()}
    reads |= {f"{name}@*": reads[name] for name in cluster.on_each_host}
    for own in cluster.applications.values():
        reads |= dict.fromkeys(own.joins, (*own.reads, *own.creates))
    return [group for group, of in reads.items() if any(starmap(overlap, product(of, topics)))]


def _topics(
    cluster: Cluster, who: str, topics: Iterable[str], operations: Iterable[str]
) -> Iterator[Grant]:
    for topic, operation in product(topics, operations):
        yield _may(cluster, who, "topic", topic, operation)


def _may(cluster: Cluster, who: str, kind: str, pattern: str, operation: str) -> Grant:
    name = pattern if pattern == "*" else pattern.replace("*", "…")  # Kafka's wildcard is a name
    return Grant(principal(cluster, who), kind, name, operation)
