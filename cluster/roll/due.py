"""What a roll has to do, from what was seen on the hosts; and in which order."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal

from cluster.files import difference
from cluster.files.changes import SECRET, changes
from cluster.files.render import FileSet
from cluster.health.servers import leading
from cluster.model import Cluster, Witness
from cluster.observed.seen import MachineSeen, SetSeen, Snapshot, texts

Kind = Literal["restart", "apply", "confirm", "reboot", "install"]
MACHINE, PACKAGES = "machine", "packages"  # what a step is about that is about no service
WHOLE = (MACHINE, PACKAGES)


@dataclass(frozen=True)
class Due:
    """One service's set to be made live on one host.

    `kind` is "restart"; "apply" where the process takes the change while it runs; "confirm" where
    it runs with the set, and was not seen healthy since. "reboot" and "install" are steps of whole
    machines (cluster.maintenance).
    """

    host: str
    service: str
    unit: str
    kind: Kind
    fingerprint: str  # the set to make live
    good: str | None  # the set to put back
    why: tuple[str, ...] = ()  # sentences
    # A broker's dynamic settings to change. None takes one away, since it would outlive a restart.
    settings: Mapping[str, str | None] = field(default_factory=dict)
    down: bool = False  # its process does not run
    runs: str | None = None  # the set that it has now

    @property
    def name(self) -> str:
        """As it is called on screens and in journals: "kafka on kafka1"."""
        return self.host if self.service == MACHINE else f"{self.service} on {self.host}"


def due(
    cluster: Cluster, sets: Mapping[str, Sequence[FileSet]], seen: Snapshot
) -> dict[tuple[str, str], Due]:
    """Every step that is due, by host and service. Only what is staged on a host can be due.

    A machine that could not be asked is left out: `seen.unasked` names it.
    """
    return {
        (host, wanted.service): step
        for host, mine in sets.items()
        if (machine := seen.machines.get(host)) is not None
        for wanted in mine
        if wanted.unit and (step := _due(host, wanted, machine, seen))
    }


def not_staged(
    sets: Mapping[str, Sequence[FileSet]], seen: Snapshot
) -> dict[tuple[str, str], FileSet]:
    """The rendered sets that a deploy would stage: they do not lie there, or not whole."""
    return {
        (host, wanted.service): wanted
        for host, mine in sets.items()
        if (machine := seen.machines.get(host)) is not None
        for wanted in mine
        if not is_staged(wanted, machine.set_of(wanted.service))
    }


def is_staged(wanted: FileSet, here: SetSeen) -> bool:
    """Whether a rendered set is the staged one, and lies there whole."""
    there = {name: file.digest for name, file in here.files.get(here.staged or "", {}).items()}
    return here.staged == wanted.fingerprint and there == wanted.digests


def _due(host: str, wanted: FileSet, machine: MachineSeen, seen: Snapshot) -> Due | None:
    here = machine.set_of(wanted.service)
    unit = wanted.unit or ""
    # What was never started is brought up by a deploy.
    if here.staged is None or here.good is None:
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
        if down or apart.restart or not difference.reachable(settings, there.settings):
            kind = "restart"
            settings = difference.corrections(new, new, there.settings, *known)
        why = ["it runs on a set that is not on the host any more"]
        if runs in here.files:
            why = changes(_shown(wanted, old), _shown(wanted, new)) or _hidden(wanted)
    elif here.current != here.staged:
        why = ["it runs with what is staged; at its next start it would not"]
    elif settings:
        why = [_correction(name, value, there.settings) for name, value in settings.items()]
    elif here.good != here.staged and down:
        kind, why = "restart", ["it does not run, and was not seen healthy with what is staged"]
    elif here.good != here.staged:
        kind, why = "confirm", ["it runs with it, and was not seen healthy since"]
    else:
        return None
    return Due(
        host, wanted.service, unit, kind, here.staged, here.good, tuple(why), settings, down, runs
    )


def _correction(name: str, value: str | None, there: Mapping[str, str]) -> str:
    if value is None:
        return f"{name}: {there[name]} was set on the running broker; its file decides again"
    return f"{name}: {there.get(name, 'nothing')} -> {value} on the running broker"


def _shown(wanted: FileSet, texts: Mapping[str, str]) -> dict[str, str]:
    return {name: text for name, text in texts.items() if name not in wanted.secrets}


def _hidden(wanted: FileSet) -> list[str]:
    secrets = ", ".join(sorted(wanted.secrets))
    return [f"{secrets}: {SECRET}"] if secrets else ["comments only"]


# --- the order ---


def following(cluster: Cluster, left: Iterable[Due], seen: Snapshot) -> Due | None:
    """Which of those that are left is done next.

    What is down goes first: the roll may be its cure. Then ZooKeeper's witnesses and followers, and
    its leader last; the brokers, the controller last; the probes; the consumers, a whole consumer
    after the other. Who leads is looked at anew each time: it changes in the course of a roll.
    """
    machines = list(cluster.machines)
    controller = seen.registry.controller

    def rank(step: Due) -> tuple[object, ...]:
        host = cluster.machines[step.host]
        if step.service == "zookeeper":
            last = step.host in leading(seen.voters)
        else:
            number = getattr(host, "broker_id", None)
            last = step.service == "kafka" and number == controller
        return (
            not step.down,
            cluster.services.index(step.service),
            last,
            step.service == "zookeeper" and not isinstance(host, Witness),
            machines.index(step.host),
        )

    return min(left, key=rank, default=None)
