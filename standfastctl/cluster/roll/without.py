"""Find the steps of a roll that must wait while a machine is down for days (--without)."""

from __future__ import annotations

from collections.abc import Iterable

from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Registry, TopicsSeen
from standfastctl.cluster.roll.due import MACHINE, PACKAGES, WHOLE
from standfastctl.cluster.words import listed

VOTES = "{} would lose its quorum during the restart"
COPIES = "partitions would fall below min ISR during the restart"


def waits(cluster: Cluster, topics: TopicsSeen, name: str, service: str) -> str:
    """Return the harm (VOTES or COPIES) of restarting `service` on the host `name` while the
    machines in --without are down, or "" if the restart is harmless.
    """
    if not cluster.without:
        return ""
    whole = service in WHOLE
    if name in cluster.voters and (whole or service in cluster.quorums):
        left = cluster.voters.keys() - cluster.without - {name}
        if 2 * len(left) <= len(cluster.voters):
            return VOTES.format(cluster.quorum.title)
    if name in cluster.hosts and (whole or service == "kafka"):
        own, dead = cluster.hosts[name].broker_id, cluster.dead_brokers
        copies = (
            (set(partition.replicas), topic.min_isr or 1)
            for topic in topics.topics.values()
            for partition in topic.partitions
        )
        # The roll's gates judge the partitions that have no replica on a dead broker.
        if any(own in of and of & dead and len(of - dead - {own}) < least for of, least in copies):
            return COPIES
    return ""


def held_back(cluster: Cluster, topics: TopicsSeen, steps: Iterable[tuple[str, str]]) -> list[str]:
    """Return sentences on the steps (host, service) that must wait: why, and what to do first."""
    same: dict[tuple[str, str], list[str]] = {}
    for host, service in steps:
        if why := waits(cluster, topics, host, service):
            same.setdefault((service, why), []).append(host)
    names = {MACHINE: "a reboot", PACKAGES: "a package upgrade"}
    first = f"switch {listed(sorted(cluster.without - cluster.producers.keys()))} on first"
    return [
        f"{names.get(service, service)} on {listed(hosts)} has to wait: {why}; {first}"
        for (service, why), hosts in same.items()
    ]


def returned(cluster: Cluster, seen: Registry) -> list[Finding]:
    """Return a finding for each machine in --without whose broker is registered after all."""
    where = "it is back: run the same command without --without"
    return [
        Finding(name, "to be down (--without)", "its broker is registered", where)
        for name, host in cluster.hosts.items()
        if name in cluster.without and host.broker_id in seen.brokers
    ]
