"""A roll without a machine that is down for days: what goes on, and what has to wait for it."""

from __future__ import annotations

from dataclasses import replace

import pytest

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Partition, TopicSeen, TopicsSeen
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.roll import gates
from standfastctl.cluster.roll.due import MACHINE, PACKAGES, Due
from standfastctl.cluster.roll.without import held_back, waits
from tests.unit.snapshots_base import answers, seen
from tests.unit.verify_base import lab, sets

LAB = replace(lab(), without=frozenset({"kafka2"}))  # the machine that is dead there
DEAD = seen("machine-dead")
ON = [(host, s.service) for host in LAB.present for s in sets(host) if s.unit is not None]


def step(host: str, service: str, down: bool = False) -> Due:
    return Due(host, service, "", "restart", "", None, down=down)


def without(*names: str, voters: int = 5) -> Cluster:
    """The lab without these, of so many voters."""
    witnesses = dict(list(lab().witnesses.items())[: voters - 3])
    return replace(lab(), witnesses=witnesses, without=frozenset(names))


@pytest.mark.parametrize(("host", "service"), ON)
def test_all_goes_on_but_what_would_keep_records_out(host: str, service: str) -> None:
    due = replace(step(host, service), unit=LAB.units(host)[service])
    found = gates.before(LAB, DEAD, due)
    assert bool(found) == (service == "kafka"), found
    assert gates.around(LAB, DEAD, due, DEAD) == []
    assert gates.before(lab(), DEAD, due) or service in ("probe", "alert", "guardian", "metrics")


def test_what_has_to_wait_is_said_once_with_what_comes_first() -> None:
    assert held_back(LAB, DEAD.topics, ON) == [
        "kafka on kafka1 and kafka3 has to wait: partitions would fall below min ISR during the "
        "restart; switch kafka2 on first"
    ]


@pytest.mark.parametrize("service", [MACHINE, PACKAGES])
def test_a_whole_machine_waits_for_what_any_of_its_servers_would(service: str) -> None:
    found = {name for name in LAB.present if waits(LAB, DEAD.topics, name, service)}
    assert found == {"kafka1", "kafka3"}


@pytest.mark.parametrize(
    ("cluster", "opens"),
    [
        (without("witness1"), True),
        (without("witness1", "witness2"), False),
        (without("kafka2", voters=3), False),
        (without(voters=3), True),
    ],
)
def test_no_voter_is_restarted_where_a_quorum_would_go_with_it(
    cluster: Cluster, opens: bool
) -> None:
    assert (waits(cluster, TopicsSeen(), "kafka1", "zookeeper") == "") == opens
    assert waits(cluster, TopicsSeen(), "kafka1", "collector") == ""


def test_with_more_brokers_one_is_restarted_where_each_partition_keeps_its_min_isr() -> None:
    """A partition that the dead broker has no copy of loses one copy, as in any roll."""
    here = [Partition(1, (1, 3, 4), (1, 3, 4)), Partition(3, (3, 4, 2), (3, 4))]
    topics = TopicsSeen({"t": TopicSeen("t", tuple(here), {"min.insync.replicas": "2"})})
    assert waits(LAB, topics, "kafka1", "kafka") == ""
    assert waits(LAB, topics, "kafka3", "kafka")


def test_another_death_shuts_the_gates_as_ever() -> None:
    ill = seen("two-machines-dead")
    (other,) = [n for n in ill.unasked if n != "kafka2"]
    left = next(name for name in LAB.hosts if name in ill.machines)
    assert other not in LAB.without
    assert gates.before(LAB, ill, step(left, "collector"))


def test_a_machine_that_is_called_dead_and_is_not_shuts_them_too() -> None:
    """Its broker is registered, and ZooKeeper's leader has its voter as one follower more."""
    back = answers("healthy")
    del back["machines"]["kafka2"], back["voters"]["kafka2"], back["brokers"]["kafka2"]
    said = " ".join(map(str, gates.before(LAB, snapshot(back), step("witness1", "zookeeper"))))
    assert "kafka2: expected to be down (--without), found its broker is registered" in said
    assert "3 followers in sync, found 4" in said
