"""A cluster at a glance: what was seen of each host, group and roll, as `status` shows it.

Pure. What could not be seen is None, never a number.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.health.machines import nearly_full
from standfastctl.cluster.model import Cluster, Host, Node, Script
from standfastctl.cluster.observed.seen import Control, MachineSeen, Snapshot
from standfastctl.cluster.roll.due import Due
from standfastctl.cluster.settings import disk
from standfastctl.cluster.settings.values import demand
from standfastctl.cluster.status import offsite as offsite_copy
from standfastctl.cluster.status import proven
from standfastctl.cluster.status.late import LATE, Late, is_late, late
from standfastctl.cluster.status.retention import RetentionView, retention_view

PROMISED, WRITTEN = "promised", "written in the last day"
ENDS = ("end", "stopped")


@dataclass(frozen=True)
class Process:
    """A service's process. `state` is systemd's (active, failed …), or "" if it is not installed.
    `uptime` is in seconds, or None if it does not run. `restarts` counts systemd's since the last
    manual start. `stale` means it does not run the staged set. `said` is its status line.
    """

    unit: str
    state: str
    uptime: float | None
    restarts: int
    stale: bool
    said: str = ""


@dataclass(frozen=True)
class Disk:
    """A broker's disk, in bytes. `bytes_per_day` is the greater of the promised and the written
    rate; `rate` says which. `days_left` is the time until the disk is full, or None if retention
    deletes soon enough.
    """

    size: int
    free: int
    bytes_per_day: float
    rate: str
    days_left: float | None

    @property
    def soon(self) -> bool:
        """Whether the disk will be full within a day, or is nearly full now."""
        within = self.days_left is not None and self.days_left < 1
        return within or nearly_full(self.free, self.size)


@dataclass(frozen=True)
class HostView:
    """A machine's column in `status`. The fields after `broker` are set for hosts alone,
    except that a witness may have KRaft's active `controller`.
    """

    address: str
    unasked: str  # why the machine did not answer over SSH; "" if it did
    # Its voter, of either kind: "leader", "follower", "" (serves nobody); None: no answer or voter.
    zookeeper: str | None
    voter: bool = True
    broker: bool = False
    registered: bool | None = None
    controller: bool | None = None
    leads: int | None = None  # partitions
    in_sync: int | None = None  # how many of the `hosted` replicas are in sync
    hosted: int | None = None
    disk: Disk | None = None
    processes: Mapping[str, Process] = field(default_factory=dict)


@dataclass(frozen=True)
class Lag:
    """How far a consumer group is behind.

    `records` is None if the lag is unknown. Then `complaint` says why, or else the group is a
    script that keeps its offsets outside Kafka, or forgets to commit them.
    """

    records: int | None
    seconds: float | None  # since the oldest of these records was stored
    partitions: int = 0  # partitions left out of `records`, since their end offset is unknown
    complaint: str = ""
    dead_letters: int = 0  # that wait, by the collector's own audit
    late: tuple[Late, ...] = ()
    never_committed: bool = False  # although it has run, and records have waited, for a minute


@dataclass(frozen=True)
class LastRoll:
    """What the hosts' journals say of the last roll: its last entry, and whether it is over."""

    roll: str
    at: float
    by: str
    event: str
    sentence: str
    over: bool


@dataclass(frozen=True)
class Overview:
    """The whole overview: hosts and consumer groups by name, and the last roll."""

    hosts: Mapping[str, HostView]
    groups: Mapping[str, Lag]
    last_roll: LastRoll | None
    offsite: offsite_copy.OffsiteView | None = None
    retention: RetentionView | None = None
    applications: Mapping[str, int | None] = field(default_factory=dict)  # their groups' lag
    controls: Mapping[str, Control] = field(default_factory=dict)


def overview(
    cluster: Cluster, seen: Snapshot, steps: Mapping[tuple[str, str], Due] | None = None
) -> Overview:
    """Build the overview from a snapshot. `steps` is what a roll has to do."""
    stale = {key for key, step in (steps or {}).items() if step.kind != "confirm"}
    return Overview(
        {name: _host(cluster, node, seen, stale) for name, node in cluster.nodes.items()},
        {name: lag(cluster, name, seen) for name in cluster.consumers},
        last_roll(seen.machines.values()),
        offsite_copy.view(cluster, seen),
        retention_view(cluster, seen),
        seen.offsets.lag,
        seen.controls,
    )


