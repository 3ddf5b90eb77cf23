"""What the roll and the status make of a cluster that runs both quorums."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

from standfastctl.cluster.migration import phases
from standfastctl.cluster.monitoring import rules
from standfastctl.cluster.observed.seen import Partition, TopicSeen, TopicsSeen, VoterSeen
from standfastctl.cluster.roll import gates
from standfastctl.cluster.roll.due import Due, following
from standfastctl.cluster.status import causes, notes, way_back
from tests.unit import migration_base as base
from tests.unit.migration_base import COPY, FINAL, MOVED, RETURNING, START, at, machine

both = pytest.mark.parametrize("move", [COPY, MOVED], ids=["controllers", "zookeeper"])


def seen(move, down=""):
    """kafka1 leads the quorum that is asked, witness1 the second. That has no voter on `down`."""

    def voters(of, leader):
        members = tuple(of.members.values())
        found = dict.fromkeys(of.voters, VoterSeen("follower", members))
        return found | {leader: VoterSeen("leader", members, 4)}

    beside = voters(at(move).beside, "witness1")
    if down:
        beside[down] = VoterSeen(complaint="is silent")
    there = base.seen(kafka1=machine(move))
    return replace(there, voters=voters(at(move), "kafka1"), beside=beside)


def step(host, service):
    return Due(host, service, f"{service}.service", "restart", "new", "old", (), {}, False)


def silent(findings):
    return any("is silent" in str(finding) for finding in findings)


@both
def test_an_ill_voter_of_the_second_quorum_stops_every_restart_but_its_own(move):
    cluster, ill = at(move), seen(move, "kafka1")
    own = step("kafka1", cluster.beside.quorum.service)
    assert gates.quorums(cluster, seen(move)) == []
    for other in (step("kafka1", "kafka"), step("kafka1", cluster.quorum.service)):
        assert silent(gates.before(cluster, ill, other))
        assert silent(gates.around(cluster, ill, other, ill))
        assert not silent(gates.after(cluster, ill, other, ill))
    assert not silent(gates.before(cluster, ill, own))
    assert silent(gates.after(cluster, ill, own, ill))


@both
def test_each_quorums_own_leader_restarts_last(move):
    for of, first in ((at(move), "witness1"), (at(move).beside, "kafka1")):
        left = [step(name, of.quorum.service) for name in base.NAMES]
        assert following(at(move), left, seen(move)).host == first


@both
def test_the_status_names_a_voter_of_the_second_quorum_unless_its_machine_is_down(move):
    ill, up = seen(move, "kafka2"), SimpleNamespace(away=())
    (found,) = causes.beside(at(move), ill, up)
    assert found.what.startswith(f"{at(move).beside.quorum.title} is not serving on kafka2,")
    assert causes.beside(at(move), seen(move), up) == []
    assert causes.beside(at(move), ill, SimpleNamespace(away=("kafka2",))) == []


def test_the_status_notes_the_machines_stage_whatever_this_control_node_knows():
    def noted(cluster, there):
        return notes.migrating(cluster, base.seen(kafka1=machine(there)))

    zookeeper = base.inventories()[0]
    assert noted(zookeeper, START) == []
    assert noted(at(FINAL), FINAL)[0].what == f"the cluster is at {phases.named(FINAL)}"
    assert "two dead machines stop" in noted(replace(at(MOVED), witnesses={}), MOVED)[0].what
    for cluster in (zookeeper, at(COPY)):
        (found,) = noted(cluster, MOVED)
        assert phases.named(MOVED) in found.what
        assert "may query the wrong quorum" in found.what


@pytest.mark.parametrize("move", phases.CHANGES, ids=phases.named)
def test_no_roll_waits_for_a_preferred_leader_that_may_be_unable_to_lead(move):
    topics = TopicsSeen({"t": TopicSeen("t", (Partition(2, (1, 2, 3), (1, 2, 3)),))})
    assert bool(gates.led(at(move), topics)) == (move not in (COPY, RETURNING))


@pytest.mark.parametrize("move", [START, MOVED], ids=phases.named)
def test_the_status_advises_a_last_stand_only_where_there_is_one(move, monkeypatch):
    monkeypatch.setattr(way_back.losses, "holders", lambda *_: ["kafka1"])
    monkeypatch.setattr(way_back.losses, "has_log", lambda *_: True)
    there = base.seen(**dict.fromkeys(at(move).voters, machine(move)))
    explain = SimpleNamespace(led=False, new=[])
    found = way_back._no_data(at(move), there, explain)
    found += way_back._silent(at(move), there, explain, ["kafka2"])
    assert ["standfastctl last-stand" in cause.do for cause in found] == [move == START] * 2


@pytest.mark.parametrize("move", phases.CHANGES, ids=phases.named)
def test_a_monitor_has_the_rules_of_each_quorum_that_runs(move):
    (group,) = rules.rules(at(move))["groups"]
    causes = {rule["annotations"]["runbook_url"].partition("#")[2] for rule in group["rules"]}
    running = {"zookeeper", "kafka-controller"} & set(base.sets(move))
    assert {of for of in ("zookeeper", "kafka-controller") if f"hang-{of}" in causes} == running
