"""A cluster that is to migrate: its stages, their files, and its machines after each deploy."""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from standfastctl.cluster.files.render import Artifact, FileSet, file_sets
from standfastctl.cluster.migration import phases
from standfastctl.cluster.model import Cluster, Migrating
from standfastctl.cluster.observed.seen import MachineSeen, Registry, Snapshot, TopicsSeen
from tests.unit import verify_base
from tests.unit.inventory_base import loaded

START, WAITING, COPY, MOVED, FINAL, END = phases.FORWARD
RETURNING, RETURNED, _ = phases.BACK
NAMES = ("kafka1", "witness1")
ARTIFACTS = replace(verify_base.ARTIFACTS, kafka=Artifact("/opt/standfast/kafka/3.9.2-k"))


@cache
def inventories() -> tuple[Cluster, Cluster]:
    """Before and after `metadata: kraft` is added. Without consumers: they need a password."""
    with TemporaryDirectory() as folder:
        wall = "firewall: {controllers: [10.0.0.1], clients: [10.0.0.2]}"
        old, new = (loaded(Path(folder), wall, mode) for mode in ("", "metadata: kraft"))
    return replace(old, consumers={}), replace(new, consumers={})


def at(move: Migrating) -> Cluster:
    return phases.at(inventories()[1], move)


def rendered(cluster: Cluster, name: str) -> dict[str, FileSet]:
    return {one.service: one for one in file_sets(cluster, cluster.nodes[name], ARTIFACTS)}


@cache
def sets(move: Migrating, name: str = "kafka1") -> dict[str, FileSet]:
    return rendered(at(move), name)


def machine(move: Migrating, name: str = "kafka1") -> MachineSeen:
    there = {service: verify_base.set_seen(one) for service, one in sets(move, name).items()}
    return replace(verify_base.machine(name), sets=there, listeners=(), meta_properties={})


def seen(**machines: MachineSeen) -> Snapshot:
    return Snapshot(0.0, {}, Registry(), {}, TopicsSeen(), machines)
