"""Whether what is written is stored as well: the consumers, and how far they are behind.

A consumer that is down on one host costs nothing while other hosts take over. The cluster is not
"full" if a consumer runs nowhere, keeps crashing, waits for its sink, is late, or its sink is known
to lack records: they are then in the log only.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from math import ceil

from standfast.common.formats import few
from standfastctl.cluster.model import Cluster, Handler
from standfastctl.cluster.observed.seen import GroupSeen, Position, Snapshot
from standfastctl.cluster.status import files, holds, proven, untried
from standfastctl.cluster.status.explain import Cause, Explain, State
from standfastctl.cluster.status.late import LATE, STUCK
from standfastctl.cluster.status.overview import Lag, lag, process
from standfastctl.cluster.words import listed, places

FULL: State = "full"
DEGRADED: State = "degraded"
OFTEN, STEADY = 3, 30.0  # a crash loop: this many restarts, the last within these seconds


def consumers(cluster: Cluster, seen: Snapshot, explain: Explain) -> dict[str, list[Cause]]:
    """Return each consumer's causes, by name. A "degraded" cause keeps records unstored."""
    return {
        name: [*_consumer(cluster, seen, explain, name), *holds.rolled_back(cluster, seen, name)]
        for name in cluster.consumers
    }


def suspects(cluster: Cluster, seen: Snapshot) -> list[tuple[str, Position]]:
    """Return the late partitions that may be stuck, which only watching them can tell. A process
    that has just started is left out unless it keeps crashing, as is a collector that reports its
    own trouble.
    """
    found: list[tuple[str, Position]] = []
    for name in (name for name in cluster.consumers if name not in seen.paused):
        for at in (at for at in lag(cluster, name, seen).late if not at.stuck):
            if machine := seen.machines.get(at.host):
                runs = process(machine, f"consumer-{name}.service")
                waits = name in cluster.collectors and runs.said.startswith("waiting")
                if ((runs.uptime or 0) > LATE or runs.restarts >= OFTEN) and not waits:
                    found.append((name, at))
    return found


def _consumer(cluster: Cluster, seen: Snapshot, explain: Explain, name: str) -> list[Cause]:
    unit, behind = f"consumer-{name}.service", lag(cluster, name, seen)
    stored = [*_missing(cluster, name, seen), *_dead_letters(cluster, name, behind)]
    if name in seen.paused:
        return [*holds.paused(seen, name, _waits(behind)), *stored]
    asked = [n for n in cluster.hosts if n in seen.machines and n not in explain.away]
    down = [n for n in asked if explain.unit(n, name, unit)]
    causes = explain.together(name, down, lambda host: explain.unit(host, name, unit))
    if down and _moving(seen, name):
        resume = f"standfastctl move-consumer {name}, to resume its unfinished move"
        causes = [Cause(f"{name} on {listed(down)} was stopped for a move", resume)]
    if down and down == asked:
        return [
            Cause(f"the consumer {name} is not running on any host{_waits(behind)}", causes[0].do)
        ]
    late = behind.seconds is not None and behind.seconds > LATE
    others, state = ("", DEGRADED) if late else ("; the others take over", FULL)
    if name in cluster.on_each_host:
        others, state = "; its SQLite file falls behind", DEGRADED
    found = [Cause(f"{c.what}{others}{_waits(behind)}", c.do, state) for c in causes]
    if often := explain.restarted(asked, name, unit):
        crashes = often.times >= OFTEN and often.ago < STEADY
        found.append(Cause(often.what, _logs(name), DEGRADED if crashes else FULL))
    # A script's line may say anything.
    lines = asked if name in cluster.collectors else []
    said = {host: process(seen.machines[host], unit).said for host in lines}
    kept = _kept(cluster, seen, name, said, behind)
    if late and not kept and (behind.late or not down):
        kept = [_late(name, seen.groups[name], behind)]
    kept += _incomplete(name, said, [host for host in asked if host not in down])
    if behind.never_committed and name not in cluster.collectors:
        kept.append(_never_committed(name, seen.groups[name]))
    return [*found, *kept, *stored]


def _moving(seen: Snapshot, name: str) -> bool:
    """Whether the machines' journals show a move of this consumer that has not ended."""
    entries = [e for of in seen.machines.values() for e in of.journal if e.get("consumer") == name]
    return bool(entries) and max(entries, key=lambda e: e["at"])["event"] == "begin"


def _logs(name: str) -> str:
    return f"standfastctl logs {name}"


