"""The project's own deploy, for tasks that need one on their way."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from collections.abc import Sequence
from enum import StrEnum

from standfastctl import connect, deployer
from standfastctl.cluster.model import Cluster
from standfastctl.connect import allow, ssh
from standfastctl.connect.inventory import SECURING
from standfastctl.errors import RemoteError

PART = "STANDFAST_PART"


class Part(StrEnum):
    """How much a deploy does. Only `standfastctl replace` asks for less than all, and may do so
    during a last stand.
    """

    FILES = "files"  # packages, archives, sets and identities; nothing is started
    BROKERS = "brokers"  # as SERVICES, but no voter is formatted or started
    SERVICES = "services"  # and the services; the topics are left as they are
    ALL = "all"


def part() -> Part:
    """Return how much the deploy does that this process is."""
    return Part(os.environ.get(PART, Part.ALL))


def repairs() -> bool:
    """Whether this deploy is a step of `replace`, `restore` or the like. A user's program must not
    stop these: neither by a secret that this control node lacks, nor by crashing.
    """
    return PART in os.environ and SECURING not in os.environ


def deploy(
    cluster: Cluster,
    only: Sequence[str] = (),
    voters: str = "",
    quiet: bool = False,
    part: Part = Part.ALL,
) -> None:
    """Deploy on every machine, or `only` on some. `voters` is a step of `standfastctl move-voter`
    (cluster.voters.between). With `quiet`, print only on failure. Raises OSError if the deploy
    fails. Monitors and producers are deployed too, and their failure stops nothing.
    """

    def attempt(names: Sequence[str], what: str) -> None:
        try:
            if names:
                _run(cluster, names, voters, True, part)
        except OSError:
            later = "later: standfastctl deploy"
            print(f"standfast: continuing without {what}; {later}", file=sys.stderr)

    # Monitors first: one may hold the database that a new host must reach.
    attempt(list(cluster.there(cluster.monitors)), "the monitor")
    apart = {*cluster.monitors, *cluster.producers}
    others = [name for name in cluster.there(cluster.machines) if name not in apart]
    _run(cluster, only or others, voters, quiet, part)
    if part is Part.ALL and not voters:  # last: a relay needs its ACLs, and delays no recovery
        down = _silent_producers(cluster)
        attempt([name for name in cluster.there(cluster.producers) if name not in down], "a relay")


def _silent_producers(cluster: Cluster) -> list[str]:
    """Return the producers that do not answer, and say that the task goes on without them."""
    names = cluster.there(cluster.producers)
    down = sorted(names.keys() - set(ssh.answer(cluster, names)))
    for name in down:
        print(f"standfast: {name} is down; when it is back: standfastctl deploy", file=sys.stderr)
    return down


def _run(cluster: Cluster, names: Sequence[str], voters: str, quiet: bool, part: Part) -> None:
    limit = [f"--limit={name}" for name in names]
    command = [*deployer.PROGRAM, "--yes", f"--parent={os.getpid()}", *limit]
    environment = {**os.environ, "INVENTORY": str(cluster.path), PART: part}
    if "restore" not in sys.argv:  # a restore cannot be repeated once it deploys
        environment[allow.RETRY] = shlex.join(["standfastctl", *sys.argv[1:]])
    if voters:
        environment[connect.VOTERS] = voters
    done = subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=quiet)
    if done.returncode:
        sys.stderr.write((done.stderr or b"").decode(errors="replace"))
        raise RemoteError(
            f"the deploy failed with exit code {done.returncode}: see its output above"
        )
