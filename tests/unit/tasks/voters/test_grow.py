"""`move-voter` on KRaft, in a model of its steps: each link that a deploy or a roll moves is one.

The command's own loop and decisions run. After every step the model checks the invariants, and asks
what the other commands would do.
"""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import replace
from functools import cache
from itertools import combinations
from types import SimpleNamespace

import pytest
from rich.console import Console

from standfastctl import connect
from standfastctl.cluster.model import CONTROLLER
from standfastctl.cluster.observed.seen import BARE, LastStand, Narrowed, SetSeen, VoterSeen
from standfastctl.cluster.plan.refused import _of_voters
from standfastctl.cluster.recovery import ensemble, losses
from standfastctl.cluster.status.verdict import verdict
from standfastctl.cluster.voters.growth import MOVE, growth, obstacle, within
from standfastctl.errors import CommandError, RefusedError
from standfastctl.request import Part
from standfastctl.tasks import midway
from standfastctl.tasks.roll.roll import Roll
from standfastctl.tasks.runner import Run
from standfastctl.tasks.voters import grow
from tests.unit import kraft_lab_base, world_base

FIVE = replace(kraft_lab_base.lab(), name="lab", security=None)  # as the machines of world_base
THREE = replace(FIVE, witnesses={})
NAMES = list(FIVE.voters)  # a list of n voters is the first n of them
LINKS = ("staged", "current", "good", "running")
LOCK = SimpleNamespace(keep=lambda: None)
whole = cache(lambda: world_base.World(FIVE).snapshot())


def members(size):
    return tuple(FIVE.controllers.values())[:size]


@cache
def files():
    sets = {str(size): world_base.voters_set(",".join(members(size))) for size in (3, 4, 5)}
    return {size: one.files["a"] for size, one in sets.items()}


def rolling(cluster):
    return SimpleNamespace(cluster=cluster, task="roll", missing=lambda _: ())


class Killed(Exception):
    pass


class Model:
    """`links` has the size of each list of a machine's controller, and `brokers` that of each
    broker. After `left` steps the command is killed, or with `fails` that restart is rolled back.
    """

    def __init__(self):
        self.links = {name: dict.fromkeys(LINKS, 3) for name in THREE.voters}
        self.brokers = dict.fromkeys(THREE.hosts, 3)
        self.leader, self.off, self.lagging = "kafka2", set(), set()
        self.left, self.fails, self.steps = 10**6, False, 0
        self.after = lambda: None

    def started(self):
        return [name for name, of in self.links.items() if "current" in of]

    def step(self, place, **changes):
        if not self.left:
            raise Killed
        self.left, self.steps = self.left - 1, self.steps + 1
        place.update(changes)
        sizes = [n for of in self.links.values() for link, n in of.items() if link != "staged"]
        assert max(sizes) - min(sizes) <= 1, "a list of three and one of five could meet"
        assert min(self.brokers.values()) >= len(self.started()), "a broker may miss the leader"
        self.after()

    def seen(self, *_):
        up = [name for name in NAMES if name in self.links and name not in self.off]
        runs = {name: self.links[name]["running"] for name in up if "running" in self.links[name]}
        counted = NAMES[: runs.get(self.leader, 0)]
        synced = len(runs.keys() & set(counted) - self.lagging) - 1
        voters = dict.fromkeys(NAMES, VoterSeen(complaint="refused"))
        for name, size in runs.items():
            state = "leader" if name == self.leader else "follower"
            voters[name] = VoterSeen(state * (name not in self.lagging), members(size), synced)
        machines = {}
        for name in up:
            own = SetSeen(**{link: str(n) for link, n in self.links[name].items()}, files=files())
            like = whole().machines[name]
            machines[name] = replace(like, sets={**like.sets, CONTROLLER: own})
        unasked = {n: "timed out" if n in self.off else BARE for n in NAMES if n not in up}
        return replace(whole(), voters=voters, machines=machines, unasked=unasked)

    def deploy(self, cluster, only=(), quiet=False, part=Part.ALL):
        assert cluster.moving
        assert not _of_voters(cluster, self.seen().machines, most=1)
        assert not self.off
        size = len(cluster.voters)
        for name in only or cluster.voters:
            self.step(self.links.setdefault(name, {}), staged=size)
        for name in only or cluster.voters:
            if part is not Part.BROKERS and "good" not in self.links[name]:
                self.step(self.links[name], current=size, running=size)
                self.step(self.links[name], good=size)

    def roll(self, _, cluster, chosen=lambda _: True, sets=None):
        """As a roll does: the controllers first, their leader last."""
        Roll.refuse(roll := rolling(cluster), seen := self.seen())
        assert seen.machines.keys() >= roll.cluster.voters.keys()
        chosen = chosen(SimpleNamespace(service=CONTROLLER))
        for name in sorted(roll.cluster.voters, key=lambda n: n == self.leader) * chosen:
            of = self.links[name]
            if set(of.values()) != {of["staged"]}:
                self.step(of, current=of["staged"])
                self.step(of, running=of["staged"])
                if self.fails and not self.left:
                    self.left = 1
                    self.step(of, current=of["good"], running=of["good"])
                self.step(of, good=of["staged"])
                self.leader = self.started()[-1] if name == self.leader else self.leader
        for name, size in self.brokers.items():
            if size != self.links[name]["staged"]:
                self.step(self.brokers, **{name: self.links[name]["staged"]})

    def grows(self, steps=10**6):
        """Run the command, and return whether it came to its end."""
        self.left = steps
        try:
            grow.grow(Run(FIVE, LOCK, console=Console(quiet=True)))
        except Killed:
            return False
        return True

    def is_grown(self):
        there = {n for of in (*self.links.values(), self.brokers) for n in of.values()}
        return there == {5} and self.started() == NAMES and "good" in self.links[NAMES[-1]]


