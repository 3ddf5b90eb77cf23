"""The steps of `standfastctl move-voter`, on machines that only remember what was done to them."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster, Firewall
from standfastctl.cluster.roll.due import Due
from standfastctl.cluster.voters import commands
from standfastctl.cluster.voters.between import voters_of
from standfastctl.cluster.voters.steps import Voters
from standfastctl.errors import RefusedError
from standfastctl.tasks.voters import move
from standfastctl.tasks.voters.move import Voting
from tests.unit.verify_base import lab

FIVE = lab()
THREE = replace(FIVE, witnesses={})
NAMES = {v.address: name for name, v in FIVE.voters.items()}
MOVED = replace(
    FIVE,
    witnesses={
        "witness1": FIVE.witnesses["witness1"],
        "witness3": replace(
            FIVE.witnesses["witness2"], name="witness3", address="198.18.0.16", voter_id=6
        ),
    },
)

FIVE_AND_MORE = {name: v.address for of in (FIVE, MOVED) for name, v in of.voters.items()}


class World:
    """The list of voters that each machine's voter runs with; `left` is how many things may be done
    before the command is interrupted.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.lists: dict[str, Voters] = dict.fromkeys(cluster.voters, voters_of(cluster))
        self.done: list[str] = []
        self.leader = list(cluster.voters)[-1]
        self.left = 10**6
        self.let_in: set[str] = set()  # whom the firewalls do

    def do(self, what: str) -> None:
        if not self.left:
            raise KeyboardInterrupt
        self.left -= 1
        self.done.append(what)

    def look(self, _: Cluster) -> set[Voters]:
        return set(self.lists.values())

    def deploy(self, cluster: Cluster, relays: bool = True) -> None:
        """What does not run yet begins, with the list of now."""
        assert cluster.moving is not relays
        self.do("deploy")
        self.let_in = {*(node.address for node in cluster.nodes.values()), *cluster.leaving}
        for name in cluster.voters:
            self.lists.setdefault(name, voters_of(cluster))

    def run(self, _: Cluster, name: str, command: str, seconds: float) -> str:
        if command == commands.AGAIN:
            self.do(f"{name} leads no more")
            self.leader = "kafka1"
        elif command == commands.empty():
            self.do(f"{name} is empty")
            self.lists.pop(name, None)
        else:
            self.do(f"{name} is retired")
        return ""

    def roll(self, of: Voting) -> None:
        """The leader last, as a roll does it."""
        wanted = voters_of(of.cluster)
        assert self.leader in of.cluster.voters, "who has the new list could not follow the leader"
        stale = [name for name in of.cluster.voters if self.lists[name] != wanted]
        for name in sorted(stale, key=lambda n: n == self.leader):
            of.count = sum(self.lists[n] != wanted for n in stale)
            of.take(Due(name, "zookeeper", "", "restart", "", None))
            assert len(self.look(of.cluster)) <= 2, "three lists count at once"

    def restart(self, of: Voting, step: Due) -> None:
        """A roll's step: the voter reads its new list."""
        self.do(f"{step.host} learns")
        assert {FIVE_AND_MORE[name] for name in self.lists} <= self.let_in, "one is shut out"
        self.lists[step.host] = voters_of(of.cluster)
        of.done.append(step)


