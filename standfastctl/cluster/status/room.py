"""Find brokers' disks that are missing or fill up, and producers that are held back for that."""

from __future__ import annotations

from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.health.machines import FREE_INODES, nearly_full
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import MachineSeen, Snapshot
from standfastctl.cluster.settings.disk import USABLE
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.status.explain import Cause, Explain
from standfastctl.cluster.status.overview import disk_view

# The ACLs of standfastd.servers.hold.
HOLD = {(who, "topic", "*", "not write") for who in ("User:standfast-disk-hold", "User:*")}


def causes(cluster: Cluster, seen: Snapshot, explain: Explain) -> list[Cause]:
    """Return a cause for each such disk, after one for the hold if it is in force."""
    names = [name for name in cluster.hosts if name in seen.machines and name not in explain.away]
    found = [cause for name in names if (cause := _disk(cluster, name, seen.machines[name]))]
    if not seen.topics.grants >= HOLD:
        return found
    steps = (cause.do for cause in found if cause.state != "full")
    do = next(steps, "standfastctl status --watch: the probes let them go within a minute")
    what = "producers are held back, so that the disks do not fill up; spools keep their records"
    return [Cause(what, do, "down"), *found]


def _disk(cluster: Cluster, name: str, machine: MachineSeen) -> Cause | None:
    here, growth = disk_view(cluster, machine), machine.growth
    if here is None:
        return Cause(f"{DATA} does not exist on {name}", f"on {name}: is its disk mounted?")
    if nearly_full((disk := machine.disks[DATA]).free_inodes, disk.inodes):
        what = f"{name}'s disk has {disk.free_inodes} of {disk.inodes} inodes left"
        return Cause(f"{what}; its broker stops without one", f"on {name}: {FREE_INODES}")
    tight = here.free < (1 - USABLE) * here.size
    topic, forecast = (growth.topic, growth.forecast) if growth else ("", "")
    if not (here.soon or (tight and forecast)):
        return None
    what = f"{name}'s disk has {show_size(here.free)} of {show_size(here.size)} left"
    if growth and not (tight or (topic and forecast)):
        return Cause(f"{what}, less than the last day's records took", "standfastctl plan", "full")
    what += f"; {forecast if forecast and here.free else 'its broker stops when the disk is full'}"
    what += f"; the topic {topic} grows most" if topic else ""
    prune = f"standfastctl prune --records={topic or 'all'}"
    if tight and (topic or 2 * disk.used > here.size - here.free):
        return Cause(what, f"{prune}; it shows what it would delete, and asks first")
    if topic:
        return Cause(what, f"slow the producers of {topic} down, or use a larger disk")
    kept = f"delete no file of Kafka or {cluster.quorum.title}"
    return Cause(what, f"on {name}: du -xh --max-depth=2 /; free space, but {kept}")
