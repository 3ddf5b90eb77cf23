"""`fab remove HOST`: the other brokers take over the host's replicas, then the host is stopped."""

from __future__ import annotations

import os

from rich.console import Console

import connect
import tasks
from cluster.files.layout import DATA, FIREWALL, PROGRAMS, ROLLS, SETS, STATE
from cluster.model import Cluster
from cluster.reassignment.spread import drain
from cluster.roll.commands import sh
from cluster.voters.commands import stop_for_good
from tasks.lock import Lock
from tasks.reassign.ending import ending, rate_of
from tasks.reassign.movement import Movement, planner
from tasks.reassign.screen import show
from tasks.recovery import ensemble

STOP = 180.0  # seconds for its services to end
# Remove all that Standfast put on a machine, except packages, users and the consumers' data.
CLEAN = (
    f"{{ systemctl stop {FIREWALL} 2>/dev/null && systemctl disable --quiet {FIREWALL} || true; }}",
    f"find /etc -lname '{SETS}/*' -delete",
    f"rm -rf {SETS} {PROGRAMS} {ROLLS}",
    f"test ! -d {DATA} || find {DATA} -mindepth 1 -delete",
    "systemctl daemon-reload",
)


def main(host: str, clean: bool, dry: bool, rate: str, yes: bool) -> int:
    """Remove a host, and return the exit code. `rate` is the throttle, as a size per second."""
    cluster, console = connect.begin("removal from"), tasks.console()
    ensemble.chosen(cluster, "remove", host, cluster.hosts)
    leaving = cluster.hosts[host]
    if leaving.zookeeper_id:
        connect.die(f"remove: refused: {host} has a vote in ZooKeeper's ensemble\nnext: another "
                    "machine votes in its place: docs/machines.md, fab move-voter")  # fmt: skip
    plan = planner(drain, (at for at in cluster.hosts.values() if at != leaving))
    movement = Movement(cluster, console, plan, rate_of("remove", rate), leaving)
    with ending("remove", host):
        seen = movement.look()
        moves = movement.planned(seen)
        if leaving.broker_id not in seen.registry.brokers:
            console.print(f"the broker of {host} is off: the other copies fill its share")
        show(console, moves, movement.name, movement.rate)
        if dry:
            return 0
        question = f"Drain {host}, stop it{' and delete what is on it' if clean else ''}?"
        if not tasks.may(cluster, yes, "remove", question):
            return 1
        with Lock(cluster, cluster.nodes, "a removal") as lock:
            movement.run(lock)
            _stop(cluster, console, host, clean)
    again = "make deploy, and fab roll"
    if any(sink.on_each_host for sink in cluster.sinks.values()):
        console.print(f"{host}: what its SQLite sinks hold stays in {STATE}")
        again = "make deploy, fab roll, and fab refill: it brings the others what those sinks hold"
    console.print(f"next: take hosts.{host} out of {os.path.relpath(cluster.path)}; {again}")
    return 0


def _stop(cluster: Cluster, console: Console, host: str, clean: bool) -> None:
    """Stop a host's services for good, consumers first. Raises OSError if one does not stop."""
    try:
        there = connect.run(cluster, host, sh(f"ls {SETS} 2>/dev/null || true")).split()
    except OSError as error:
        console.print(f"{error}\n{host} must stay off, or be wiped", markup=False)
        return
    for service, unit in reversed(cluster.units(host).items()):
        if service in there:
            connect.run(cluster, host, sh(stop_for_good(unit)), STOP)
    console.print(f"{host}: its services are stopped, and start no more")
    if clean:
        connect.run(cluster, host, sh(*CLEAN), STOP)
        console.print(f"{host}: Standfast's files and the broker's copies are deleted")
