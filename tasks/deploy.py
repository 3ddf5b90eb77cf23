"""The project's own deploy, for tasks that need one on their way."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import connect
from cluster.model import Cluster


def deploy(cluster: Cluster, only: str = "", voters: str = "", quiet: bool = False) -> None:
    """Deploy on every machine, or on `only` one. `voters` is a step of `fab move-voter`
    (cluster.voters.between). With `quiet`, print only on failure. Raises OSError if the deploy
    fails. The monitors are always deployed too, and their failure stops nothing.
    """
    if monitors := list(cluster.there(cluster.monitors)):
        try:  # monitors first: one may hold the database that a new host must reach
            _run(cluster, monitors, voters, quiet=True)
        except OSError:
            print("standfast: it goes on without the monitor; later: make deploy", file=sys.stderr)
    others = [name for name in cluster.there(cluster.machines) if name not in monitors]
    _run(cluster, [only] if only else others, voters, quiet)


def _run(cluster: Cluster, names: list[str], voters: str, quiet: bool) -> None:
    # The deploy dies with this process: two deploys at once would disturb each other.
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