def _host(cluster: Cluster, node: Node, seen: Snapshot, stale: set[tuple[str, str]]) -> HostView:
    name, machine = node.name, seen.machines.get(node.name)
    state = None if seen.voter(name).complaint else seen.voter(name).state
    processes = {}
    if machine is not None:
        processes = {
            service: process(machine, unit, (name, service) in stale)
            for service, unit in cluster.units(name).items()
        }
    unasked, known = seen.silence(name), not seen.registry.complaint
    active = cluster.controller_ids.get(name, -1) == seen.registry.controller
    if not isinstance(node, Host):
        return HostView(
            node.address, unasked, state, controller=active or None, processes=processes
        )
    number = node.broker_id
    partitions = [p for t in seen.topics.topics.values() for p in t.partitions]
    hosted, asked = [p for p in partitions if number in p.replicas], not seen.topics.complaint
    return HostView(
        node.address,
        unasked,
        state,
        voter=name in cluster.voters,
        broker=True,
        registered=number in seen.registry.brokers if known else None,
        controller=active if known else None,
        leads=sum(p.leader == number for p in partitions) if asked else None,
        in_sync=sum(number not in p.behind for p in hosted) if asked else None,
        hosted=len(hosted) if asked else None,
        disk=_under_holds(disk_view(cluster, machine), cluster, seen) if machine else None,
        processes=processes,
    )


def _under_holds(here: Disk | None, cluster: Cluster, seen: Snapshot) -> Disk | None:
    """While records are held, no retention makes a disk "enough"."""
    report = retention_view(cluster, seen)
    if here and report and (days := report.disk_days) is not None:
        return replace(here, days_left=min(days, here.days_left or days))
    return here


def process(machine: MachineSeen, unit: str, stale: bool = False) -> Process:
    """Describe a unit's process from what systemd reported."""
    shown = machine.units.get(unit, {})
    state = shown.get("ActiveState", "") if shown.get("LoadState") == "loaded" else ""
    began = shown.get("ActiveEnterTimestampMonotonic", "")
    uptime = None
    if state == "active" and began.isdigit():
        uptime = max(0.0, machine.monotonic - int(began) / 1e6)
    restarts = shown.get("NRestarts", "")
    often, said = int(restarts) if restarts.isdigit() else 0, shown.get("StatusText", "")
    return Process(unit, state, uptime, often, stale, said if uptime is not None else "")


def disk_view(cluster: Cluster, machine: MachineSeen) -> Disk | None:
    """Describe a machine's broker disk; None if it has none."""
    here = machine.disks.get(DATA)
    if here is None:
        return None
    wanted = demand(cluster)
    rate = max(wanted.per_day, here.recent)
    # If all retained days fit, retention deletes before the disk is full.
    fits = here.free + here.used >= rate * wanted.days + wanted.sized
    left = math.inf if fits else disk.days_left(here.free, rate)
    return Disk(
        here.size,
        here.free,
        rate,
        WRITTEN if here.recent > wanted.per_day else PROMISED,
        None if left == math.inf else left,
    )


def lag(cluster: Cluster, name: str, seen: Snapshot) -> Lag:
    """Return the lag of the consumer `name`."""
    group = seen.group(name)
    if group.complaint:
        return Lag(None, None, complaint=group.complaint)
    consumer, topics = cluster.consumers[name], cluster.consumers[name].topics
    if not any(seen.ends.get(topic) for topic in topics):
        return Lag(None, None, complaint="no partition leader reported an end offset")
    records = unknown = 0
    for topic in topics:
        ends, there = seen.ends.get(topic, {}), seen.topics.topics.get(topic)
        for partition, end in ends.items():
            records += max(0, end - group.offset(topic, partition))
        unknown += max(0, len(there.partitions) - len(ends)) if there else 0
    runs = {host: process(of, f"consumer-{name}.service") for host, of in seen.machines.items()}
    settled = any((one.uptime or 0) > LATE for one in runs.values())
    never = settled and not group.commits and is_late(seen, group.waiting)
    if records and isinstance(consumer, Script) and not group.commits:
        return Lag(None, None, never_committed=never)
    seconds = None if group.waiting is None else max(0.0, seen.at - group.waiting)
    said = {host: one.said for host, one in runs.items() if name in cluster.collectors}
    dead = proven.dead_letters(cluster, name, seen)
    return Lag(
        records, seconds if records else 0.0, unknown, "", dead, late(seen, name, said), never
    )


def last_roll(machines: Iterable[MachineSeen]) -> LastRoll | None:
    """Return the latest roll in the machines' journals, or None. Skip malformed entries."""
    entries: list[Mapping[str, Any]] = [
        entry
        for machine in machines
        for entry in machine.journal
        if isinstance(entry.get("at"), int | float) and entry.get("roll")
    ]
    if not entries:
        return None
    newest = max(entries, key=lambda e: e["at"])["roll"]
    mine: Sequence[Mapping[str, Any]] = sorted(
        (e for e in entries if e["roll"] == newest), key=lambda e: e["at"]
    )
    # A host that was away when the roll ended has no entry for the end.
    final = next((e for e in reversed(mine) if e.get("event") in ENDS), mine[-1])
    return LastRoll(
        str(newest),
        float(final["at"]),
        str(final.get("by", "")),
        str(final.get("event", "")),
        str(final.get("sentence", "")),
        final.get("event") in ENDS,
    )
