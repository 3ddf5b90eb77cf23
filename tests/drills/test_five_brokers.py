"""Two of five brokers lose power.

The tests go on from each other, in the order of this file, under one load.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from drills import faults
from drills.ground import Entry, Ground
from drills.judge import ladder
from drills.plan import Planned
from standfastctl.cluster.model import Cluster
from standfastctl.lab.machine import Lab
from standfastctl.queries import ask
from tests.drills.common import loaded, nothing_is_lost, said
from tests.lab.common import Figure, until

PAIRS = [(0, 1), (2, 4)]  # the guardian's unit tests have every state of five brokers
pytestmark = pytest.mark.lab("deployed", kraft="long", on="five")


@pytest.fixture(scope="module")
def ground(
    cluster: Cluster, lab: Lab, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Ground]:
    """As the others', and the cluster is asked how it is while two machines are dead."""

    def asked(entry: Entry) -> None:
        said(entry)
        if entry.rung == "two machines" and entry.kind != "return" and not entry.error:
            assert "only one replica is left of" in until(cluster, "last stand")[0]["headline"]

    with loaded(cluster, lab, tmp_path_factory.mktemp("five"), asked) as it:
        yield it


@pytest.mark.parametrize("pair", PAIRS, ids="{0[0]}-{0[1]}".format)
def test_after_two_machines_die_every_partition_takes_writes_again(
    ground: Ground, pair: tuple[int, int]
) -> None:
    """And min ISR is what it was once both are back."""
    names = list(ground.cluster.hosts)
    faults.strike(ground, Planned("power cuts at once", tuple(names[number] for number in pair)))
    topics = ask.topics(ground.cluster)["topics"]
    lowered = [n for n, of in topics.items() if of["settings"]["min.insync.replicas"] != "2"]
    assert not lowered


def test_no_acknowledged_record_is_missing_or_there_twice(ground: Ground, figure: Figure) -> None:
    nothing_is_lost(ground)
    for one in ladder.figures(ground.entries, []):
        figure(f"five brokers: {one.rung.name}, median of {one.count}", one.median, one.rung.median)
        figure(f"five brokers: {one.rung.name}, worst", one.worst, one.rung.worst)
