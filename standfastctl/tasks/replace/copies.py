"""Wait while the leaders fill a new broker's replicas, as fast as the throttle allows."""

from __future__ import annotations

import math
import time

from rich.console import Console

from standfast.supervision import turns
from standfastctl import connect, tasks
from standfastctl.cluster.model import Cluster, Host
from standfastctl.cluster.observed.snapshot import topics
from standfastctl.cluster.replace.progress import Progress, progress
from standfastctl.errors import RemoteError
from standfastctl.queries import ask
from standfastd.servers import reassignments

EVERY = 2.0  # seconds between two looks
SAID = 10.0  # seconds between two progress lines
STILL = 300.0  # seconds without progress, after which something is wrong


def fill(cluster: Cluster, console: Console, host: Host) -> None:
    """Wait until every replica of the host's broker is in sync. Raises OSError after STILL seconds
    without progress.
    """
    began = moved = time.monotonic()
    said, last, first = 0.0, None, None
    for _ in turns(math.inf, EVERY):
        now = _look(cluster, host)
        if now is not None:
            first = first or now
            if not now.behind:
                passed = time.monotonic() - began
                console.print(f"{host.name}: {now.copies} replicas are in sync ({passed:.0f} s)")
                return
            if last is None or (now.left, now.behind) != (last.left, last.behind):
                moved = time.monotonic()
            last = now
            if time.monotonic() - said > SAID:
                said = time.monotonic()
                console.print(f"{host.name}: {now.sentence(first, said - began)}")
        if time.monotonic() - moved > STILL:
            where = f"journalctl -u kafka.service on {host.name}"
            raise RemoteError(
                f"its replicas have been stuck for {STILL:.0f} s: standfastctl status; {where}"
            )


def _look(cluster: Cluster, host: Host) -> Progress | None:
    """Return the broker's progress, or None if it could not be seen just now."""
    seen = topics(ask.topics(cluster))
    disks = connect.each(cluster.hosts, lambda name: reassignments.sizes(cluster.brokers[name]))
    if seen.complaint:
        return None
    sizes = {cluster.hosts[name].broker_id: of for name, of in tasks.split(disks)[0].items()}
    return progress(seen, sizes, host.broker_id)
