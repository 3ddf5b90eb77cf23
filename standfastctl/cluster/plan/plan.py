"""What a deploy would do, and a roll after it: the inventory against what was seen."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from difflib import unified_diff
from typing import Any

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import BARE, Snapshot
from standfastctl.cluster.plan import (
    consent,
    last_stand,
    left_alone,
    metadata_version,
    occupied,
    racks,
    rights,
    sinks,
    untested,
    upgrade,
)
from standfastctl.cluster.plan.deployed import LIST, Topics, removed
from standfastctl.cluster.plan.fold import Told, folded
from standfastctl.cluster.plan.mends import Mend, Sets, mends
from standfastctl.cluster.plan.refused import Refusal, refusals
from standfastctl.cluster.plan.steps import Change, Step, after, as_staged, sentence, steps
from standfastctl.cluster.renewal.membership import mismatches, revoking_nobody
from standfastctl.cluster.roll import holds
from standfastctl.cluster.roll.due import compared, not_staged
from standfastctl.cluster.roll.without import held_back
from standfastctl.cluster.settings import values as settings
from standfastctl.cluster.settings.protocol import PROTOCOL
from standfastctl.cluster.words import listed

LISTED = "the list of topics and ACLs; what changes in Kafka is listed separately"
CONTEXT = 4  # lines around a change: a setting's reason stands above it


@dataclass(frozen=True)
class FileDiff(Told):
    """How a deploy changes a file: the lines of a unified diff."""

    service: str
    file: str
    lines: tuple[str, ...]


@dataclass(frozen=True)
class RoleChange(Told):
    """An operation of one of the project's roles, by its name and its FILE:LINE."""

    role: str
    what: str
    place: str


@dataclass(frozen=True)
class Plan:
    """A whole plan. `install` lists the machines never deployed to. `topics` has the changes that a
    deploy makes at once, and `steps` those of the roll. `notes` are sentences on what is left
    alone. `unasked` says what could not be asked, and why; if it is not empty the plan is void.
    """

    install: tuple[str, ...] = ()
    files: tuple[FileDiff, ...] = ()
    mends: tuple[Mend, ...] = ()
    topics: tuple[Change, ...] = ()
    migrations: tuple[sinks.Migration, ...] = ()
    steps: tuple[Step, ...] = ()
    refused: tuple[Refusal, ...] = ()
    notes: tuple[str, ...] = ()
    unasked: Mapping[str, str] = field(default_factory=dict)
    allow: tuple[str, ...] = ()  # the names that ALLOW must have for this deploy
    roles: tuple[RoleChange, ...] = ()

    @property
    def deploys(self) -> bool:
        """Whether a deploy has anything to do."""
        return bool(self.install or self.files or self.mends or self.topics or self.roles)

    @property
    def code(self) -> int:
        """The exit code: 0 nothing to do, 2 something, 1 refused or not all could be asked."""
        if self.refused or self.unasked:
            return 1
        return 2 if self.deploys or self.steps else 0


def plan(
    cluster: Cluster, sets: Sets, every: Snapshot, topics: Topics, allowed: Collection[str] = ()
) -> Plan:
    """Make the plan. `every` shows nodes and producers. `topics` is how the cluster's topics differ
    from the inventory's.
    """
    staged = {n: any(s.staged for s in m.sets.values()) for n, m in every.machines.items()}
    bare = [n for n in sets if not staged.get(n, every.unasked.get(n) != BARE)]
    nodes = {n: m for n, m in every.machines.items() if n not in cluster.producers}
    seen = replace(every, machines=nodes)
    unset = [
        {"topic": name, "kind": "unset", "what": what, "found": of.own[what], "expected": ""}
        for name, what in removed(cluster, seen.machines)
        if (of := seen.topics.topics.get(name)) and what in of.own
    ]
    rolled = steps(cluster, sets, seen)
    stopped = {step.service for step in rolled if step.kind == "stop"}
    topics, surplus = left_alone.surplus([*topics, *unset], allowed, stopped)
    removes = {left_alone.SURPLUS + c["topic"] for c in topics if c["kind"] == "surplus"}
    risky = consent.needed(cluster, sets, seen.machines, topics)
    others = (*mismatches(cluster, every.machines), *revoking_nobody(cluster, seen.machines))
    refused = (
        *(Refusal((), one.key, "the machines'", "this one", one.what, one.do) for one in others),
        *last_stand.refusals(cluster, seen),
        *occupied.refusals(cluster, sets, every.machines),
        *refusals(cluster, sets, seen.machines, topics),
        *sinks.refusals(cluster, sets, seen.machines),
        *racks.refusals(cluster, seen.machines, topics),
        *metadata_version.refusals(cluster, sets, seen.machines, seen.registry.features),
    ) or tuple(one for one in risky if one.allow not in allowed)  # as a deploy: consent comes last
    return Plan(
        install=tuple(bare),
        files=tuple(_files(sets, every, bare)),
        mends=tuple(mends(cluster, sets, every, bare)),
        topics=(
            *(
                _topic(cluster, c)
                for c in topics
                if c["kind"] not in ("refused", "broker", "grant", "adopt")
            ),
            *_grants(topics),
        ),
        migrations=tuple(sinks.migrations(cluster, sets, seen.machines)),
        allow=tuple(dict.fromkeys((*(one.allow for one in risky), *sorted(removes)))),
        steps=(*rolled, *metadata_version.raising(cluster, seen)),
        refused=refused,
        notes=(
            *(
                f"allowed by ALLOW={r.allow}: {r.what}: {r.why}"
                for r in risky
                if r.allow in allowed
            ),
            *surplus,
            *holds.notes(seen.controls, {n: after(m, sets[n]) for n, m in seen.machines.items()}),
            *rights.still_admitted(cluster, seen.machines),
            *untested.notes(sets, seen.registry),
            *left_alone.notes(cluster, seen, stopped),
            *_upgrade(seen, rolled),
            *metadata_version.stands(cluster, seen),
            *_waiting(cluster, seen, rolled),
        ),
        # With refused addresses or ids the servers cannot answer, so their silence is no news.
        unasked=_machines(seen) if refused else _machines(seen) | _servers(cluster, seen),
    )


