"""Work out the steps of a roll, and their order, from a snapshot of the hosts."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Literal

from standfast.common.formats import properties
from standfastctl.cluster.files import difference
from standfastctl.cluster.files.changes import changes, digest_changes
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.health.servers import leading
from standfastctl.cluster.inventory.program_files import VERSION
from standfastctl.cluster.migration import mute
from standfastctl.cluster.model import Cluster, Witness
from standfastctl.cluster.observed.seen import MachineSeen, SetSeen, Snapshot, texts
from standfastctl.cluster.roll import holds, removed

Kind = Literal["restart", "apply", "confirm", "stop", "reboot", "install"]
MACHINE, PACKAGES = "machine", "packages"  # the `service` of a step for a whole machine
WHOLE = (MACHINE, PACKAGES)


@dataclass(frozen=True)
class Due:
    """A step that makes one service's set live on one host.

    `kind` is "restart", "apply" (the running process takes the change) or "confirm" (the process
    runs with the set, but has not been seen healthy with it). "stop" ends a consumer that the
    inventory no longer has. "reboot" and "install" are for whole machines (cluster.maintenance).
    """

    host: str
    service: str
    unit: str
    kind: Kind
    fingerprint: str  # the set to make live
    good: str | None  # the set to put back
    why: tuple[str, ...] = ()  # sentences
    # Dynamic broker settings to change. None deletes a setting, which would outlive a restart.
    settings: Mapping[str, str | None] = field(default_factory=dict)
    down: bool = False  # its process does not run
    runs: str | None = None  # the set that it has now

    @property
    def name(self) -> str:
        """The step's name on screens and in journals: "kafka on kafka1"."""
        return self.host if self.service == MACHINE else f"{self.service} on {self.host}"


def due(
    cluster: Cluster, sets: Mapping[str, Sequence[FileSet]], seen: Snapshot
) -> dict[tuple[str, str], Due]:
    """Return every step that is due, by host and service. Only a staged set can be due.

    A machine that could not be asked is left out: `seen.unasked` names it.
    """
    found = {
        (host, wanted.service): step
        for host, mine in sets.items()
        if (machine := seen.machines.get(host)) is not None
        for wanted in mine
        if wanted.unit and (step := _due(host, wanted, machine, seen))
    }
    for host, machine in seen.machines.items():
        # The probe's files list the consumers. So they tell whether the removal was deployed.
        probes = (one for one in sets.get(host, ()) if one.service == "probe")
        if any(is_staged(one, machine.set_of("probe")) for one in probes):
            for name, unit in removed.units(cluster, host, machine).items():
                found[host, name] = Due(host, name, unit, "stop", "", None, (removed.WHY,))
    for host in mute.hosts(cluster, seen):
        if step := found.get((host, "kafka")):
            found[host, "kafka"] = replace(step, why=(mute.WHY, *step.why))
    return found


def not_staged(
    sets: Mapping[str, Sequence[FileSet]], seen: Snapshot
) -> dict[tuple[str, str], FileSet]:
    """Return the rendered sets that a deploy would stage: those not staged, or not intact."""
    return {
        (host, wanted.service): wanted
        for host, mine in sets.items()
        if (machine := seen.machines.get(host)) is not None
        for wanted in mine
        if not (wanted.unread or is_staged(wanted, machine.set_of(wanted.service)))
    }


def is_staged(wanted: FileSet, here: SetSeen) -> bool:
    """Whether a rendered set is the staged one, and all its files on the host are intact."""
    there = {name: file.digest for name, file in here.files.get(here.staged or "", {}).items()}
    return here.staged == wanted.fingerprint and there == wanted.digests


