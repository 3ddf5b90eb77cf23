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
    not end well.
    """
    # It ends with this process: two deploys at once would be in each other's way.
    program = ["setpriv", "--pdeathsig", "TERM", str(Path(sys.executable).with_name("pyinfra"))]
    limit = ["--limit", only] if only else []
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
