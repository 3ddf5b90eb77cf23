"""A wrong wall clock for one host's processes, running ones too. No real clock is ever set.

The hosts share this machine's clock, so each process preloads clock.c, which adds the seconds in a
file that it has mapped. A host has the library only after `install`. systemd, the journal and the
times of files stay true.
"""

from __future__ import annotations

import os
import shutil
import struct
from pathlib import Path

from standfastctl.lab import host as hosts
from standfastctl.lab.plan import Plan
from standfastctl.lab.shell import LabError, run

LIBRARY = "/usr/local/lib/lab-clock.so"
SHIFT_FILE = "/etc/lab-clock"
DAY_SECONDS = 86_400


def build(library: Path, shift_file: str) -> None:
    """Compile the library, which will read `shift_file`. Raises LabError."""
    if not shutil.which("cc"):
        raise LabError("cc", "a wrong clock needs a C compiler: run `sh setup.sh cc`")
    source, named = Path(__file__).with_suffix(".c"), f'-DSHIFT_FILE="{shift_file}"'
    options = "-std=c23", "-O2", "-shared", "-fPIC"
    run("cc", *options, named, "-o", library, source, place=source.name)


def write_shift(shift_file: Path, seconds: int) -> None:
    """Write in place: a process that has mapped the file would not see a new one."""
    with os.fdopen(os.open(shift_file, os.O_WRONLY | os.O_CREAT), "wb", buffering=0) as file:
        file.write(struct.pack("q", seconds))
        os.fchmod(file.fileno(), 0o644)
        os.fsync(file.fileno())


def install(plan: Plan, host: str) -> None:
    """Make the processes that start on a host from now on follow `shift`. Raises LabError."""
    preload = _inside(plan, host, "/etc/ld.so.preload")
    if preload.exists():
        return
    write_shift(_inside(plan, host, SHIFT_FILE), 0)
    library = _inside(plan, host, LIBRARY)
    build(library, SHIFT_FILE)
    library.chmod(0o755)
    preload.write_text(f"{LIBRARY}\n")
    preload.chmod(0o644)
    run("sync", library, preload, place=host)


def shift(plan: Plan, host: str, seconds: int) -> None:
    """Put a host's clock so far ahead of the true one, also across a boot; 0 sets it right."""
    shift_file = _inside(plan, host, SHIFT_FILE)
    if shift_file.exists():
        write_shift(shift_file, seconds)
    elif seconds:
        raise LabError(host, "its clock cannot be shifted: call clock.install first")


def _inside(plan: Plan, host: str, path: str) -> Path:
    pid = hosts.init(plan, host)
    if pid is None:
        raise LabError(host, "its clock cannot be shifted: it is off")
    return Path(f"/proc/{pid}/root{path}")