@pytest.fixture
def it(monkeypatch):
    model = Model()

    monkeypatch.setattr(grow, "look", model.seen)
    monkeypatch.setattr(grow, "deploy", model.deploy)
    monkeypatch.setattr(grow, "SETTLES", 0)
    monkeypatch.setattr(grow.tasks, "rendered", lambda cluster: dict.fromkeys(cluster.nodes, ()))
    monkeypatch.setattr(grow, "roll_out", model.roll)
    return model


def anew(model):
    vars(model).update(vars(Model()))


def midway_with(model, there):
    """Kill the command as soon as `there` holds."""

    def kill():
        if there():
            raise Killed

    model.after = kill
    assert not model.grows()
    model.after = lambda: None


@pytest.mark.parametrize("fails", [False, True], ids=["killed", "rolled back"])
def test_stopped_at_each_step_it_resumes(it, fails):
    assert it.grows() and it.is_grown()
    for steps in range(it.steps):
        anew(it)
        it.fails = fails
        assert not it.grows(steps)
        it.fails = False
        assert it.grows()
        assert it.is_grown(), steps


def test_at_each_step_deploy_and_roll_refuse_and_status_names_the_way(it, capsys):
    def ask():
        if it.is_grown():
            return
        seen = it.seen()
        assert verdict(FIVE, seen, {}, {}).next == MOVE
        assert obstacle(FIVE, growth(FIVE, seen), seen) is None
        assert MOVE in _of_voters(FIVE, seen.machines, most=0)[0].instead
        reverted = within(THREE, seen)
        assert "only adds voters" in _of_voters(THREE, reverted.machines, most=0)[0].why
        assert verdict(THREE, reverted, {}, {}).next.startswith("keep every voter's id")
        for cluster, at in ((FIVE, seen), (THREE, reverted)):
            with pytest.raises(OSError) as refusal:
                Roll.refuse(rolling(cluster), at)
            assert "move-voter" in f"{refusal.value} {refusal.value.next}"

    assert verdict(FIVE, it.seen(), {}, {}).next == MOVE
    assert growth(THREE, within(THREE, it.seen())) is None
    it.after = ask
    assert it.grows()
    assert verdict(FIVE, it.seen(), {}, {}).state == "full"


def test_at_each_step_a_last_stand_counts_every_voter_that_may_vote(it):
    """Whichever machines die, it asks for each to be off, or the rest elects by itself."""

    def strike():
        started = it.started()
        for up in (up for size in (1, 2, 3) for up in combinations(started, size)):
            it.off = set(started) - set(up)
            found = growth(FIVE, it.seen())
            now = found.now if found else FIVE
            assert list(now.voters) == started or NAMES[len(started)] not in it.links
            sights = {n: ensemble.Sight("off" * (n not in up), holds=True) for n in now.voters}
            plan = ensemble.last_stand(now, up[0], sights)
            if isinstance(plan, ensemble.Narrow):
                assert set(plan.dead) >= it.off
            else:
                for size in (it.links[name]["running"] for name in up):
                    assert 2 * len(set(up) & set(NAMES[:size])) > size, (up, plan)
        it.off = set()

    it.after = strike
    assert it.grows()


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("steps", [0, 9, 20, 30])
def test_nothing_goes_on_while_a_machine_is_down(it, name, steps):
    it.grows(steps)
    before, it.off = it.steps, {name}
    with pytest.raises(CommandError, match=f"{name} is unreachable"):
        it.grows()
    assert it.steps == before


def test_the_fifth_voter_waits_until_the_fourth_has_caught_up(it):
    midway_with(it, lambda: all(of.get("good") == 4 for of in it.links.values()))
    it.lagging = {"witness1"}
    with pytest.raises(CommandError):
        it.grows()
    assert "witness2" not in it.links


