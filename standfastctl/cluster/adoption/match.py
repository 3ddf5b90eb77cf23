"""Where an inventory does not describe the cluster that it is to adopt."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from standfastctl.cluster.adoption.found import Found, Server, listable
from standfastctl.cluster.model import Cluster, Host
from standfastctl.cluster.observed.seen import TopicsSeen
from standfastctl.cluster.plan import consent
from standfastctl.cluster.settings.protocol import PROTOCOL, is_older, newest
from standfastctl.cluster.settings.values import topic_values

LATER = "can follow after standfastctl adopt --finalize: take it out until then"


def of_sections(cluster: Cluster) -> Iterator[str]:
    """Yield the sections that old servers could not run beside."""
    if cluster.metadata != "zookeeper":
        yield f"`metadata: {cluster.metadata}` {LATER}"
    for key in ("security", "firewall"):
        if getattr(cluster, key):
            yield f"`{key}` {LATER}"


def of_servers(cluster: Cluster, servers: Mapping[str, Mapping[str, Server]]) -> Iterator[str]:
    """Compare the ids. `servers` are by machine and kind."""
    for name, there in servers.items():
        node = cluster.nodes[name]
        wanted = {"zookeeper": node.voter_id or None}
        wanted["kafka"] = node.broker_id if isinstance(node, Host) else None
        for kind, key in (("kafka", "broker_id"), ("zookeeper", "voter_id")):
            if (number := there[kind].number if kind in there else None) != wanted[kind]:
                yield f"{name}: {key} must be {'left out' if number is None else number}"


def of_protocol(cluster: Cluster, protocol: str) -> Iterator[str]:
    wanted = cluster.kafka.settings.get(PROTOCOL, newest(""))
    if is_older(wanted, protocol) or is_older(protocol, wanted):
        yield f"kafka.settings.{PROTOCOL} must be {protocol}, as the old brokers speak it"


def of_ports(cluster: Cluster, found: Found) -> Iterator[str]:
    """Compare the ports, and how long the voters wait for each other."""
    for key, port in found.ports.items():
        if getattr(cluster.ports, key) != port:
            yield f"ports.{key} must be {port}"
    assert cluster.zookeeper
    own = cluster.zookeeper.settings
    if int(own.get("syncLimit", 2)) * int(own.get("tickTime", 1000)) < 1000 * found.sync_limit:
        yield f"zookeeper.settings.syncLimit must be {found.sync_limit}, to follow an old leader"


def of_topics(cluster: Cluster, topics: TopicsSeen) -> Iterator[str]:
    """Yield the topics that are missing or have another shape, and the settings that would delete
    what the old ones keep.
    """
    changes = []
    for name, topic in listable(topics).items():
        count, most = len(topic.partitions), max(len(one.replicas) for one in topic.partitions)
        if not (wanted := cluster.topics.get(name)):
            yield f"topics.{name} is missing: add `{name}: {{partitions: {count}}}`"
            continue
        if wanted.partitions != count:
            yield f"topics.{name}.partitions must be {count}"
        if wanted.replication < most:
            yield f"topics.{name}.replication must be {most}"
        values = topic_values(cluster, wanted)
        changes += [
            {"topic": name, "kind": "setting", "what": key, "found": old}
            | {"expected": values.get(key, "")}
            for key, old in topic.settings.items()
        ]
    for loss in consent.of_topics(cluster, {}, changes):
        yield f"{loss.what} must be {loss.old}, is {loss.new}: {loss.why}"
