"""What each broker enforces: it keeps its own cache of the ACLs, and may have missed a change."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import astuple

from standfast.servers.grants import Grant, enforced
from standfastctl import connect
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.security.grants import grants
from standfastctl.verify.strangers import ANSWER

Rules = Mapping[str, list[Grant] | OSError]  # by host


def ask(cluster: Cluster) -> Rules:
    """Ask every broker for its ACLs."""
    hosts = cluster.there(cluster.hosts)
    return connect.each(hosts, lambda name: enforced(cluster.brokers[name], ANSWER))


def findings(cluster: Cluster, host: str, rules: Rules) -> list[Finding]:
    """Return the ACLs that a broker lacks, of the inventory's and of any other broker's."""
    if isinstance(mine := rules[host], OSError):
        return [Finding(host, "its ACLs", f"no answer: {mine}", "journalctl -u kafka.service")]
    others = {one for of in rules.values() if isinstance(of, list) for one in of}
    wanted = {Grant(*astuple(one)) for one in grants(cluster)}
    restart = "a broker missed a change: restart each, one at a time"
    return [
        Finding(
            f"{one.principal}: {one.operation} on {one.kind} {one.name}",
            "enforced",
            "unknown to this broker",
            restart if one in others else f"standfastctl deploy; if that does not help, {restart}",
        )
        for one in sorted((wanted | others) - set(mine))
    ]