@pytest.fixture
def world(fake, monkeypatch: pytest.MonkeyPatch) -> Iterator[World]:
    it = World(FIVE)

    def modes(question: Any, servers: dict[str, str], _: float) -> dict[str, Any]:
        name = next(n for at, n in names.items() if servers[""].startswith(f"{at}:"))
        if question is move._members:
            return {"": it.lists.get(name)}
        return {"": "leader" if it.leader == name else "follower"}

    names = {**NAMES, "198.18.0.16": "witness3"}
    silent = SimpleNamespace(voters={})
    for name, stub in (("look", it.look), ("deploy", it.deploy), ("snapshot", lambda _: silent)):
        monkeypatch.setattr(move, name, stub)
    monkeypatch.setattr(move.ask, "everything", lambda *_: {})
    monkeypatch.setattr(move.questions, "each", modes)
    monkeypatch.setattr(move.tasks, "rendered", lambda _: {})
    monkeypatch.setattr(connect, "run", it.run)
    monkeypatch.setattr(Voting, "complete", lambda self: it.roll(self))
    monkeypatch.setattr(move, "roll_out", lambda *_, **__: None)
    monkeypatch.setattr(move, "named", lambda *_: NAMES)
    monkeypatch.setattr(move, "refusal", lambda *_: None)  # test_before.py
    monkeypatch.setattr(move.Roll, "take", lambda self, step: it.restart(self, step))
    yield it


@pytest.fixture
def moved(fake, world):
    """Runs the command for an inventory, and returns its exit code."""

    def moved(cluster, words="--yes", *typed):
        fake.cluster = replace(cluster, lab=None)
        return fake.run(f"move-voter {words}", *typed).code

    return moved


def test_a_witness_moves_and_the_old_one_stops_before_the_last_learns_of_it(world, moved):
    assert moved(MOVED) == 0
    assert set(world.lists.values()) == {voters_of(MOVED)}
    assert world.done[:2] == ["witness3 is empty", "deploy"]
    last = ["witness2 leads no more", "kafka2 learns", "kafka3 learns", "witness1 learns"]
    gone = ["witness2 is empty", "witness2 is retired", "kafka1 learns"]
    assert [d for d in world.done if d in (*last, *gone)][-len(gone) :] == gone
    assert "witness2 leads no more" in world.done


def test_once_the_old_one_is_stopped_no_firewall_lets_it_in(world, moved):
    walled = replace(MOVED, firewall=Firewall(controllers=("198.18.0.1",)))
    assert moved(walled) == 0
    assert world.done[-1] == "deploy"
    assert world.let_in == {node.address for node in walled.nodes.values()}


@pytest.mark.parametrize("wanted", [THREE, MOVED], ids=["three", "moved"])
def test_interrupted_anywhere_and_run_again_it_ends_well(world, moved, wanted):
    gone = [name for name, v in FIVE.voters.items() if v not in wanted.voters.values()]
    for after in range(40):
        fresh = World(FIVE)
        vars(world).update(vars(fresh))
        world.left = after
        if moved(wanted) == 130:
            world.left = 10**6
            assert moved(wanted) == 0
        assert set(world.lists.values()) == {voters_of(wanted)}
        assert set(world.lists) == set(wanted.voters)
        assert all(f"{name} is retired" in world.done for name in gone)


def test_without_consent_nothing_changes(world, moved):
    assert (moved(MOVED, "--dry"), moved(MOVED, "", "n"), world.done) == (0, 1, [])


def test_a_voter_that_the_inventory_no_longer_names_is_locked_too(fake, moved):
    assert (moved(MOVED), set(fake.locked)) == (0, set(FIVE_AND_MORE))


def test_a_joining_voter_that_serves_already_keeps_its_data(world, moved):
    world.lists["witness3"] = voters_of(FIVE) | voters_of(MOVED)
    assert moved(MOVED) == 0
    assert "witness3 is empty" not in world.done


@pytest.mark.parametrize("before", [[], [None]], ids=["at once", "after the question"])
def test_what_cannot_be_done_changes_nothing(fake, world, moved, before):
    refusals = iter([*before, RefusedError("witness2 does not answer", "ssh")])
    fake.patch(move, "refusal", lambda *_: next(refusals))
    assert (moved(MOVED), world.done) == (1, [])


def test_only_the_new_voter_gets_its_roles(world, moved, fake):
    fake.give_role("all")
    assert (moved(replace(MOVED, roles=fake.cluster.roles)), fake.got("^role")) == (0, ["witness3"])
