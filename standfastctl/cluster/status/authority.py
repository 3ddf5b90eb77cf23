"""Find an inventory or authority folder that does not fit the machines: nothing can be deployed."""

from __future__ import annotations

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.renewal.certificates import LOST
from standfastctl.cluster.renewal.membership import mismatches
from standfastctl.cluster.status.explain import Cause


def causes(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """Return the causes that precede all others: no machine can be replaced while one holds."""
    return [Cause(one.what, one.do) for one in mismatches(cluster, seen.machines)]


def notes(cluster: Cluster) -> list[Cause]:
    """Note a lost authority that the machines still trust."""
    if not cluster.security or not (cluster.security.authority / LOST).exists():
        return []
    what = "the lost authority is still trusted; first give each application its new folder"
    return [Cause(what, "standfastctl authority --retire", "full")]
