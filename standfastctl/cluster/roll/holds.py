"""Consumers that an operator has paused or rolled back: their versions, and what to say of them."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping

from standfast.common.formats import properties
from standfastctl.cluster.inventory.program_files import VERSION
from standfastctl.cluster.observed.seen import Control, MachineSeen, SetSeen, texts

ON_HOLD = "on hold"  # begins the status line of standfast.common.program.hold


def described(here: SetSeen, fingerprint: str | None) -> dict[str, str]:
    """Return what cluster.files.version wrote into a set; {} if it is gone, or has no version."""
    return properties(texts(here, fingerprint).get(VERSION, ""))


def version(here: SetSeen, fingerprint: str | None) -> str:
    """Return the version of a consumer's set, or ""."""
    return described(here, fingerprint).get("version", "")


def running_version(here: SetSeen) -> str:
    """Return the version that a consumer runs, or would start with."""
    return version(here, here.running or here.current)


def status_line(machine: MachineSeen, name: str) -> str:
    """Return the last status line of a consumer's process."""
    return machine.units.get(f"consumer-{name}.service", {}).get("StatusText", "")


def may_read(machine: MachineSeen, name: str) -> bool:
    """Whether a consumer has a process that is not on hold."""
    state = machine.units.get(f"consumer-{name}.service", {}).get("ActiveState")
    return state in ("active", "deactivating") and not status_line(machine, name).startswith(
        ON_HOLD
    )


def paused(name: str, control: Control) -> tuple[str, str]:
    """Return a sentence on a pause, and the command that ends it."""
    what = f"{name} is paused by {control.paused_by} since {_when(control.paused_at)}"
    return what, f"standfastctl consumer resume {name}"


def rolled_back(
    controls: Mapping[str, Control], machines: Mapping[str, MachineSeen]
) -> Iterator[tuple[str, str]]:
    """Yield a sentence and the remedy for each consumer whose staged version was rolled back."""
    for name, control in controls.items():
        sets = [machine.set_of(name) for machine in machines.values()]
        if staged := {version(here, here.staged) for here in sets}.intersection(control.rejected):
            yield (
                f"the deployed version {min(staged)} of {name} was rolled back, and no roll starts "
                f"it (last rollback: {control.rolled_back_by}, {_when(control.rolled_back_at)})",
                "deploy and roll a corrected version, or the earlier files; if it was not at "
                f"fault: standfastctl consumer rollback {name} --undo",
            )


def notes(controls: Mapping[str, Control], machines: Mapping[str, MachineSeen]) -> list[str]:
    """Return a sentence with its remedy for each pause and each rollback that is in force."""
    found = [paused(name, control) for name, control in controls.items() if control.paused_by]
    return [f"{what}; next: {do}" for what, do in (*found, *rolled_back(controls, machines))]


def _when(at: float) -> str:
    return time.strftime("%F %T", time.localtime(at))