def test_a_silent_newcomer_is_counted_and_one_at_a_new_address_is_replaced(it):
    midway_with(it, lambda: "witness1" in it.links)
    assert list(growth(FIVE, it.seen()).now.voters) == NAMES[:3]
    assert growth(FIVE, it.seen()).now.leaving == (FIVE.witnesses["witness1"].address,)
    it.off = {"witness1"}
    assert list(growth(FIVE, it.seen()).now.voters) == NAMES[:4]
    it.off = set()
    del it.links["witness1"]
    moved = replace(FIVE.witnesses["witness1"], address="198.18.0.16")
    cluster = replace(FIVE, witnesses={**FIVE.witnesses, "witness1": moved})
    assert verdict(cluster, it.seen(), {}, {}).next == "standfastctl replace witness1"
    assert obstacle(cluster, growth(cluster, it.seen()), it.seen())


def test_a_host_that_is_destroyed_midway_is_replaced_with_the_list_of_the_step(it):
    midway_with(it, lambda: it.links["kafka1"]["good"] == 4)
    del it.links["kafka3"]
    seen = it.seen()
    seen = replace(seen, brokers={n: of for n, of in seen.brokers.items() if n != "kafka3"})
    now = growth(FIVE, seen).now
    assert losses.to_replace(now, within(now, seen)) == ["kafka3"]
    assert verdict(FIVE, seen, {}, {}).next == "standfastctl replace kafka3"
    assert (list(now.voters), _of_voters(now, seen.machines, most=1)) == (NAMES[:4], [])


def test_a_host_that_returns_from_an_old_snapshot_is_stopped_and_then_updated(it):
    assert it.grows()
    it.links["kafka1"] = dict.fromkeys(LINKS, 3)
    stop = "systemctl stop kafka-controller.service on kafka1"
    assert verdict(FIVE, it.seen(), {}, {}).next.startswith(stop)
    with pytest.raises(CommandError):
        it.grows()
    del it.links["kafka1"]["running"]  # as its gate does
    assert verdict(FIVE, it.seen(), {}, {}).next == MOVE
    it.step = lambda place, **changes: place.update(changes)
    assert it.grows() and it.is_grown()


def test_outdated_hosts_are_started_though_a_last_stand_waits_for_them(it, monkeypatch):
    assert it.grows()
    it.links["kafka1"], ran = dict.fromkeys(LINKS[:3], 3), []

    def look(_):
        seen = it.seen()
        units = {"kafka.service": {"ActiveState": "activating"}}
        seen.machines["kafka1"] = replace(seen.machines["kafka1"], units=units)
        stand = None if ran else LastStand(3, 1.0)
        return replace(seen, registry=replace(seen.registry, last_stand=stand))

    monkeypatch.setattr(grow, "look", look)
    monkeypatch.setattr(
        grow.tasks, "rendered", lambda _: {"kafka1": kraft_lab_base.sets("kafka1").values()}
    )
    monkeypatch.setattr(connect, "run", lambda _, name, line: ran.append((name, line.split()[-1])))
    it.step = lambda place, **changes: place.update(changes)
    assert it.grows() and it.is_grown()
    assert ran == [("kafka1", "kafka.service'")]


def test_during_a_last_stand_it_refuses_and_a_rejoin_ends_with_the_list_of_the_step(it):
    midway_with(it, lambda: it.links["kafka1"]["good"] == 4)
    seen, record = it.seen(), Narrowed((1, 2, 3), 1.0, "ops", 1, 1)
    seen.machines["kafka1"] = replace(seen.machines["kafka1"], ensemble=record)
    found = growth(FIVE, seen)
    assert "last stand" in obstacle(FIVE, found, seen).what
    assert verdict(FIVE, seen, {}, {}).next == "standfastctl rejoin witness1"
    inside = ensemble.Sight("", record, "follower", frozenset(record.voters), True)
    sights = {**dict.fromkeys(NAMES[:3], inside), "witness1": ensemble.Sight()}
    assert ensemble.rejoin(found.now, "witness1", sights).ends


@pytest.mark.parametrize("inventory", [FIVE, THREE], ids=["as it was", "reverted"])
def test_a_repair_acts_on_the_voters_that_there_are_or_refuses(it, inventory, monkeypatch):
    midway_with(it, lambda: "witness1" in it.started())
    monkeypatch.setattr(midway.ask, "everything", lambda *_, **__: {})
    monkeypatch.setattr(midway, "snapshot", lambda _: within(inventory, it.seen()))
    with pytest.raises(RefusedError) if inventory is THREE else nullcontext():
        now = midway.count_voters(inventory, "last-stand")
        assert (list(now.voters), now.joining, now.moving) == (NAMES[:4], 4, True)


def test_a_dry_run_shows_the_steps_and_a_removal_is_refused(it, fake):
    fake.cluster = FIVE
    shown = fake.run("move-voter --dry").out
    assert all(f"{name} comes" in shown for name in NAMES[3:]) and not it.steps
    assert fake.run("move-voter --yes").code == 0 and it.is_grown()
    assert "nothing to move" in fake.run("move-voter --yes").out
    fake.cluster = THREE
    assert "would stay registered" in fake.run("move-voter --yes").err


def test_the_new_voters_get_their_roles(it, fake):
    fake.cluster = FIVE
    fake.give_role("all")
    assert (fake.run("move-voter --yes").code, fake.got("^role")) == (0, list(NAMES[3:]))
