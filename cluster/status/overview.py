"""A cluster at a glance: what was seen of each host, group and roll, as `fab status` shows it.

Pure. What could not be seen is None, never a number.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from cluster.files.layout import DATA
from cluster.health.machines import nearly_full
from cluster.model import Cluster, Host, Node, Script
from cluster.observed.seen import MachineSeen, Snapshot
from cluster.roll.due import Due
from cluster.settings import disk
from cluster.settings.values import demand

PROMISED, WRITTEN = "promised", "written in the last day"
ENDS = ("end", "stopped")
DEAD_LETTERS = re.compile(r"(\d+) dead letters")  # in a collector's own line


@dataclass(frozen=True)
class Process:
    """A service's process. `state` is systemd's (active, inactive, failed …), "" where it is not
    installed; `uptime` in seconds, None where it does not run; `restarts` those by systemd since
    it was last started by hand; `stale`: it does not run on what is staged; `said`: its own line.
    """

    unit: str
    state: str
    uptime: float | None
    restarts: int
    stale: bool
    said: str = ""


@dataclass(frozen=True)
class Disk:
    """A broker's disk, in bytes. `days_left` until it is full at `bytes_per_day`, which is the
    greater of what is promised and what was written (`rate` says which); None where it never is:
    retention deletes before.
    """

    size: int
    free: int
    bytes_per_day: float
    rate: str
    days_left: float | None

    @property
    def soon(self) -> bool:
        """Whether it is full within a day, or nearly is."""
        within = self.days_left is not None and self.days_left < 1
        return within or nearly_full(self.free, self.size)


@dataclass(frozen=True)
class HostView:
    """A machine's column in `fab status`. The fields after `broker` are set for hosts alone."""

    address: str
    unasked: str  # why it could not be looked at over SSH; "" where it was
    zookeeper: str | None  # "leader", "follower", "" (serves nobody); None: no answer, or no voter
    voter: bool = True
    broker: bool = False
    registered: bool | None = None
    controller: bool | None = None
    leads: int | None = None  # partitions
    in_sync: int | None = None  # replicas, of those that are `hosted`
    hosted: int | None = None
    disk: Disk | None = None
    processes: Mapping[str, Process] = field(default_factory=dict)


@dataclass(frozen=True)
class Lag:
    """How far a consumer group is behind.

    `records` is None where that is unknown: `complaint` says why, or else the group is a script
    that keeps its positions elsewhere.
    """

    records: int | None
    seconds: float | None  # since the oldest of these records was stored
    partitions: int = 0  # how many are left out of `records`, since their end is unknown
    complaint: str = ""
    dead_letters: int = 0  # put aside by its running processes since their start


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
    """All of it; hosts and groups by name."""

    hosts: Mapping[str, HostView]
    groups: Mapping[str, Lag]
    last_roll: LastRoll | None


def overview(
    cluster: Cluster, seen: Snapshot, steps: Mapping[tuple[str, str], Due] | None = None
) -> Overview:
    """What was seen; `steps` is what a roll has to do."""
    stale = {key for key, step in (steps or {}).items() if step.kind != "confirm"}
    return Overview(
        {name: _host(cluster, node, seen, stale) for name, node in cluster.nodes.items()},
        {name: lag(cluster, name, seen) for name in cluster.consumers},
        last_roll(seen.machines.values()),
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
    unasked = seen.silence(name)
    if not isinstance(node, Host):
        return HostView(node.address, unasked, state, processes=processes)
    number, known = node.broker_id, not seen.registry.complaint
    partitions = [p for t in seen.topics.topics.values() for p in t.partitions]
    hosted, asked = [p for p in partitions if number in p.replicas], not seen.topics.complaint
    return HostView(
        node.address,
        unasked,
        state,
        voter=name in cluster.voters,
        broker=True,
        registered=number in seen.registry.brokers if known else None,
        controller=number == seen.registry.controller if known else None,
        leads=sum(p.leader == number for p in partitions) if asked else None,
        in_sync=sum(number not in p.behind for p in hosted) if asked else None,
        hosted=len(hosted) if asked else None,
        disk=disk_view(cluster, machine) if machine else None,
        processes=processes,
    )


def process(machine: MachineSeen, unit: str, stale: bool = False) -> Process:
    """A unit's process."""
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
    """The broker's disk of a machine; None where there is none."""
    here = machine.disks.get(DATA)
    if here is None:
        return None
    wanted = demand(cluster)
    rate = max(wanted.per_day, here.recent)
    # Retention deletes before it is full, where all the days that are kept have room.
    fits = here.free + here.used >= rate * wanted.days
    left = math.inf if fits else disk.days_left(here.free, rate)
    return Disk(
        here.size,
        here.free,
        rate,
        WRITTEN if here.recent > wanted.per_day else PROMISED,
        None if left == math.inf else left,
    )


def lag(cluster: Cluster, name: str, seen: Snapshot) -> Lag:
    """How far the consumer `name` is behind."""
    group = seen.group(name)
    if group.complaint:
        return Lag(None, None, complaint=group.complaint)
    consumer, topics = cluster.consumers[name], cluster.consumers[name].topics
    if not any(seen.ends.get(topic) for topic in topics):
        return Lag(None, None, complaint="how long its topics are is unknown")
    records = unknown = 0
    for topic in topics:
        ends, there = seen.ends.get(topic, {}), seen.topics.topics.get(topic)
        for partition, end in ends.items():
            # A position that was never committed is the log's start, as auto.offset.reset says.
            records += max(0, end - group.committed.get(topic, {}).get(partition, 0))
        unknown += max(0, len(there.partitions) - len(ends)) if there else 0
    if records and isinstance(consumer, Script) and not any(group.committed.values()):
        return Lag(None, None)
    seconds = None if group.waiting is None else max(0.0, seen.at - group.waiting)
    unit = f"consumer-{name}.service"
    ours = name in cluster.collectors
    said = [process(machine, unit).said for machine in seen.machines.values()] if ours else []
    dead = sum(int(found[1]) for line in said if (found := DEAD_LETTERS.search(line)))
    return Lag(records, 0.0 if not records else seconds, unknown, dead_letters=dead)


def last_roll(machines: Iterable[MachineSeen]) -> LastRoll | None:
    """The latest roll of all journals; what makes no sense is passed over."""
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
    # A host that was away when it ended does not know that.
    final = next((e for e in reversed(mine) if e.get("event") in ENDS), mine[-1])
    return LastRoll(
        str(newest),
        float(final["at"]),
        str(final.get("by", "")),
        str(final.get("event", "")),
        str(final.get("sentence", "")),
        final.get("event") in ENDS,
    )
