"""What the lab's tests ask of a cluster, and the figures that they measure."""

from __future__ import annotations

import json
import shlex
import subprocess
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import yaml

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.demo import fab
from standfastctl.demo.hosts import Unit, units
from standfastctl.demo.wait import LONG, NotYet, wait_until

Figure = Callable[..., None]
figures: dict[str, str] = {}


def measured(what: str, seconds: float, target: float | None = None) -> None:
    """Note a figure for build/figures.json and the summary. A test asserts what would not hold
    without its mechanism; the target is stricter, and depends on what else the machine does.
    """
    word = "reached" if target and seconds < target else "MISSED"
    beside = f"  (target {target:g} s: {word})" if target else ""
    figures[what] = f"{seconds:.2f} s{beside}"


def everywhere[T](names: Iterable[str], work: Callable[[str], T]) -> dict[str, T]:
    """`work(name)` for every machine at once. Raises OSError where one cannot be asked."""
    answers = {}
    for name, answer in connect.each(names, work).items():
        if isinstance(answer, OSError):
            raise answer
        answers[name] = answer
    return answers


def services(cluster: Cluster) -> dict[str, list[str]]:
    """The services of each machine by name."""
    return {name: list(cluster.units(name).values()) for name in cluster.nodes}


def processes(cluster: Cluster) -> dict[str, dict[str, Unit]]:
    """Every process of every machine."""
    names = services(cluster)
    return everywhere(names, lambda host: units(cluster, host, names[host]))


def inventory_with(cluster: Cluster, folder: Path, **changes: object) -> Path:
    """A copy of the inventory with some keys changed: `kafka__heap="1G"` changes kafka.heap; to a
    mapping something is added.
    """
    tree = yaml.safe_load(cluster.path.read_text())
    for path, value in changes.items():
        *parents, last = path.split("__")
        place = tree
        for name in parents:
            place = place.setdefault(name, {})
        place[last] = {**place.get(last, {}), **value} if isinstance(value, dict) else value
    copy = folder / cluster.path.name
    copy.write_text(yaml.safe_dump(tree, sort_keys=False))
    return copy


def of_voters(cluster: Cluster, **changes: object) -> dict[str, object]:
    """Changes of the voters' section, whichever the mode's is, for inventory_with."""
    section = cluster.quorum.service.removeprefix("kafka-")
    return {f"{section}__{key}": value for key, value in changes.items()}


def links(cluster: Cluster) -> dict[str, str | OSError]:
    """Where `staged`, `current` and `good` of every set point, on every machine with sets."""
    find = "find /etc/standfast -mindepth 2 -maxdepth 2 -type l -printf '%P %l\\n' | sort"
    return connect.each(
        cluster.voters, lambda host: connect.run(cluster, host, f"sh -c {shlex.quote(find)}")
    )


def status(cluster: Cluster) -> tuple[dict[str, Any], float]:
    """What `standfastctl status --json` says, and how long that took."""
    began = time.monotonic()
    done = subprocess.run(
        [*fab.PROGRAM, "status", "--json"],
        cwd=connect.ROOT, env=fab.environment(cluster.path), capture_output=True, text=True,
        timeout=180,
    )  # fmt: skip
    assert "Traceback" not in done.stderr, done.stderr
    return json.loads(done.stdout), time.monotonic() - began


def until(cluster: Cluster, state: str, seconds: float = LONG) -> tuple[dict[str, Any], float]:
    """Wait until the cluster is called so; returns as `status`."""

    def called() -> tuple[dict[str, Any], float]:
        found, took = status(cluster)
        if found["state"] != state:
            raise NotYet(found["headline"])
        return found, took

    return wait_until(called, seconds, f"standfastctl status to say {state}", every=0.2)
