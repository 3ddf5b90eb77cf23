"""What a machine needs of its operator, as one look over SSH showed it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from cluster.files.layout import DATA
from cluster.observed.seen import MachineSeen
from cluster.words import few

LIBC = "libc.so"
SHOWN = 3  # names in a sentence


@dataclass(frozen=True)
class Needs:
    """`boot` is the id of the machine's boot, `up` how many seconds ago it was; `upgrades` are the
    packages that have a newer version; `replaced` the files that each unit's process still uses
    though an upgrade put others in their places; `reboot` is why the machine must be rebooted, "":
    it need not.
    """

    boot: str
    up: float
    upgrades: tuple[str, ...] = ()
    replaced: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    reboot: str = ""


def needs(answer: Mapping[str, Any]) -> Needs:
    """What tasks/maintenance/needs.py prints, as data. Raises KeyError, TypeError or ValueError
    where it makes no sense.
    """
    replaced = {unit: tuple(files) for unit, files in answer["replaced"].items()}
    why = _kernel(answer["kernel"])
    if not why and any(LIBC in file for files in replaced.values() for file in files):
        why = "libc was replaced, and every process uses it"
    if not why and answer["asked"]:
        why = f"{few(answer['asked_by'], SHOWN) or 'a package'} asked for it (/run/reboot-required)"
    upgrades = tuple(answer["upgrades"])
    return Needs(str(answer["boot"]), float(answer["up"]), upgrades, replaced, why)


def _kernel(kernel: Mapping[str, str]) -> str:
    runs, newest, rebuilt = kernel["runs"], kernel["newest"], kernel["rebuilt"]
    if newest and newest != runs:
        return f"kernel {newest} is installed, {runs} runs"
    return f"kernel {runs} was replaced by {rebuilt}" if rebuilt else ""


def aside(machine: MachineSeen) -> dict[str, int]:
    """What was put aside on a machine, as damaged or before a last stand or a rejoin: bytes by
    folder.
    """
    return {path: disk.used for path, disk in machine.disks.items() if path != DATA}