def _files(sets: Sets, seen: Snapshot, bare: Sequence[str]) -> list[FileDiff]:
    found = []
    for (host, service), wanted in not_staged(sets, seen).items():
        if host in bare:
            continue
        here = seen.machines[host].set_of(service)
        both = replace(here, files={**here.files, "new": as_staged(wanted)})
        old, new, unshown = compared(wanted, both, here.staged, "new")
        for name in sorted(new.keys() | unshown.keys()):
            if name in unshown:
                lines = [unshown[name]]
            elif (service, name) == ("topics", LIST):  # its tables are too alike for a line diff
                lines = [] if old.get(name) == new[name] else [LISTED]
            else:
                before, now = old.get(name, ""), new[name]
                diff = unified_diff(before.splitlines(), now.splitlines(), n=CONTEXT, lineterm="")
                lines = list(diff)[2:]  # without the two that name the files
            if lines:
                found.append(FileDiff((host,), service, name, tuple(lines)))
    return folded(found)


def _topic(cluster: Cluster, change: Mapping[str, Any]) -> Change:
    topic, what, old, new = (change[key] for key in ("topic", "what", "found", "expected"))
    if change["kind"] == "create":
        return Change(f"{topic}: create it with {new}")
    if change["kind"] == "unset":
        why = "The inventory no longer sets it."
        return Change(f"{topic}: {what}: {old} -> the brokers' default", why, setting=what, old=old)
    if change["kind"] == "repair":
        why = (
            "An application created the topic this way, and one failure could lose or stop its "
            "writes."
        )
        return Change(f"{topic}: {what}: {old} -> {new}", why, setting=what, old=old, new=new)
    if change["kind"] in ("surplus", "revoke"):
        return Change(f"{what}: remove that")
    if change["kind"] == "password":
        return Change(f"{topic}: set its password")
    if change["kind"] == "quota":
        return Change(f"{topic}: {what}: {old or 'no limit'} -> {new}", old=old, new=new)
    if change["kind"] == "partitions":
        return Change(f"{topic}: partitions: {old} -> {new}", change["why"])
    rows = settings.topic_settings(cluster, cluster.all_topics[topic])
    why = next((sentence(row.reason) for row in rows if row.name == what), "")
    shown = f"{topic}: {what}: {old or 'not set on the topic'} -> {new}"
    return Change(shown, why, setting=what, old=old, new=new)


def _grants(topics: Topics) -> list[Change]:
    """Return one row for each principal that gets ACLs."""
    rights: dict[tuple[str, str], list[str]] = {}
    for change in topics:
        if change["kind"] == "grant":
            operation, _, who = change["what"].partition(" for ")
            verb = "grants" if change["expected"] == "allowed" else "denies"
            rights.setdefault((verb, who), []).append(f"{operation} on {change['topic']}")
    return [Change(f"{verb} {who}: {listed(of)}") for (verb, who), of in rights.items()]


def _upgrade(seen: Snapshot, rolled: Sequence[Step]) -> list[str]:
    """Return a note on an upgrade of Kafka whose protocol version is not raised yet."""
    stands = upgrade.stands(seen.machines.values())
    raises = any(change.setting == PROTOCOL for step in rolled for change in step.changes)
    return (
        [f"{stands}; the next roll finalizes the upgrade" if raises else stands] if stands else []
    )


def _waiting(cluster: Cluster, seen: Snapshot, of: Sequence[Step]) -> list[str]:
    """Return notes on what waits for the machines that are down for days, there and elsewhere."""
    if not cluster.without:
        return []
    pairs = [(host, step.service) for step in of if not step.down for host in step.hosts]
    away = f"{listed(sorted(cluster.without))}: skipped (--without); its changes stay pending"
    again = "when it is back, standfastctl plan shows them"
    return [f"{away} {again}", *held_back(cluster, seen.topics, pairs)]


def _machines(seen: Snapshot) -> dict[str, str]:
    """The machines that could not be asked, and why."""
    return {name: why for name, why in seen.unasked.items() if why != BARE}


def _servers(cluster: Cluster, seen: Snapshot) -> dict[str, str]:
    """Return the failed queries to servers that were ever healthy, each with its reason."""
    found = {}
    if (why := seen.topics.complaint or seen.topics.unset) and seen.served("kafka"):
        found["topics"] = why
    if seen.registry.complaint and seen.served(cluster.quorum.service):
        found["registered brokers"] = seen.registry.complaint
    for host, there in seen.overrides.items():
        machine = seen.machines.get(host)
        if there.complaint and machine and machine.runs("kafka.service"):
            found[f"the running settings of {host}"] = there.complaint
    return found
