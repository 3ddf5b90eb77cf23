"""The lab's KRaft cluster, its files, and its machines as they are after a deploy."""

from __future__ import annotations

from dataclasses import replace
from functools import cache

from standfastctl.cluster.files.render import FileSet, file_sets
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.connect import ROOT
from tests.unit import verify_base


@cache
def lab() -> Cluster:
    """Without the consumers, whose sets need a password."""
    return replace(load(ROOT / "inventory" / "lab-kraft.yml"), consumers={})


def rendered(cluster: Cluster, name: str) -> list[FileSet]:
    return file_sets(cluster, cluster.nodes[name], verify_base.ARTIFACTS)


@cache
def sets(name: str) -> dict[str, FileSet]:
    return {one.service: one for one in rendered(lab(), name)}


def machine(name: str) -> MachineSeen:
    host = lab().hosts.get(name)
    return replace(
        verify_base.machine(name),
        sets={service: verify_base.set_seen(one) for service, one in sets(name).items()},
        meta_properties={"cluster.id": "abc", "node.id": str(host.broker_id)} if host else {},
        myid=str(lab().nodes[name].voter_id),
        voter_cluster_id="abc",
        listeners=(),
    )
