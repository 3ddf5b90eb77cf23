"""What each broker enforces: it keeps its own cache of the ACLs, and may have missed a change."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import astuple, replace

from standfast.servers.grants import ALIKE, Grant, enforced
from standfastctl import connect
from standfastctl.cluster.health.finding import REVOKE, Finding
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.security.grants import DENIED, grants
from standfastctl.cluster.settings.patterns import covers
from standfastctl.verify.strangers import ANSWER

Rules = Mapping[str, list[Grant] | OSError]  # by host


def ask(cluster: Cluster) -> Rules:
    """Ask every broker for its ACLs."""
    hosts = cluster.there(cluster.hosts)
    return connect.each(hosts, lambda name: enforced(cluster.brokers[name], ANSWER))


def findings(cluster: Cluster, host: str, rules: Rules) -> list[Finding]:
    """Return the ACLs that a broker lacks, of the inventory's and of any other broker's, and those
    of a dropped `creates` that reach a topic of the inventory.
    """
    if isinstance(mine := rules[host], OSError):
        return [Finding(host, "its ACLs", f"no answer: {mine}", "journalctl -u kafka.service")]
    others = {one for of in rules.values() if isinstance(of, list) for one in of}
    wanted = {Grant(*astuple(one)) for one in grants(cluster)}
    restart = "a broker missed a change: restart each, one at a time"
    return _left_over(cluster, mine) + [
        Finding(
            f"{one.principal}: {one.operation} on {one.kind} {one.name}",
            "enforced",
            "unknown to this broker",
            restart if one in others else f"standfastctl deploy; if that does not help, {restart}",
        )
        for one in sorted((wanted | others) - set(mine))
    ]


def _left_over(cluster: Cluster, rules: list[Grant]) -> list[Finding]:
    denied = {one.principal for one in rules if one.operation == DENIED}
    return [
        Finding(
            f"{one.principal}: delete on topic {one.name}",
            "no such ACL",
            f"it may delete the records of {topic}",
            REVOKE,
        )
        for one in rules
        if (one.kind, one.operation) == ("topic", "delete") and one.principal not in denied
        if replace(one, operation="create") in rules
        for topic in cluster.topics
        if covers(one.name.replace(ALIKE, "*"), topic)
    ]
