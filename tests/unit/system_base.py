"""A bare machine's programs, and a shell with made-up ones."""

import os
import subprocess
from pathlib import Path

from standfastctl.cluster.system.shell import TOOLS
from standfastctl.cluster.system.system import System


def bare(kind: str, codename: str = "") -> System:
    tools = frozenset(TOOLS)
    return System(
        kind, codename=codename, processor="x86_64", systemd=(252,), glibc=(2, 36), tools=tools,
        dbus=True,
    )  # fmt: skip


def shell(command: str, folder: Path, **tools: str) -> subprocess.CompletedProcess[str]:
    """Run `command` with these scripts first in the PATH."""
    for name, script in tools.items():
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)
    env = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"}
    return subprocess.run(
        ["sh", "-c", command], env=env, capture_output=True, text=True, timeout=60
    )
