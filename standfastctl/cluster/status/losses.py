"""Find older disks, and acknowledged records that the log lacks. Pure."""

from __future__ import annotations

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.status.explain import Cause

OLDER = (
    "start the other hosts; if no newer replica is left, put the newer disk back, or accept the "
    "loss with standfastctl rescue"
)


def causes(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """A cluster is not "full" until each finding is settled or dismissed."""
    machines = {name: seen.machines[name] for name in cluster.nodes if name in seen.machines}
    older = [
        Cause(
            f"{name} has an outdated disk, and lacks records acknowledged since: {machine.older}",
            OLDER,
        )
        for name, machine in machines.items()
        if machine.older
    ]
    lost = [
        Cause(f"records are missing from the log: {name}: {finding}", "standfastctl salvage")
        for name, machine in machines.items()
        for finding in machine.losses
    ]
    return [*older, *lost]
