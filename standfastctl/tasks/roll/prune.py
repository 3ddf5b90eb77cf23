"""`fab prune` removes what piles up on the machines. A roll removes old sets and archives too."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from rich.table import Table

from standfastctl import connect, resume
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.health import servers as health
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.maintenance.needs import aside
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.roll import gates
from standfastctl.cluster.roll.stale import stale
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.system.shell import python
from standfastctl.cluster.words import listed
from standfastctl.errors import ending
from standfastctl.queries import ask
from standfastctl.tasks import agreed, console, read_from, rendered, split
from standfastctl.tasks.lock import Lock

LEFT = Path(__file__).with_name("left.py")


def main(yes: bool) -> int:
    """Remove old sets and archives; show the data that was put aside, and remove it if agreed.
    Return the exit code: 0 done, 1 failed, 2 wrong usage, 130 Ctrl-C.
    """
    cluster = connect.begin("prune")
    sets = rendered(cluster)
    with ending("prune", resume.command()), Lock(cluster, cluster.present, "a prune"):
        wrong = old(cluster, cluster.there(cluster.managed))
        there, ill, unasked = _look(cluster, sets)
        wrong |= {name: f"{name}: {why}" for name, why in unasked.items()}
        if not there:
            print("nothing more to remove")
        elif away := sorted(cluster.without - cluster.producers.keys()):
            print(f"data put aside is kept until {listed(away)} is back")
        elif ill:
            wrong["aside"] = f"data put aside is kept while the cluster is unhealthy: {ill[0]}"
        elif _agreed(there, yes):
            if not yes and _look(cluster, sets)[:2] != (there, []):
                connect.die(
                    "prune: the cluster changed while waiting for your answer, so the data put "
                    "aside is kept\nnext: standfastctl prune"
                )
            wrong |= _remove(cluster, {name: list(paths) for name, paths in there.items()})
    if wrong:
        connect.die("\n".join(f"prune: {why}" for why in wrong.values()))
    return 0


def _look(
    cluster: Cluster, sets: Mapping[str, Sequence[FileSet]]
) -> tuple[dict[str, dict[str, int]], list[Finding], Mapping[str, str]]:
    """Return the data put aside (bytes, by machine and folder), the findings that forbid its
    removal, and why machines could not be asked.
    """
    seen = snapshot(ask.everything(cluster, sets, ("machines", "voters", "topics")))
    there = {name: found for name, m in seen.machines.items() if (found := aside(m))}
    # While any replica is missing, data put aside may hold a record's last copy.
    ill = [*health.ensemble(cluster, seen.voters), *gates.replicas(cluster, seen.topics)]
    return there, ill, seen.unasked


def old(cluster: Cluster, names: Iterable[str]) -> dict[str, str]:
    """Remove the sets and archives that machines no longer need (cluster.roll.stale). Return the
    errors, by machine.
    """

    line = python("-c", LEFT.read_text())
    found, wrong = split(connect.each(names, lambda name: read_from(cluster, name, line, stale)))
    return wrong | _remove(cluster, {name: paths for name, paths in found.items() if paths})


def _remove(cluster: Cluster, paths: dict[str, list[str]]) -> dict[str, str]:
    """Remove folders on machines. Return the errors, by machine."""

    def one(name: str) -> str:
        return connect.run(cluster, name, shlex.join(["rm", "-rf", *paths[name]]), 300)

    done, wrong = split(connect.each(paths, one))
    for name in done:
        print(f"{name}: removed {', '.join(paths[name])}")
    return wrong


def _agreed(there: dict[str, dict[str, int]], yes: bool) -> bool:
    """Show the data that was put aside, and return whether it may be removed for good."""
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="dim")
    for title in ("host", "put aside", "size"):
        table.add_column(title, overflow="fold")
    for name, paths in there.items():
        for path, size in paths.items():
            table.add_row(name, path, show_size(size))
    console().print(table)
    return yes or agreed("prune", "Delete it permanently?")
