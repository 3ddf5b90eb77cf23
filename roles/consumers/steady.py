"""Wait until new consumers have stayed up, and print as JSON why the others have not, by unit.

Sent over SSH and run by the host's own Python as root: it changes nothing, and imports nothing but
the standard library. argv[1] maps each consumer to its fingerprint and the seconds it must stay up.
"""

from __future__ import annotations

import json
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

RUN = Path("/run/standfast")
READY = 60.0  # seconds for a unit to become active
CRASHES = 2  # restarts after which it is given up; one may come from a broker that is starting
EVERY = 0.25
HEAD, TAIL = 15, 25  # lines of a long log: Java names the error first, and Python last
RESTART = "Scheduled restart job"  # systemd's line between two runs


def said(*command: str) -> str:
    """Return a command's output. Raises subprocess.SubprocessError."""
    done = subprocess.run(command, stdout=subprocess.PIPE, timeout=20, check=True)
    return done.stdout.decode(errors="replace")


def state(name: str, fingerprint: str) -> tuple[float | None, int]:
    """Return the seconds that a consumer has run with this set, or None, and its restarts."""
    started = ""
    with suppress(OSError):  # first: the process that wrote it is then the one that systemd reports
        started = (RUN / name / "fingerprint").read_text().strip()
    asked = "--property=ActiveState,ActiveEnterTimestampMonotonic,NRestarts"
    lines = said("systemctl", "show", asked, f"consumer-{name}.service").splitlines()
    shown = dict(line.split("=", 1) for line in lines)
    runs = started == fingerprint and shown["ActiveState"] == "active"
    since = int(shown["ActiveEnterTimestampMonotonic"]) / 1e6
    return time.monotonic() - since if runs else None, int(shown["NRestarts"])


def last_run(name: str) -> str:
    """Return the log of a consumer's last run that has ended, or else of its only one."""
    with suppress(subprocess.SubprocessError):
        said("journalctl", "--sync")
    log = said("journalctl", "-q", "-a", "-o", "cat", "-n", "500", "-u", f"consumer-{name}.service")
    lines = log.splitlines()
    ends = [-1, *(number for number, line in enumerate(lines) if RESTART in line)]
    lines = lines[ends[-2] + 1 : ends[-1]] if ends[1:] else lines
    return "\n".join([*lines[:HEAD], "…", *lines[-TAIL:]] if lines[HEAD + TAIL :] else lines)


def watch(wanted: Mapping[str, tuple[str, float]]) -> dict[str, tuple[str, str]]:
    """Return the reason and the log of each consumer that has not stayed up."""
    began, left, fewest, failed = time.monotonic(), dict(wanted), dict[str, int](), {}
    while left:
        for name, (fingerprint, seconds) in list(left.items()):
            up, restarts = state(name, fingerprint)
            fewest[name] = min(restarts, fewest.get(name, restarts))
            if up is not None and up >= seconds:
                del left[name]
            elif restarts - fewest[name] >= CRASHES:
                failed[name] = "keeps crashing"
            elif time.monotonic() - began > READY + seconds:
                failed[name] = f"was not ready within {READY:g} s"
        left = {name: of for name, of in left.items() if name not in failed}
        time.sleep(EVERY if left else 0)
    return {name: (why, last_run(name)) for name, why in failed.items()}


if __name__ == "__main__":
    print(json.dumps(watch(json.loads(sys.argv[1]))))
