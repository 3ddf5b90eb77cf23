"""The journal of rolls: one line per event, on the controller and on the hosts concerned.

An entry: {"at": Unix seconds, "roll": id, "event": begin | step | healthy | put back | stopped |
end, "host", "service", "fingerprint", "sentence", "by": who, "seconds": of a step that went well}
"""

from __future__ import annotations

import json
import os
import secrets
import sys
import time
from pathlib import Path
from typing import Any

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.roll import commands
from standfastctl.cluster.roll.due import Due
from standfastctl.paths import PROJECT
from standfastctl.tasks import run_on
from standfastctl.tasks.lock import me


class Journal:
    """The journal of one roll."""

    def __init__(self, cluster: Cluster) -> None:
        self.roll = f"{time.strftime('%Y%m%d-%H%M%S')}-{secrets.token_hex(2)}"
        self._cluster = cluster
        self._path = _path(cluster.name)

    def write(self, event: str, sentence: str, step: Due | None = None, **more: object) -> None:
        """Write an entry on the controller and on the step's host, or on every host if there is no
        step. An unreachable host misses the entry; the next look reports that host.
        """
        entry = {
            "at": round(time.time(), 3),
            "roll": self.roll,
            "event": event,
            "host": step.host if step else None,
            "service": step.service if step else None,
            "fingerprint": step.fingerprint if step else None,
            "sentence": sentence,
            "by": me(),
            **more,
        }
        _append(self._path, entry)
        command = commands.note(entry, sentence)
        hosts = [step.host] if step else self._cluster.present
        run_on(self._cluster, hosts, command, seconds=10)


def durations(cluster: str) -> dict[str, float]:
    """How many seconds a step of each service last took, by this controller's journal."""
    found: dict[str, float] = {}
    for entry in read(_path(cluster)):
        if entry.get("event") == "healthy" and entry.get("seconds") and entry.get("service"):
            found[str(entry["service"])] = float(entry["seconds"])
    return found


def read(path: Path) -> list[dict[str, Any]]:
    """Return a journal's entries, without lines that were cut short."""
    found = []
    for line in path.read_text().splitlines() if path.exists() else []:
        try:
            found.append(json.loads(line))
        except ValueError:
            continue
    return found


def _path(cluster: str) -> Path:
    return PROJECT / "journal" / f"{cluster}.jsonl"


def _append(path: Path, entry: object) -> None:
    try:
        path.parent.mkdir(exist_ok=True)
        with path.open("a") as file:
            file.write(json.dumps(entry, ensure_ascii=False) + "\n")
            file.flush()
            os.fsync(file.fileno())
    except OSError as error:  # a full or read-only disk here is no reason to leave a host half-way
        print(
            f"standfast: {path}: {error.strerror}; the hosts still keep their own journals",
            file=sys.stderr,
        )
