"""Loads an inventory: the YAML file in, a checked Cluster out, or every problem at once."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from standfastctl.cluster.inventory import check_machines, check_settings, check_unsupported
from standfastctl.cluster.inventory.draft import Draft, draft
from standfastctl.cluster.inventory.extend import merged
from standfastctl.cluster.model import Alert, Cluster, Controller, Topic
from standfastctl.paths import PROJECT

CANARY = "standfast.canary"


def load(path: Path, root: Path = PROJECT) -> Cluster:
    """The cluster that the inventory at `path` describes.

    Paths in the inventory are relative to `root`, the repository. Raises InventoryError with every
    problem found.
    """
    found = merged(path)
    d, risks = checked(found.tree, root)
    if d.problems:
        raise found.error(d.problems)
    return _cluster(d, path.resolve(), risks)


def checked(tree: dict[str, Any], root: Path) -> tuple[Draft, dict[str, str]]:
    """Return an inventory with its problems, and its accepted risks."""
    d = draft(tree, root)
    check_machines.check(d)
    risks = check_settings.check(d)
    check_unsupported.check(d)
    return d, risks


def _cluster(d: Draft, path: Path, risks: dict[str, str]) -> Cluster:
    # A draft without problems has every entry; the assertions say so to the type checker.
    assert d.name and d.ssh and d.promise and d.ports and d.kafka and d.feed and d.metrics
    return Cluster(
        path=path,
        name=d.name,
        lab=d.lab,
        ssh=d.ssh,
        promise=d.promise,
        ports=d.ports,
        hosts=_all(d.hosts),
        witnesses=_all(d.witnesses),
        databases=_all(d.databases),
        kafka=d.kafka,
        zookeeper=d.zookeeper,
        topics=_all(d.topics),
        canary=Topic(CANARY, partitions=len(d.hosts), replication=3),
        sinks=_all(d.sinks),
        feed=d.feed.settings,
        consumers=_all(d.consumers),
        applications=_all(d.applications),
        alert=d.alert or Alert(),
        firewall=d.firewall,
        risks=risks,
        undeployable=d.undeployable,
        security=d.security,
        monitors=_all(d.monitors),
        metrics=d.metrics,
        producers=_all(d.producers),
        metadata=d.metadata,
        controller=d.controller or Controller(),
        offsite=d.offsite,
        hooks=d.hooks,
        roles=_all(d.roles),
    )


def _all[E](entries: Mapping[str, E | None]) -> dict[str, E]:
    return {name: entry for name, entry in entries.items() if entry is not None}
