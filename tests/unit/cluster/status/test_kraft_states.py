"""What status, a roll and a reboot make of the states that only KRaft has."""

from __future__ import annotations

import io
from dataclasses import replace
from typing import Any

import pytest
from rich.console import Console

from standfastctl.cluster.health import machines as machine_health
from standfastctl.cluster.maintenance import due as maintenance
from standfastctl.cluster.model import CONTROLLER
from standfastctl.cluster.observed.seen import Listener, Snapshot
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.roll import gates
from standfastctl.cluster.roll.due import MACHINE, Due, following
from standfastctl.tasks.status.screen import screen
from standfastctl.tasks.status.status import Status, as_object, judged
from tests.unit import kraft_lab_base as base
from tests.unit import snapshots_base as captured

LAB = base.lab()
UNIT = LAB.quorum.unit
SETS = {name: list(base.sets(name).values()) for name in LAB.nodes}
MEMBERS = list(LAB.members.values())
SILENT = {"complaint": "does not answer (Connection refused)"}
Answers = dict[str, Any]


def healthy() -> Answers:
    """A lab's stored answers, with controllers in the place of ZooKeeper; witness1 is active."""
    found = captured.answers("healthy")
    for machine in found["machines"].values():
        for part in ("units", "processes"):
            machine[part][UNIT] = machine[part].pop("zookeeper.service")
        machine["voter_cluster_id"] = "abc"
    follower = {"state": "follower", "members": MEMBERS, "synced": None, "trouble": ""}
    found["voters"] = {name: dict(follower) for name in LAB.voters}
    found["voters"]["witness1"] |= {"state": "leader", "synced": 4}
    found["registry"] = {
        "brokers": dict(found["brokers"]["kafka1"]["brokers"]), "fenced": [], "cluster_id": "abc",
        "controller": 1004, "last_stand": None, "features": {},
    }  # fmt: skip
    return found


def seen(answers: Answers) -> Snapshot:
    """With the sets that the inventory renders."""
    found = snapshot(answers)
    machines = {
        name: replace(machine, sets=base.machine(name).sets, monotonic=machine.monotonic + 600)
        for name, machine in found.machines.items()
    }
    return replace(found, machines=machines)


def status(answers: Answers) -> Status:
    found = judged(LAB, SETS, "", seen(answers))
    Console(file=(drawn := io.StringIO()), width=200).print(screen(found, 200))
    assert "zookeeper" not in drawn.getvalue().lower()
    return found


def stop(answers: Answers, *names: str) -> None:
    for name in names:
        answers["voters"][name] = SILENT
        answers["machines"][name]["units"][UNIT]["ActiveState"] = "inactive"
        answers["voters"]["witness1"]["synced"] -= 1


def lag(answers: Answers) -> None:
    answers["voters"]["kafka2"] |= {"state": "", "trouble": "has not caught up"}
    answers["voters"]["witness1"]["synced"] = 3


def lose_quorum(answers: Answers, stopped=("kafka3", "witness2", "kafka2")) -> None:
    stop(answers, *stopped)
    for name in answers["voters"].keys() - stopped:
        answers["voters"][name] |= {"state": "", "synced": None}
    answers["registry"] = {"complaint": "no KRaft voter serves"}


def unlist(answers: Answers, *fenced: int) -> None:
    del answers["registry"]["brokers"]["2"]
    answers["registry"]["fenced"] = list(fenced)
    for topic in answers["topics"]["topics"].values():
        topic["partitions"] = [[1, replicas, [1, 3]] for _, replicas, _ in topic["partitions"]]


def step(host: str, service: str) -> Due:
    return Due(host, service, f"{service}.service", "restart", "new", "old")


def test_a_healthy_cluster_is_full_and_its_json_keeps_its_keys() -> None:
    found = as_object(status(healthy()))
    assert (found["state"], found["causes"]) == ("full", [])
    assert [name for name, host in found["hosts"].items() if host["controller"]] == ["witness1"]
    assert found["hosts"]["witness1"]["zookeeper"] == "leader"


STATES = {
    "stopped": (
        lambda a: stop(a, "kafka1"),
        "kafka-controller on kafka1 is stopped; next: systemctl start kafka-controller.service",
    ),
    "lagging": (lag, "kafka-controller on kafka2 has not caught up, although"),
    "other voters": (
        lambda a: a["voters"]["kafka2"].update(members=MEMBERS[:3]),
        "on kafka2 has a voter list that differs from the inventory; next: standfastctl move-voter",
    ),
    "no quorum": (lose_quorum, "KRaft has no quorum: 2 of 5 voters are reachable, 3 are needed"),
    "no leader": (
        lambda a: lose_quorum(a, ["kafka3"]),
        "KRaft has no quorum: 4 of 5 voters are reachable, but none is the leader",
    ),
    "fenced": (lambda a: unlist(a, 2), "kafka on kafka2 is fenced, and leads no partitions"),
    "unregistered": (unlist, "its probe restarts it; if it persists: systemctl kill --signal=KILL"),
    "unreadable": (
        lambda a: a["registry"].pop("brokers"),
        "KRaft's metadata could not be read: an invalid response",
    ),
}


@pytest.mark.parametrize("state", STATES)
def test_a_state_has_its_cause_and_next_step(state: str) -> None:
    change, line = STATES[state]
    change(answers := healthy())
    found = status(answers).verdict
    assert found.state == "degraded" and line in found.line


@pytest.mark.parametrize("state", sorted(STATES.keys() - {"other voters"}))
def test_no_other_controller_restarts_in_such_a_state(state: str) -> None:
    STATES[state][0](answers := healthy())
    assert gates.before(LAB, seen(answers), step("witness1", CONTROLLER))
    assert gates.before(LAB, seen(healthy()), step("witness1", CONTROLLER)) == []


@pytest.mark.parametrize("state", ["lagging", "other voters"])
def test_a_restarted_controller_is_not_healthy_in_such_a_state(state: str) -> None:
    own = replace(
        step("kafka2", CONTROLLER), fingerprint=base.sets("kafka2")[CONTROLLER].fingerprint
    )
    STATES[state][0](answers := healthy())
    assert gates.after(LAB, seen(answers), own, seen(answers))
    assert gates.after(LAB, seen(healthy()), own, seen(healthy())) == []


def test_the_registration_of_a_broker_that_is_gone_is_a_note() -> None:
    (answers := healthy())["registry"]["fenced"] = [9]
    found = status(answers).verdict
    assert found.state == "full" and found.next.endswith("--id 9")


@pytest.mark.parametrize(
    ("order", "services"), [(following, (CONTROLLER, "kafka")), (maintenance.following, (MACHINE,))]
)
def test_the_active_controller_is_the_last_voter(order: Any, services: tuple[str, ...]) -> None:
    left = [step(n, s) for s in services for n in LAB.nodes if s != "kafka" or n in LAB.hosts]
    taken, now = [], seen(healthy())
    while one := order(LAB, left, now):
        left.remove(one)
        taken.append(one.host)
    assert taken[:5] == ["witness2", "kafka1", "kafka2", "kafka3", "witness1"]


def test_a_controller_listens_at_one_port_whether_it_leads_or_not() -> None:
    machine, witness = seen(healthy()).machines["witness1"], LAB.nodes["witness1"]
    own = machine.processes[UNIT].pid
    places = [
        Listener(witness.address, 9093, "java", own),
        Listener("127.0.0.1", 9143, "java", own),
    ]
    for leads in (True, False):
        found = machine_health.ports(LAB, witness, leads, replace(machine, listeners=(*places,)))
        assert [one.what for one in found] == [f"{witness.address}:9140"]