def _kept(
    cluster: Cluster, seen: Snapshot, name: str, said: Mapping[str, str], behind: Lag
) -> list[Cause]:
    """Find stuck partitions, and a sink that is away. `said` has a collector's line by host."""
    found = []
    if stuck := [at for at in behind.late if at.stuck]:
        # A traceback is logged at the first failure, which may be older than `logs` looks back.
        hours = ceil((behind.seconds or 0) / 3600)
        do = _logs(name) + (f" --since={hours}h" if hours > 1 else "")
        record = f"{stuck[0].topic}/{stuck[0].partition}:{stuck[0].offset}"
        version, fix = _version(cluster, seen, name, stuck[0].host)
        do += f"; {fix}, or else: standfastctl move-consumer {name} --skip={record}"
        what = f"{name} is stuck at {few(stuck, 3, '; ')}{version}{_waits(behind)}"
        found.append(Cause(what, do))
    named = {at.host for at in stuck}
    if still := [host for host, line in said.items() if STUCK.search(line) and host not in named]:
        version, fix = _version(cluster, seen, name, still[0])
        do = _logs(name) + f"; {fix}" * bool(version)
        found.append(Cause(f"{name} on {listed(still)} is stuck on a record{version}", do))
    if away := [host for host, line in said.items() if line.startswith("waiting")]:
        what = f"the consumer {name} is waiting for its sink on {listed(away)}{_waits(behind)}"
        found.append(Cause(what, _logs(name)))
    return found


def _version(cluster: Cluster, seen: Snapshot, name: str, host: str) -> tuple[str, str]:
    """Return a clause if a stuck handler's version has handled nothing, or ""; and the remedy."""
    peers = untried.same_version(cluster, seen, name, host)
    handler = isinstance(cluster.consumers[name], Handler)
    if not (handler and peers) or any(untried.has_handled(peer, name) for peer in peers):
        return "", "fix the cause"
    back = f"standfastctl consumer rollback {name}, or deploy and roll a corrected version"
    whole = cluster.hosts.keys() <= seen.machines.keys()
    if whole and all(untried.is_first_process(peer, name, seen.at) for peer in peers):
        return ", on a version that has never handled a record", back
    since = ", on a version that has handled no record since its processes started"
    return since, f"fix the cause; if the version is new, {back}"


def _incomplete(name: str, said: Mapping[str, str], running: Collection[str]) -> list[Cause]:
    """Find SQLite files that may lack rows of a `running` host. The others have their own cause."""
    found = []
    for host in running:
        if peers := [peer for peer in files.awaited(said.get(host, "")) if peer in running]:
            what = f"the SQLite file of {name} on {host} may lack rows that {listed(peers)} stored"
            do = f"wait: they are being copied. If this lasts: {_logs(name)}"
            found.append(Cause(what, do))
    return found


def _late(name: str, group: GroupSeen, behind: Lag) -> Cause:
    if group.held:
        what = f"an open transaction on {places(group.held)} blocks {name}{_waits(behind)}"
        first = (Position(t, n, at) for t, of in group.held.items() for n, at in of.items())
        return Cause(what, f"stop its producer, or abort it; it begins at {few(first, 3, '; ')}")
    where = f" at {few(behind.late, 3, '; ')}" if behind.late else ""
    return Cause(f"the consumer {name} is lagging{where}{_waits(behind)}", _logs(name))


def _never_committed(name: str, group: GroupSeen) -> Cause:
    """Return a note, not a fault: a script may keep its offsets outside Kafka."""
    what = f"{name} has never committed an offset, although its topics have records"
    if group.members == 0:
        do = "use STANDFAST_NAME as its group.id, and commit its offsets there"
        return Cause(f"{what}: no process has joined the group {name}", do, FULL)
    why = (
        "STANDFAST_CONSUMER sets enable.auto.offset.store=false, so commit() commits nothing "
        "without store_offsets()"
    )
    do = f"call store_offsets(message) after each record; if it does already: {_logs(name)}"
    return Cause(f"{what}. The likely reason: {why}", do, FULL)


def _missing(cluster: Cluster, name: str, seen: Snapshot) -> list[Cause]:
    if not (lacking := proven.missing(cluster, name, seen) if name in cluster.with_sinks else {}):
        return []
    where = f" on {listed(list(lacking))}" if cluster.in_parts(name) else ""
    numbers: dict[str, list[int]] = {}
    for topic, number in sorted({place for of in lacking.values() for place in of}):
        numbers.setdefault(topic, []).append(number)
    count = max(sum(of.values()) for of in lacking.values())
    records = f"{count:,} record{'s' if count > 1 else ''}"
    what = f"the sink of {name}{where} lacks at least {records} of {places(numbers)}"
    do = f"standfastctl audit --collector {name}"
    if not isinstance(cluster.consumers[name], Handler):
        do = f"wait for the hosts' refill; if this stays: {do}"
    return [Cause(what, do)]


def _dead_letters(cluster: Cluster, name: str, behind: Lag) -> list[Cause]:
    if not (count := behind.dead_letters):
        return []
    what = f"{count:,} dead letter{'s' if count > 1 else ''} of {name} wait{'s' * (count == 1)}"
    refill = f"standfastctl refill --dead-letters --collector {name}"
    look = f"standfastctl audit --collector {name}"
    if name not in cluster.with_sinks:  # it has no audit
        look = f"standfastctl records {cluster.collectors[name].dead_letter}"
    return [Cause(what, f"{look}; then {refill}, or with --dismiss give them up", FULL)]


def _waits(behind: Lag) -> str:
    if not behind.records:
        return ""
    since = "" if behind.seconds is None else f", the oldest for {behind.seconds:.0f} s"
    return f": {behind.records:,} unread {'records' if behind.records > 1 else 'record'}{since}"
