"""The project's own deploy, for tasks that need one on their way."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import connect
from cluster.model import Cluster


def deploy(cluster: Cluster, only: str = "", voters: str = "", quiet: bool = False) -> None:
    """Deploy on every machine, or on `only` one; with the `voters` of a step of `fab move-voter`
    (cluster.voters.between). A `quiet` one prints only where it fails. Raises OSError where it does
    not end well. The monitors always get theirs, and none that fails stops anything.
    """
    if monitors := list(cluster.there(cluster.monitors)):
        try:  # first: one may have the database that a new host is to reach
            _run(cluster, monitors, voters, quiet=True)
        except OSError:
            print("standfast: it goes on without the monitor; later: make deploy", file=sys.stderr)
    others = [name for name in cluster.there(cluster.machines) if name not in monitors]
    _run(cluster, [only] if only else others, voters, quiet)


def _run(cluster: Cluster, names: list[str], voters: str, quiet: bool) -> None:
    # It ends with this process: two deploys at once would be in each other's way.
    program = ["setpriv", "--pdeathsig", "TERM", str(Path(sys.executable).with_name("pyinfra"))]
    limit = [word for name in names for word in ("--limit", name)]
    command = [*program, "inventory/hosts.py", "deploy.py", "-y", *limit]
    environment = {**os.environ, "INVENTORY": str(cluster.path)}
    if voters:
        environment[connect.VOTERS] = voters
    done = subprocess.run(
        command, cwd=connect.ROOT, env=environment, stdin=subprocess.DEVNULL, capture_output=quiet
    )
    if done.returncode:
        sys.stderr.write((done.stderr or b"").decode(errors="replace"))
        raise OSError(f"the deploy ended with {done.returncode}: it says why above")
