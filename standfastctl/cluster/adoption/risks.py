"""How a cluster that Standfast did not install can lose records today."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from standfast.common.formats import few
from standfastctl.cluster.adoption.found import Found, Server
from standfastctl.cluster.inventory.check_settings import PROMISED_DAYS
from standfastctl.cluster.observed.seen import TopicSeen
from standfastctl.cluster.settings.disk import DAY_MS
from standfastctl.cluster.words import listed


def _copies(topic: TopicSeen) -> int:
    return min(len(partition.replicas) for partition in topic.partitions)


def _deletes(topic: TopicSeen, limit: str) -> int:
    """Return a retention limit, or -1 if it deletes nothing."""
    return int(topic.settings[limit]) if "delete" in topic.settings["cleanup.policy"] else -1


OF_TOPICS: dict[str, Callable[[TopicSeen], bool]] = {
    "One replica: a dead disk takes the records with it": lambda t: _copies(t) == 1,
    "Two replicas: with one host down, the last copy takes the writes": lambda t: _copies(t) == 2,
    "Replicas are out of sync now": lambda t: any(p.behind for p in t.partitions),
    "min.insync.replicas=1: even with acks=all, one machine alone acknowledges a record": (
        lambda t: t.min_isr == 1
    ),
    "unclean.leader.election.enable: a replica that lacks records can lead, and erase them": (
        lambda t: t.settings["unclean.leader.election.enable"] == "true"
    ),
    "No flush: a power cut on all machines loses the last acknowledged records": (
        lambda t: t.settings["flush.messages"] != "1"
    ),
    f"Records are deleted before they are {PROMISED_DAYS} days old, read or not": (
        lambda t: 0 <= _deletes(t, "retention.ms") < PROMISED_DAYS * DAY_MS
    ),
    "retention.bytes: a burst deletes records early": lambda t: _deletes(t, "retention.bytes") >= 0,
}
OF_SERVERS: dict[str, Callable[[Server], bool]] = {
    "Data in /tmp or in memory: a boot or a cleaner deletes them": lambda s: s.volatile,
    "No systemd unit restarts it after both a crash and a boot": lambda s: not s.supervised,
    "forceSync=no: a power cut loses metadata": lambda s: s.settings.get("forceSync") == "no",
}


def risks(found: Found) -> Iterator[str]:
    """Yield a sentence for each way, with the topics or the servers that it is open to."""
    for what, holds in OF_TOPICS.items():
        if topics := [name for name, topic in found.topics.topics.items() if holds(topic)]:
            yield f"{what} ({few(topics, 6)})"
    for what, fits in OF_SERVERS.items():
        where = {
            kind: [name for name, server in found.servers(kind).items() if fits(server)]
            for kind in ("kafka", "zookeeper")
        }
        if places := [f"{kind} on {listed(names)}" for kind, names in where.items() if names]:
            yield f"{what} ({'; '.join(places)})"
    if any(
        (own["auto.create.topics.enable"], own["default.replication.factor"]) == ("true", "1")
        for own in found.settings.values()
    ):
        yield "A write to an unknown topic creates it with one replica"
    yield "No TLS and no ACLs: whoever reaches the ports can delete records"
