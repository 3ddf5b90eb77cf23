"""The commands that empty a voter, or take its vote for good: built here, run elsewhere."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.files.layout import IDENTITIES, MYID, PROFILE, SETS
from cluster.model import UNITS
from cluster.roll.commands import sh

UNIT = UNITS["zookeeper"]
AGAIN = f"systemctl restart {UNIT}"


def _known(unit: str, then: str) -> str:
    """Of a unit that never was, or was disabled, systemd knows nothing."""
    return f"if systemctl cat {unit} >/dev/null 2>&1; then {then}; fi"


def empty() -> str:
    """Stop the voter, if there is one, and put its data aside: it could never vote with them again.

    Its start gate may have noted that the others serve without it: that is no longer so.
    """
    there = f". {PROFILE} && standfast ensemble wipe && standfast ensemble whole"
    return sh(_known(UNIT, there))


def stop_for_good(unit: str) -> str:
    """Stop a unit and let it start no more, if systemd knows it."""
    return _known(unit, f"{{ systemctl stop {unit} && systemctl disable --quiet {unit}; }}")


def retire(units: Mapping[str, str]) -> str:
    """Let these units, by service, start no more; forget their sets, and which voter it was."""
    return sh(
        *map(stop_for_good, units.values()),
        *(f"find /etc/systemd -lname '{SETS}/{service}/*' -delete" for service in units),
        *(f"rm -rf {SETS}/{service} {IDENTITIES}/{service}" for service in units),
        f"rm -f {MYID}",
        "sync",
    )
