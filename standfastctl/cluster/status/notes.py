"""Find the faults that cost a cluster no redundancy: the notes of `standfastctl status`."""

from __future__ import annotations

import re
from collections.abc import Iterable

from standfast.common.formats import span
from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.maintenance.needs import aside
from standfastctl.cluster.migration import phases
from standfastctl.cluster.model import AIDES, UNITS, Cluster, Stage
from standfastctl.cluster.observed.seen import AlarmSeen, Snapshot
from standfastctl.cluster.plan import adoption, metadata_version, rights, upgrade
from standfastctl.cluster.reassignment.throttle import forgotten
from standfastctl.cluster.recovery.under_way import narrowed
from standfastctl.cluster.secure import stages
from standfastctl.cluster.settings.protocol import PROTOCOL
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.status import offsite_notes, retention_notes
from standfastctl.cluster.status.explain import (
    Cause,
    Explain,
    Missing,
    Steps,
    open_ports,
    serves,
    unreached,
)
from standfastctl.cluster.status.overview import disk_view, last_roll
from standfastctl.cluster.words import listed

TOLD = 3600.0  # seconds for which an alarm is mentioned, even if it is over
PRUNE = "standfastctl prune"
SHOWN = 160  # characters shown of an alarm's sentence
# What a host loses while each aide does not run there.
MISSED = {
    "probe": "hung servers there are not restarted",
    "alert": "its alarms are not delivered",
    "guardian": "without it, a broker that is left alone rejects all writes",
    "metrics": "Prometheus gets no metrics from it",
}


def notes(cluster: Cluster, seen: Snapshot, explain: Explain, missing: Missing) -> list[Cause]:
    """Return every note, except those on consumers, which cluster.status.stored makes."""
    return [
        *reach(cluster, seen),
        *removed(explain),
        *left_behind(cluster, seen),
        *supervision(cluster, seen, explain),
        *offsite_notes.notes(cluster, seen, explain),
        *retention_notes.notes(cluster, seen),
        *disks(cluster, seen),
        *limits(cluster, seen),
        *put_aside(seen),
        *upgraded(seen),
        *adopted(cluster, seen),
        *metadata_pinned(cluster, seen),
        *securing(seen),
        *revoking(cluster, seen),
        *migrating(cluster, seen),
        *half_deployed(seen),
        *changes(
            seen, explain.steps, {k: s for k, s in missing.items() if k[0] not in explain.away}
        ),
        *alarms(cluster.nodes, seen),
    ]


def ranked(causes: Iterable[Cause], healthy: bool) -> tuple[Cause, ...]:
    """Order causes for display: faults, then notes, then what needs no action. Data that was put
    aside is mentioned only on a `healthy` cluster: `prune` does not delete it from any other.
    """
    shown = (cause for cause in causes if healthy or cause.do != PRUNE)
    return tuple(sorted(shown, key=lambda cause: (cause.state == "full", not cause.do)))


