"""What a real lab answered while it was ill (python -m drills.capture), to be judged again.

The inventory is verify_base.lab(). What was rendered there is here what verify_base.sets() renders:
a healthy machine has everything staged, current, good and running.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

from standfastctl.cluster.model import UNITS
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.roll.due import due, not_staged
from standfastctl.cluster.status.verdict import Verdict, verdict
from tests.unit import verify_base

FOLDER = Path(__file__).with_name("snapshots")
LAB = verify_base.lab()
SETS = {name: verify_base.sets(name) for name in LAB.voters}


def names() -> list[str]:
    """Every state that was captured."""
    return sorted(path.stem for path in FOLDER.glob("*.json"))


def seen(name: str, **parts: str) -> Snapshot:
    """The snapshot of a state. `parts` are taken from other states: topics="unreadable"."""
    return snapshot(answers(name, **parts))


def answers(name: str, **parts: str) -> dict[str, Any]:
    """As `seen`, before anything is made of it; the caller's own to spoil."""
    found = _filled(name)
    for part, other in parts.items():
        found[part] = _filled(other)[part]
    return found


@cache
def _text(name: str) -> str:
    return (FOLDER / f"{name}.json").read_text()


def _filled(name: str) -> dict[str, Any]:
    """The answers, with the sets' files, which are not stored, put in."""
    found: dict[str, Any] = json.loads(_text(name))
    rendered = found.pop("rendered")
    for host, machine in found["machines"].items():
        if "alert" in machine.get("sets", {}) and "metrics" not in machine["sets"]:
            # Captured before there were metrics: that service fares as the alert service did.
            rendered[host]["metrics"] = rendered[host]["alert"]
            machine["sets"]["metrics"] = dict(machine["sets"]["alert"])
            if units := machine.get("units"):
                units[UNITS["metrics"]] = dict(units[UNITS["alert"]])
        for wanted in verify_base.sets(host):
            here = machine.get("sets", {}).get(wanted.service)
            if here is None:
                continue
            was = rendered[host][wanted.service]
            for link in ("staged", "current", "good", "running", "started"):
                if here[link] == was:
                    here[link] = wanted.fingerprint
            here["files"] = _files(host)[wanted.service]
    return found


@cache
def _files(host: str) -> dict[str, Any]:
    """By service, {fingerprint: {name: file}} as asking/look.py says it."""
    return {
        wanted.service: {
            mark: {name: vars(file) for name, file in there.items()}
            for mark, there in verify_base.set_seen(wanted).files.items()
        }
        for wanted in verify_base.sets(host)
    }


def judged(seen: Snapshot) -> Verdict:
    """The verdict on what was seen of the lab."""
    return verdict(LAB, seen, due(LAB, SETS, seen), not_staged(SETS, seen))


def changed(name: str, change: Callable[[dict[str, Any]], object]) -> Verdict:
    """The verdict on a captured state of which one thing was changed."""
    found = answers(name)
    change(found)
    return judged(snapshot(found))


def unit(host: str, name: str, **shown: str) -> Callable[[dict[str, Any]], object]:
    """For `changed`: systemd shows this of a unit."""
    return lambda a: a["machines"][host]["units"][name].update(shown)


def restarted(host: str, name: str, times: int, ago: float) -> Callable[[dict[str, Any]], None]:
    """For `changed`: a unit was restarted so many times, the last time `ago` seconds ago."""

    def change(answers: dict[str, Any]) -> None:
        machine = answers["machines"][host]
        began = str(int((machine["monotonic"] - ago) * 1e6))
        unit(host, name, NRestarts=str(times), ActiveEnterTimestampMonotonic=began)(answers)

    return change
