"""The lab, deployed, as the lab's own tests have it; faults are done to it under a load."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from standfast import clients
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.drills.ground import Entry, Ground
from standfastctl.drills.outside import outside
from standfastctl.drills.result import Result
from standfastctl.drills.stream import Stream
from standfastctl.lab.machine import Lab, enter
from tests.lab.aftermath import pytest_runtest_makereport, pytest_runtest_setup
from tests.lab.conftest import (
    STANDING,
    cluster,
    deployed,
    figure,
    full_lab,
    lab,
    pytest_terminal_summary,
)

__all__ = [
    "cluster",
    "deployed",
    "figure",
    "full_lab",
    "ground",
    "lab",
    "pytest_runtest_makereport",
    "pytest_runtest_setup",
    "pytest_terminal_summary",
]


def said(entry: Entry) -> None:
    """Print a fault when it is over."""
    print(f"{entry.kind} {entry.targets}: {entry.pause:.1f} s {entry.error}")


@contextmanager
def loaded(
    cluster: Cluster, lab: Lab, folder: Path, say: Callable[[Entry], None] = said
) -> Iterator[Ground]:
    """The lab under a load of the topic trades; afterwards it is whole again."""
    with Stream(cluster, folder, rate=100, name="drill") as stream:
        it = Ground(cluster, lab, stream, folder / "faults.jsonl", say)
        stream.start()
        try:
            it.in_sync()
            yield it
        finally:
            it.heal()
            it.in_sync()


def nothing_is_lost(ground: Ground) -> Result:
    """The load ends; each acknowledged record is in every sink once, and every fault was healed."""
    stream = ground.stream
    stream.caught_up()
    assert stream.stop(), "the feed did not have everything acknowledged"
    result = stream.result()
    assert result.good, result.problems()
    assert not [entry for entry in ground.entries if entry.error]
    return result


@pytest.fixture
def ground(cluster: Cluster, lab: Lab, deployed: object, tmp_path: Path) -> Iterator[Ground]:
    with loaded(cluster, lab, tmp_path) as it:
        yield it


def anew(cluster: Cluster, inventory: Path, bare: Sequence[str] | None = None) -> None:
    """The lab with hosts that nothing was ever deployed on, as an inventory has them. `bare` is
    that of Lab.up.
    """
    assert cluster.lab
    STANDING.clear()
    lab = Lab.load(inventory)
    with outside():
        lab.down()
        lab.up(bare=bare)
    enter(cluster.lab)
    connect.read_ssh_anew()  # new hosts have new keys


@pytest.fixture
def plain(cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Bare hosts, and the lab's inventory as the previous Standfast could have it: without TLS, a
    firewall and a hardened host. Afterwards the hosts are bare again.
    """
    tree = yaml.safe_load(cluster.path.read_text())
    for key in ("hardened", "security", "firewall"):
        tree.pop(key, None)
    inventory = tmp_path / "plain.yml"
    inventory.write_text(yaml.safe_dump(tree, sort_keys=False))
    anew(cluster, inventory)
    monkeypatch.setenv(clients.IDENTITY, "")
    yield inventory
    anew(cluster, cluster.path)
