"""What the lab's tests share: the deployed cluster, and the figures that they measure.

Needs root, `python -m dist` and `python -m lab up` before. The files run in the order of their
names: the deploy comes first. The lab may be one that an earlier run left as it was.
"""

from __future__ import annotations

import json
import os
import signal
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import TypeVar

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.drills import deploys
from standfastctl.drills.deploys import Deployed
from standfastctl.drills.fab import roll
from standfastctl.drills.hosts import Unit, units
from standfastctl.lab.machine import Lab
from tests.lab.aftermath import pytest_runtest_makereport, pytest_runtest_setup

__all__ = ["pytest_runtest_makereport", "pytest_runtest_setup"]
T = TypeVar("T")
FIGURES = connect.ROOT / "build" / "figures.json"
STANDING: list[tuple[Deployed, bool]] = []  # emptied by whoever makes the hosts bare again
_measured: dict[str, str] = {}
Figure = Callable[..., None]


@pytest.fixture(scope="session")
def cluster() -> Cluster:
    """The lab's cluster; from here on this process is in its network."""
    assert os.geteuid() == 0, "the lab needs root"
    # Started in the background all this ignores Ctrl-C, and so would the commands that are tested.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    found = connect.begin("testing")
    assert found.is_lab, "INVENTORY must name a lab: these tests break what they run on"
    return found


@pytest.fixture(scope="session")
def lab(cluster: Cluster) -> Lab:
    return Lab.load(cluster.path)


@pytest.fixture(scope="session")
def full_lab(cluster: Cluster) -> None:
    """Skips the test on a lab that has only the cluster's own machines."""
    if not (cluster.databases and cluster.monitors and cluster.producers):
        pytest.skip("needs INVENTORY=inventory/lab.yml, or lab-kraft-full.yml")


@pytest.fixture(scope="session")
def figure() -> Iterator[Figure]:
    """Call it with what was measured, its seconds, and the target: it ends up in
    build/figures.json and under the tests.

    A test asserts what would not hold without the mechanism that it tests; the target is stricter,
    and depends on what else the machine does.
    """

    def measured(what: str, seconds: float, target: float | None = None) -> None:
        word = "reached" if target and seconds < target else "MISSED"
        beside = f"  (target {target:g} s: {word})" if target else ""
        _measured[what] = f"{seconds:.2f} s{beside}"

    yield measured
    FIGURES.parent.mkdir(exist_ok=True)
    FIGURES.write_text(json.dumps(_measured, indent=2) + "\n")


@pytest.fixture(scope="module")
def deployed(cluster: Cluster, lab: Lab, figure: Figure) -> tuple[Deployed, bool]:
    """The deploy that everything else stands on, and whether the hosts were bare before it."""
    if STANDING:
        return STANDING[0]
    found = connect.each(cluster.hosts, lambda host: connect.run(cluster, host, "ls /etc"))
    bare = not any("standfast" in str(answer).split() for answer in found.values())
    first = made_live(cluster)
    if bare:
        java = sum(lab.plan.layer_of(name).exists() for name in cluster.machines)
        figure(f"first deploy; {java} hosts had Java", first.seconds, None if java else 90)
    STANDING.append((first, bare))
    return first, bare


def made_live(cluster: Cluster) -> Deployed:
    """Deploy the lab's own inventory, and roll where an earlier test left another one live."""
    done = deploys.deploy(cluster.path)
    assert done.code == 0, f"the deploy failed:\n{done.last_words}"
    if " is stale" in done.text:
        rolled = roll(cluster.path)
        assert rolled.code == 0, rolled.text
    return done


def everywhere(names: Iterable[str], work: Callable[[str], T]) -> dict[str, T]:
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
    import yaml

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


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if _measured:
        terminalreporter.section("measured")
        for what, seconds in _measured.items():
            terminalreporter.write_line(f"{what:75} {seconds}")
        missed = sum("MISSED" in seconds for seconds in _measured.values())
        targets = sum("(target" in seconds for seconds in _measured.values())
        load = Path("/proc/loadavg").read_text().split()[2]
        terminalreporter.write_line(f"{missed} of {targets} targets missed; load {load}")
        _measured.clear()  # both folders' conftest have this hook