def reach(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """Note that the controller has SSH only, so that a host asked the servers in its place."""
    if not seen.by or not serves(seen):
        return []
    what = f"{unreached(cluster)}: they were queried from {seen.by} over SSH instead"
    remedy = f"for standfastctl roll, verify, backup and audit {open_ports(cluster)}"
    return [Cause(what, remedy, "full")]


def securing(seen: Snapshot) -> list[Cause]:
    """Note a move to TLS that has not finished."""
    moves = [move for machine in seen.machines.values() if (move := stages.noted(machine))]
    if not moves:
        return []
    stage = moves[0].stage
    what = f"the cluster is at {stages.named(stage)}: unauthenticated clients may still connect"
    option = " --back" if moves[0].back else " --close" if stage >= Stage.APPLICATIONS else ""
    return [Cause(what, f"standfastctl secure{option}", "full")]


def revoking(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """Note the brokers that still accept a revoked certificate's connections."""
    do = "standfastctl deploy, then standfastctl roll"
    return [Cause(what, do, "full") for what in rights.still_admitted(cluster, seen.machines)]


def migrating(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """Note a migration that has not ended, with what the cluster does not survive meanwhile."""
    there = set(phases.standing(seen.machines).values())
    if not there or not (cluster.migrating or any(move.under_way for move in there)):
        return []
    now = phases.latest(there)
    what = "; ".join([f"the cluster is at {phases.named(now)}", *phases.limits(cluster, now)])
    if now != cluster.migrating:
        what = (
            f"{what}; this control node has recorded another stage, and may query the wrong quorum"
        )
        return [Cause(what, "standfastctl migrate --dry", "full")]
    return [Cause(what, phases.following(now), "full")]


def removed(explain: Explain) -> list[Cause]:
    """Note the hosts that the inventory names, though they were removed or not yet added."""
    do = (
        "remove it from the inventory, then standfastctl deploy and standfastctl roll; or "
        "standfastctl add {}"
    )
    what = "{} is not part of the cluster: it was removed, or has not been added yet"
    return [Cause(what.format(name), do.format(name), "full") for name in explain.removed]


def left_behind(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """Note KRaft's registrations of stopped brokers that the inventory does not name."""
    known = {host.broker_id for host in cluster.hosts.values()}
    tool = 'kafka-cluster.sh unregister --bootstrap-server "$KAFKA" -c "$KAFKA_CLIENT"'
    what = "broker {} is gone but still registered: Kafka may assign it replicas of new topics"
    return [
        Cause(what.format(number), f"on a host, as root: {tool} --id {number}", "full")
        for number in sorted(seen.registry.fenced - known)
    ]


def supervision(cluster: Cluster, seen: Snapshot, explain: Explain) -> list[Cause]:
    """Note aides that do not run, and services that restart repeatedly."""
    here = [n for n in cluster.nodes if n in seen.machines and n not in explain.away]
    found = [
        Cause(f"{c.what}: {MISSED[aide]}", c.do, "full")
        for aide in AIDES
        for c in explain.together(
            aide,
            [name for name in here if aide in cluster.units(name)],
            lambda n, a=aide: explain.unit(n, a, UNITS[a]),  # type: ignore[misc]
        )
    ]
    for service in cluster.services:
        if service in cluster.consumers:
            continue  # cluster.status.stored reports on consumers
        names = [name for name in here if service in cluster.units(name)]
        if often := explain.restarted(names, service, UNITS[service]):
            found.append(Cause(often.what, often.do, "full"))
    return found


def disks(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """Note disks that will fill up. cluster.status.causes reports those that are full soon."""
    full = {}
    for name in cluster.hosts:
        machine = seen.machines.get(name)
        here = disk_view(cluster, machine) if machine else None
        if here and here.days_left is not None and not here.soon:
            full[name] = here.days_left, here
    if not full:
        return []
    when = listed(f"{left:.1f} days on {name}" for name, (left, _) in full.items())
    most = max((here for _, here in full.values()), key=lambda here: here.bytes_per_day)
    what = f"disk full in {when}, at {show_size(most.bytes_per_day)} a day ({most.rate})"
    do = (
        "lower the volume or the retention (topics' retention.ms, promise), or use larger disks: "
        f"df {DATA}"
    )
    return [Cause(what, do, "full")]


def limits(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """Note replication throttles that no running reassignment needs any more."""
    if not (topics := forgotten(seen.topics)):
        return []
    what = f"a replication throttle is still set on {listed(topics)}"
    return [
        Cause(
            what, f"standfastctl add {next(iter(cluster.hosts))}: it removes the throttle", "full"
        )
    ]


def put_aside(seen: Snapshot) -> list[Cause]:
    """Note data that was put aside on the machines: damaged data, and copies no longer needed."""
    there = {name: found for name, m in seen.machines.items() if (found := aside(m))}
    if not there:
        return []
    of = listed(
        f"{show_size(size)} in {path} on {name}"
        for name, paths in there.items()
        for path, size in paths.items()
    )
    return [Cause(f"data put aside: {of}", PRUNE, "full")]


def upgraded(seen: Snapshot) -> list[Cause]:
    """Note an upgrade of Kafka that has not finished."""
    if adoption.is_open(seen.machines) or not (what := upgrade.stands(seen.machines.values())):
        return []
    do = (
        f"once the upgrade has proved healthy, remove {PROTOCOL} from the inventory; standfastctl "
        "deploy, standfastctl roll"
    )
    return [Cause(what, do, "full")]


def adopted(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """Note the next step of a cluster that was adopted lately."""
    return [Cause(*step, "full")] if (step := adoption.road(cluster, seen.machines)) else []


def metadata_pinned(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """Likewise with KRaft, if the inventory names a metadata version."""
    found = metadata_version.stands(cluster, seen) if cluster.controller.metadata_version else []
    do = (
        f"once the upgrade has proved healthy, set the new {metadata_version.KEY}: standfastctl "
        "deploy, then roll"
    )
    return [Cause(what, do, "full") for what in found]


def half_deployed(seen: Snapshot) -> list[Cause]:
    """Note the hosts whose deploy ended before the topics: it was interrupted, or it replaced the
    host during a last stand, which must end first.
    """
    lists = {name: machine.set_of("topics") for name, machine in seen.machines.items()}
    names = [name for name, here in lists.items() if here.staged and here.staged != here.current]
    if not names or narrowed(seen.machines.values()):
        return []
    what = f"the deploy on {listed(names)} did not finish: the topic list is not installed"
    return [Cause(what, "standfastctl deploy", "full")]


def changes(seen: Snapshot, steps: Steps, missing: Missing) -> list[Cause]:
    """Note sets that are not staged, staged but not live, or live but not yet seen healthy."""
    found = []
    if missing:  # first: a roll would refuse
        what = f"inventory changes are not deployed yet: {by_service(missing)}"
        found.append(Cause(what, "standfastctl plan; then standfastctl deploy", "full"))
    stale = {key: step for key, step in steps.items() if step.kind != "confirm"}
    if stale:
        why = next((step.why[0] for step in stale.values() if step.why), "")
        what = f"staged but not live: {by_service(stale)}{f' ({why})' if why else ''}"
        roll = last_roll(seen.machines.values())
        if roll and not roll.over:
            what += f"; a roll is in progress, or was interrupted ({roll.by})"
        found.append(Cause(what, "standfastctl roll", "full"))
    elif steps:
        what = f"live, but not yet health-checked by a roll: {by_service(steps)}"
        found.append(Cause(what, "standfastctl roll", "full"))
    return found


def alarms(names: Iterable[str], seen: Snapshot) -> list[Cause]:
    """Note the alarms of the last hour, one per cause, the newest first. If an alarm is over on
    some machines only, the note names the machines on which it still holds. If it is over on
    all, the note says only that, and has no advice.
    """
    causes: dict[str, list[tuple[AlarmSeen, str]]] = {}
    for name in names:
        machine = seen.machines.get(name)
        for alarm in machine.alarms if machine else ():
            if seen.at - alarm.at < TOLD:
                causes.setdefault(alarm.cause, []).append((alarm, name))
    found = []
    for cause, there in causes.items():
        there = [of for of in there if not of[0].over] or there
        last, host = max(there, key=lambda of: of[0].at)
        ago = f"{span(seen.at - last.at)} ago"
        what = f"alarm {cause} on {listed(name for _, name in there)}"
        if last.over:
            found.append((last.at, Cause(f"{what} was resolved {ago}", "", "full")))
            continue
        text = last.sentence if len(last.sentence) <= SHOWN else f"{last.sentence[: SHOWN - 1]}…"
        of = f"-u {last.unit}" if last.unit else "-t standfast"
        where = f"journalctl -p crit {of} on {host}"
        if consumer := re.fullmatch(r"consumer-(.+)\.service", last.unit):
            where = f"standfastctl logs {consumer[1]}"
        found.append((last.at, Cause(f"{what}, {ago}: {text}", where, "full")))
    return [cause for _, cause in sorted(found, key=lambda of: -of[0])]


def by_service(keys: Iterable[tuple[str, str]]) -> str:
    """Format (host, service) pairs: "kafka on kafka1 and kafka2, probe on kafka1"."""
    hosts: dict[str, list[str]] = {}
    for host, service in keys:
        hosts.setdefault(service, []).append(host)
    return ", ".join(f"{service} on {listed(names)}" for service, names in hosts.items())
