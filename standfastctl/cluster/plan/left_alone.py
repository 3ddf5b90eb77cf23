"""What exists although the inventory lacks it, and a deploy leaves alone. A plan names it."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import astuple

from standfastctl.cluster.health.servers import strangers
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.plan.deployed import Topics
from standfastctl.cluster.security.grants import DENIED, grants
from standfastctl.cluster.security.identities import principal
from standfastctl.cluster.security.quotas import quotas
from standfastctl.cluster.settings.created import created

SURPLUS = "surplus:"  # in ALLOW, before a name: remove its ACLs and password that no entry has


def notes(cluster: Cluster, seen: Snapshot, removed: Collection[str] = ()) -> list[str]:
    """Return a sentence for each such broker, topic, denial and quota."""
    return [
        *_strangers(cluster, seen),
        *_left_over(cluster, seen),
        *_undeclared(cluster, seen, removed),
    ]


def surplus(
    changes: Topics, allowed: Collection[str], removed: Collection[str] = ()
) -> tuple[Topics, list[str]]:
    """Return the `changes` that a deploy with this ALLOW makes, and a note on each surplus ACL and
    password that it leaves. The roll takes those of the `removed` consumers.
    """
    left = [c for c in changes if c["kind"] == "surplus" and SURPLUS + c["topic"] not in allowed]
    return [change for change in changes if change not in left], [
        f"{change['what']}, which is not in the inventory: verify fails until standfastctl deploy "
        f"--allow={SURPLUS}{change['topic']} removes it"
        for change in left
        if change["topic"] not in removed
    ]


def _left_over(cluster: Cluster, seen: Snapshot) -> list[str]:
    """Return notes on the topics that exist, and that the inventory lacks."""
    own = created(cluster)
    return [
        f"topic {name} is not in the inventory: it keeps its records and settings until "
        f"standfastctl delete-topic {name}"
        for name in sorted(seen.topics.topics.keys() - cluster.all_topics.keys())
        if not name.startswith("__") and not own.covers(name)
    ]


def _strangers(cluster: Cluster, seen: Snapshot) -> list[str]:
    return [
        f"broker {number} ({at}) is registered, but not in the inventory: it is left alone, and "
        "keeps its replicas; add it, or move them (kafka-reassign-partitions.sh) and stop it"
        for number, at in strangers(cluster, seen.registry).items()
    ]


def _undeclared(cluster: Cluster, seen: Snapshot, removed: Collection[str]) -> list[str]:
    """Return notes on the denials and quotas that no inventory entry asks for. Revoked names are
    skipped: they are denied everything anyway. So are the `removed` consumers' quotas.
    """
    wanted = grants(cluster)
    allowed = {astuple(grant) for grant in wanted}
    denied = {grant.principal for grant in wanted if grant.operation == DENIED}
    going = {principal(cluster, name) for name in removed}
    limited = {(quota.principal, quota.what) for quota in quotas(cluster)}
    found = [
        (f"{who} may {operation} the {kind} {name}", "kafka-acls.sh --remove")
        for who, kind, name, operation in sorted(seen.topics.grants - allowed)
        if who not in denied and operation.startswith("not ")
    ]
    found += [
        (f"{who} has a quota, {what} {most}", "kafka-configs.sh --delete-config")
        for (who, what), most in sorted(seen.topics.quotas.items())
        if (who, what) not in limited and who not in denied | going
    ]
    return [
        f"{what}, which is not in the inventory: it is left alone; to remove it: {tool}"
        for what, tool in found
    ]
