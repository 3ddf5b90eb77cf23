"""Whether what is written is stored as well: the consumers, and how far they are behind.

A consumer that is down on one host costs nothing while other hosts take over. The cluster is not
"full" if a consumer runs nowhere, keeps crashing, waits for its sink or is late: records are then
in the log only.
"""

from __future__ import annotations

from collections.abc import Mapping

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import GroupSeen, Snapshot
from standfastctl.cluster.status.explain import Cause, Explain, State
from standfastctl.cluster.status.overview import Lag, lag, process
from standfastctl.cluster.words import listed, places

LATE = 60.0  # seconds that a record may wait before a consumer is called late
FULL: State = "full"
DEGRADED: State = "degraded"
OFTEN, STEADY = 3, 30.0  # a crash loop: this many restarts, the last within these seconds
STUCK = ("are stuck", "stand still")  # in a collector's status line; the second is older


def consumers(cluster: Cluster, seen: Snapshot, explain: Explain) -> dict[str, list[Cause]]:
    """Return each consumer's causes, by name. A "degraded" cause keeps records unstored."""
    return {name: _consumer(cluster, seen, explain, name) for name in cluster.consumers}


def _consumer(cluster: Cluster, seen: Snapshot, explain: Explain, name: str) -> list[Cause]:
    unit, behind = f"consumer-{name}.service", lag(cluster, name, seen)
    asked = [n for n in cluster.hosts if n in seen.machines and n not in explain.away]
    down = [n for n in asked if explain.unit(n, name, unit)]
    causes = explain.together(name, down, lambda host: explain.unit(host, name, unit))
    if down and down == asked:
        return [
            Cause(f"the consumer {name} is not running on any host{_waits(behind)}", causes[0].do)
        ]
    late = behind.seconds is not None and behind.seconds > LATE
    others, state = ("", DEGRADED) if late else ("; the others take over", FULL)
    found = [Cause(f"{c.what}{others}{_waits(behind)}", c.do, state) for c in causes]
    if often := explain.restarted(asked, name, unit):
        crashes = often.times >= OFTEN and often.ago < STEADY
        found.append(Cause(often.what, often.do, DEGRADED if crashes else FULL))
    said = {host: process(seen.machines[host], unit).said for host in asked}
    ours = name in cluster.collectors  # a script's line may say anything
    kept = _kept(name, unit, said, behind) if ours else []
    if late and not (kept or down):
        kept = [_late(name, unit, seen.groups[name], behind)]
    return [*found, *kept, *_dead_letters(name, behind)]


def _kept(name: str, unit: str, said: Mapping[str, str], behind: Lag) -> list[Cause]:
    """Find records that a collector says it cannot store. `said` has its status line by host."""
    found = []
    if still := [host for host, line in said.items() if any(word in line for word in STUCK)]:
        what = (
            f"{name} on {listed(still)} is stuck on records that it can neither store nor "
            "dead-letter"
        )
        found.append(Cause(what, f"journalctl -p crit -u {unit} on {still[0]} lists them"))
    if away := [host for host, line in said.items() if line.startswith("waiting")]:
        what = f"the consumer {name} is waiting for its sink on {listed(away)}{_waits(behind)}"
        found.append(Cause(what, f"journalctl -u {unit} on {away[0]} shows why"))
    return found


def _late(name: str, unit: str, group: GroupSeen, behind: Lag) -> Cause:
    if group.held:
        what = f"an open transaction on {places(group.held)} blocks {name}{_waits(behind)}"
        do = (
            f"standfastctl audit --collector {name} shows its first offset; stop its producer, or "
            "abort it"
        )
        return Cause(what, do)
    what = f"the consumer {name} is lagging{_waits(behind)}"
    return Cause(what, f"journalctl -u {unit} on every host")


def _dead_letters(name: str, behind: Lag) -> list[Cause]:
    if not behind.dead_letters:
        return []
    records = f"{behind.dead_letters:,} record{'s' if behind.dead_letters > 1 else ''}"
    what = f"{name} has dead-lettered {records} since it started"
    return [
        Cause(
            what,
            f"standfastctl audit --collector {name}; then standfastctl refill --dead-letters",
            FULL,
        )
    ]


def _waits(behind: Lag) -> str:
    if not behind.records:
        return ""
    since = "" if behind.seconds is None else f", the oldest for {behind.seconds:.0f} s"
    return f": {behind.records:,} unread {'records' if behind.records > 1 else 'record'}{since}"
