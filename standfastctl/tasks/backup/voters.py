"""Stop and start all voters, around what a restore writes to their disks. Errors are OSError."""

from __future__ import annotations

from standfastctl import connect, tasks
from standfastctl.cluster.files.layout import SETS, UNITS
from standfastctl.cluster.model import VOTERS_START, Cluster
from standfastctl.cluster.system.shell import sh
from standfastctl.tasks.recovery import ensemble


def stop(cluster: Cluster) -> None:
    """Stop the voters, end a last stand, and give a new machine's voter its units."""
    own, unit = f"{SETS}/{cluster.quorum.service}", cluster.quorum.unit
    first = f"cp -P {own}/staged {own}/current && ln -sf {own}/current/*.service {UNITS}/"
    command = sh(
        f"{{ [ -e {own}/current ] || {{ {first} && systemctl daemon-reload; }}; }}",
        f"systemctl stop {unit}",
    )
    names = cluster.there(cluster.voters)
    tasks.all_of(connect.each(names, lambda name: ensemble.step(cluster, name, "whole")))
    tasks.all_of(tasks.run_on(cluster, names, command, ensemble.STEP))


def start(cluster: Cluster) -> None:
    """Start the voters at once, and wait until each serves."""
    names = cluster.there(cluster.voters)
    tasks.all_of(tasks.run_on(cluster, names, f"systemctl start --no-block {cluster.quorum.unit}"))
    numbers = [voter.voter_id for voter in cluster.voters.values()]
    for name in names:
        ensemble.serves(cluster, name, numbers, VOTERS_START)
