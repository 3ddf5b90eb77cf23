"""A roll on the way back to ZooKeeper, where a broker has lost a thread to the controller."""

from __future__ import annotations

from dataclasses import replace

import pytest

from standfastctl.cluster.migration import mute
from standfastctl.cluster.observed.seen import Partition, ProcessSeen, TopicSeen, TopicsSeen
from standfastctl.cluster.roll import gates
from standfastctl.cluster.roll.due import Due, due, following
from standfastctl.tasks.roll import step as stepping
from tests.unit import migration_base as base
from tests.unit import snapshots_base as captured
from tests.unit.migration_base import MOVED, RETURNED, RETURNING, at, machine

CLUSTER = at(RETURNED)
SETS = {name: list(base.sets(RETURNED, name).values()) for name in CLUSTER.hosts}
OUT = Partition(3, (1, 2, 3), (2, 3))  # broker 1 has restarted, and broker 3 does not take it back


def host(name, threads, runs=RETURNING):
    old, new = (machine(move, name).sets["kafka"] for move in (runs, RETURNED))
    sets = {"kafka": replace(old, staged=new.staged, files=old.files | new.files)}
    process = {"kafka.service": ProcessSeen(7, None, 0, "java", threads)}
    return replace(machine(RETURNED, name), sets=sets, processes=process)


def seen(threads, partition=OUT):
    machines = {"kafka1": host("kafka1", 2, RETURNED), "kafka2": host("kafka2", 4)}
    topics = TopicsSeen({"t": TopicSeen("t", (partition,), {"min.insync.replicas": "2"})})
    machines["kafka3"] = host("kafka3", threads)
    return replace(captured.seen("healthy"), machines=machines, topics=topics)


def step(name):
    return Due(name, "kafka", "kafka.service", "restart", "new", "old")


def about_replicas(findings):
    return [
        str(one)
        for one in findings
        if one.what == "t" or "expected all replicas in sync" in str(one)
    ]


@pytest.mark.parametrize(("threads", "ill"), [(4, []), (3, ["kafka3"]), (0, [])])
def test_only_a_migrating_broker_on_the_way_back_can_lack_a_thread(threads, ill):
    assert mute.hosts(CLUSTER, seen(threads)) == ill
    assert mute.hosts(at(MOVED), seen(threads)) == []


@pytest.mark.parametrize(("threads", "first"), [(4, "kafka2"), (3, "kafka3")])
def test_it_restarts_first_though_it_is_the_controller(threads, first):
    there = seen(threads)
    there = replace(there, registry=replace(there.registry, controller=3))
    found = following(CLUSTER, due(CLUSTER, SETS, there).values(), there)
    assert (found.host, mute.WHY in found.why) == (first, threads == 3)


@pytest.mark.parametrize("threads", [4, 3])
def test_a_replica_that_it_keeps_out_stops_neither_the_last_step_nor_its_own(threads):
    there = seen(threads)
    for gate in (gates.after, gates.around):
        assert bool(about_replicas(gate(CLUSTER, there, step("kafka1"), there))) == (threads == 4)
    assert bool(about_replicas(gates.before(CLUSTER, there, step("kafka3")))) == (threads == 4)
    assert about_replicas(gates.before(CLUSTER, there, step("kafka2")))


def test_a_replica_that_is_out_of_sync_with_another_leader_still_counts():
    there = seen(3, replace(OUT, leader=2))
    assert about_replicas(gates.after(CLUSTER, there, step("kafka1"), there))
    assert about_replicas(gates.before(CLUSTER, there, step("kafka3")))


@pytest.mark.parametrize(("move", "asked"), [(RETURNED, set(SETS)), (MOVED, {"kafka1"})])
def test_a_step_watches_the_other_brokers_at_that_stage_only(move, asked, monkeypatch):
    def everything(_, sets, *__, **___):
        return {"machines": {name: {"complaint": "asked"} for name in sets}}

    monkeypatch.setattr(stepping.ask, "everything", everything)
    stepper = stepping.Stepper(at(move), SETS, 0.0, None, None)
    assert stepper.look_at("kafka1", stepping.AROUND).unasked.keys() == asked
