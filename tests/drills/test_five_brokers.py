"""Two of five brokers lose power.

The tests go on from each other, in the order of this file, under one load.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing

import pytest

from drills import faults
from drills.faults.machines import back
from drills.ground import Entry, Ground
from drills.judge import ladder
from drills.plan import Planned
from standfastctl.cluster.model import Cluster
from standfastctl.demo.voters import voters_of
from standfastctl.demo.voters.base import Registered
from standfastctl.demo.wait import LONG, NotYet, now, wait_until
from standfastctl.lab.machine import Lab
from standfastctl.queries import ask
from tests.drills.common import loaded, nothing_is_lost, said
from tests.lab.common import Figure, until

PAIRS = [(0, 1), (2, 4)]  # the guardian's unit tests have every state of five brokers
pytestmark = pytest.mark.lab("deployed", zookeeper="long", kraft="long", on="five")


@pytest.fixture(scope="module")
def ground(
    cluster: Cluster, lab: Lab, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Ground]:
    """As the others', and the cluster is asked how it is while two machines are dead."""

    def asked(entry: Entry) -> None:
        said(entry)
        if entry.rung == "two machines" and entry.kind == "power cut" and not entry.error:
            assert "only one replica is left of" in until(cluster, "last stand")[0]["headline"]

    with loaded(cluster, lab, tmp_path_factory.mktemp("five"), asked) as it:
        yield it


def left_offline(it: Ground, dead: Sequence[str]) -> set[str]:
    """Wait until each partition has a live leader, or only dead replicas in sync. Returns those."""
    gone = {it.cluster.hosts[name].broker_id for name in dead}
    alive = {host.broker_id for host in it.cluster.hosts.values()} - gone
    with closing(voters_of(it.cluster)) as voters:

        def settled() -> Registered:
            seen = voters.registered()
            if set(seen.brokers) != alive:
                raise NotYet(f"registered are {seen.brokers}")
            for name, of in seen.isr.items():
                if of["leader"] not in alive and (of["leader"] >= 0 or alive & set(of["isr"])):
                    raise NotYet(f"{name}: {of}")
            return seen

        seen = wait_until(settled, LONG, "the controller's elections", every=0.5)
    return {name for name, of in seen.isr.items() if of["leader"] < 0}


def cut_on_zookeeper(it: Ground, dead: list[str]) -> None:
    """A partition with no live replica in sync may stay offline until the machines return: see
    "More than three brokers on ZooKeeper" in docs/internals/architecture.md. No other may.
    """
    stream = it.stream
    try:
        with it.fault("power cut", "two machines", dead) as entry:
            it.cut(*dead)
            struck, offline = now(), left_offline(it, dead)
            if offline:
                entry.kind = f"power cut that leaves {', '.join(sorted(offline))} offline"
            numbers = range(it.cluster.topics[stream.topic].partitions)
            led = {number for number in numbers if f"{stream.topic}/{number}" not in offline}

            def written() -> bool:
                stream.refresh()
                return led <= stream.history.since(struck + 1000).by_partition.keys()

            wait_until(written, LONG, "an acknowledgement in every partition that has a leader")
            entry.until = now()
            if not offline:
                stream.caught_up()
    finally:
        back(it, dead, "after a power cut")


@pytest.mark.parametrize("pair", PAIRS, ids="{0[0]}-{0[1]}".format)
def test_after_two_machines_die_every_partition_takes_writes_again(
    ground: Ground, pair: tuple[int, int]
) -> None:
    """And min ISR is what it was once both are back."""
    dead = [list(ground.cluster.hosts)[number] for number in pair]
    if ground.cluster.metadata == "zookeeper":
        cut_on_zookeeper(ground, dead)
    else:
        faults.strike(ground, Planned("power cuts at once", tuple(dead)))
    topics = ask.topics(ground.cluster)["topics"]
    lowered = [n for n, of in topics.items() if of["settings"]["min.insync.replicas"] != "2"]
    assert not lowered


def test_no_acknowledged_record_is_missing_or_there_twice(ground: Ground, figure: Figure) -> None:
    nothing_is_lost(ground)
    for one in ladder.figures(ground.entries, []):
        figure(f"five brokers: {one.rung.name}, median of {one.count}", one.median, one.rung.median)
        figure(f"five brokers: {one.rung.name}, worst", one.worst, one.rung.worst)
