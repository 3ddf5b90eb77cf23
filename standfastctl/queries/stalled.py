"""Tell a partition that stands still from one that is only behind, by watching its offset."""

from __future__ import annotations

import time
from collections.abc import Iterable

from standfast.supervision import turns
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Position, Snapshot
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.queries import ask

SECONDS = 7.0  # longer than a group's session timeout, and than Kafka's auto-commit interval
EVERY = 1.0


def groups(cluster: Cluster, by: str = "") -> Snapshot:
    """Take a snapshot of the consumer groups alone. `by` is as in Snapshot."""
    return snapshot(
        ask.everything(cluster, {by: []} if by else {}, ("machines", "groups"), disks=False)
    )


def stalled(
    cluster: Cluster, suspects: Iterable[tuple[str, Position]], by: str = ""
) -> list[tuple[str, Position]]:
    """Return those (consumer, position) whose offset does not move for SECONDS, as last seen. The
    wait ends as soon as all have moved.
    """
    offsets = {(name, at.topic, at.partition): at.offset for name, at in suspects}
    if not offsets:
        return []
    time.sleep(EVERY)
    for _ in turns(SECONDS - EVERY, EVERY):
        seen = groups(cluster, by)
        found = [
            (name, at)
            for name, group in seen.groups.items()
            for at in group.behind
            if offsets.get((name, at.topic, at.partition)) == at.offset
        ]
        if not found and not any(seen.group(name).complaint for name, _, _ in offsets):
            break
    return found