def _due(host: str, wanted: FileSet, machine: MachineSeen, seen: Snapshot) -> Due | None:
    here = machine.set_of(wanted.service)
    unit = wanted.unit or ""
    # A deploy, not a roll, brings up a service that was never healthy.
    if here.staged is None or here.good is None:
        return None
    if holds.version(here, here.staged) in seen.control(wanted.service).rejected:
        return None
    down = machine.is_down(unit)
    runs = (None if down else here.running) or here.current
    old, new = texts(here, runs), texts(here, here.staged)
    began_with = old if down else texts(here, here.started)
    known = [texts(here, fingerprint) for fingerprint in here.files]
    there = seen.overridden(host)
    settings: dict[str, str | None] = {}
    if wanted.service == "kafka" and not down and (runs != here.staged or not there.complaint):
        settings = difference.corrections(began_with, new, there.settings, *known)
    kind: Kind = "apply"
    why: Sequence[str]
    if runs != here.staged:
        apart = difference.difference(began_with, new)
        mode = difference.mode(properties(new.get(difference.SERVER, "")))
        if down or apart.restart or not difference.reachable(settings, there.settings, mode):
            kind = "restart"
            settings = difference.corrections(new, new, there.settings, *known)
        why = ["it runs with a configuration that is no longer on the host"]
        if runs in here.files:
            before, now, unshown = compared(wanted, here, runs, here.staged)
            why = [*changes(before, now), *(f"{name}: {how}" for name, how in unshown.items())]
            why = why or ["comments only"]
    elif here.current != here.staged:
        why = ["it runs with the staged configuration, but its next start would use another"]
    elif settings:
        why = [_correction(name, value, there.settings) for name, value in settings.items()]
    elif here.good != here.staged and down:
        kind, why = (
            "restart",
            ["it is not running, and has not passed a health check with the staged configuration"],
        )
    elif here.good != here.staged:
        kind, why = (
            "confirm",
            ["it runs with the staged configuration, but has not passed a health check since"],
        )
    else:
        return None
    return Due(
        host, wanted.service, unit, kind, here.staged, here.good, tuple(why), settings, down, runs
    )


def _correction(name: str, value: str | None, there: Mapping[str, str]) -> str:
    if value is None:
        return (
            f"{name}: {there[name]} was set on the running broker; the value in its file applies "
            "again"
        )
    return f"{name}: {there.get(name, 'nothing')} -> {value} on the running broker"


def compared(
    wanted: FileSet, here: SetSeen, old: str | None, new: str | None
) -> tuple[dict[str, str], dict[str, str], dict[str, str]]:
    """Return two sets' texts that may be shown, and what changed in their other files. That of a
    file that is gone is not shown: it may have held a password, which is a secret now.
    """
    before, now = (  # VERSION only follows from the others
        {name: file for name, file in here.files.get(one or "", {}).items() if name != VERSION}
        for one in (old, new)
    )
    readable = [{n: f.text for n, f in of.items() if f.text is not None} for of in (before, now)]
    shown = readable[1].keys() - (before.keys() - readable[0].keys()) - wanted.secrets
    first, second = ({n: text for n, text in of.items() if n in shown} for of in readable)
    rest = [{n: f.digest for n, f in of.items() if n not in shown} for of in (before, now)]
    return first, second, digest_changes(rest[0], rest[1], wanted.secrets)


# --- the order ---


def position(cluster: Cluster, service: str) -> int:
    """A service's place in a roll. A removed consumer comes last: no probe watches it by then."""
    return [*cluster.services, service].index(service)


def following(cluster: Cluster, left: Iterable[Due], seen: Snapshot) -> Due | None:
    """Return the next of the steps `left`, or None if there are none.

    Services that are down go first, then mute brokers: the roll may cure them. Then come the
    voters: witnesses, followers and leader; the brokers, the controller last; the aides; and the
    consumers. Leader and controller are read from `seen` each time: they change during a roll.
    """
    machines, ill = list(cluster.machines), mute.hosts(cluster, seen)
    controller, voters = seen.registry.controller, cluster.quorums

    def rank(step: Due) -> tuple[object, ...]:
        host = cluster.machines[step.host]
        if step.service in voters:
            last = step.host in leading(seen.voters_of(cluster, step.service))
        else:
            number = getattr(host, "broker_id", None)
            last = step.service == "kafka" and number == controller
        return (
            not step.down,
            not (step.service == "kafka" and step.host in ill),
            position(cluster, step.service),
            last,
            step.service in voters and not isinstance(host, Witness),
            machines.index(step.host),
        )

    return min(left, key=rank, default=None)
