"""Three to five guardians through whatever happens: deaths, returns, late looks, lost answers.

They are the real ones, with a quorum in memory and a clock that the test turns. KRaft has no
versions to refuse a stale write by, so there a write may also arrive any time later.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from standfastd.guardian import guardian
from standfastd.guardian.decide import ALONE
from standfastd.guardian.guardian import Config, Guardian
from standfastd.kraft import notes
from standfastd.kraft.image import TOPIC
from standfastd.quorum import kraft
from standfastd.quorum.interface import Action, Unknown
from standfastd.quorum.registry import RECORD
from standfastd.quorum.zookeeper import ZooKeeperQuorum
from tests.unit.controllers_base import Controller
from tests.unit.zookeeper_base import Client, Tree

WAS = {"a": {"min.insync.replicas": "2"}, "b": {"retention.ms": "7"}}
SAVED = {name: {key: own.get(key) for key in ALONE} for name, own in WAS.items()}
SESSION = 6.0  # seconds until a dead broker's registration goes
STARTING = 60.0  # the promised time
STEP = 0.5


class ZooKeeper:
    """The world's metadata in ZooKeeper."""

    def __init__(self) -> None:
        self.tree = Tree()

    def quorum(self) -> Any:
        made = ZooKeeperQuorum([], 0.0)
        made.client = Client(self.tree)
        return made

    def create(self, topic: str, replicas: Sequence[int], own: dict[str, str]) -> None:
        self.tree.put(f"/brokers/topics/{topic}", {"partitions": {"0": replicas}})
        self.tree.put(f"/config/topics/{topic}", {"version": 1, "config": own})
        self.in_sync(topic, replicas)

    def set(self, topic: str, key: str, value: str) -> None:
        own = {**self.own(topic), key: value}
        self.tree.put(f"/config/topics/{topic}", {"version": 1, "config": own})

    def register(self, number: int) -> None:
        self.tree.put(f"/brokers/ids/{number}", {})

    def expire(self, number: int) -> None:
        del self.tree.nodes[f"/brokers/ids/{number}"]

    def in_sync(self, topic: str, ids: Sequence[int]) -> None:
        self.tree.put(f"/brokers/topics/{topic}/partitions/0/state", {"leader": ids[0], "isr": ids})

    def isr(self, topic: str) -> list[int]:
        return list(self.tree[f"/brokers/topics/{topic}/partitions/0/state"]["isr"])

    def own(self, topic: str) -> dict[str, str]:
        return dict(self.tree[f"/config/topics/{topic}"]["config"])

    def record(self) -> Any:
        return self.tree[RECORD]

    def arrive(self, _: int) -> None:
        """A transaction that arrives late is refused by its versions."""


class KRaft:
    """The same in KRaft's metadata log. `held` has the writes that are still on their way."""

    def __init__(self) -> None:
        self.kafka, self.held = Controller(brokers=()), list[Any]()
        self.create, self.register = self.kafka.create, self.kafka.start
        self.delays, self.kafka.alter_configs = False, self._alter

    def quorum(self) -> Any:
        with patch.multiple(kraft, Controllers=lambda *_: self.kafka, HOME=Path("/nowhere")):
            return kraft.KRaftQuorum([])

    def set(self, topic: str, key: str, value: str) -> None:
        self.kafka.configure({(TOPIC, topic): {key: value}})

    def expire(self, number: int) -> None:
        self.kafka.write("FenceBroker", broker=number)

    def in_sync(self, topic: str, ids: Sequence[int]) -> None:
        self.kafka.change(topic, isr=ids, leader=ids[0])

    def isr(self, topic: str) -> list[int]:
        return list(self.kafka.partition(topic).isr)

    def own(self, topic: str) -> dict[str, str]:
        return dict(self.kafka.now.topics[topic].config)

    def record(self) -> Any:
        return notes.last_stand(self.kafka.now.notes)

    def _alter(self, changes: Any, _: float) -> None:
        if self.delays:
            self.delays = False
            self.held.append(changes)
            raise TimeoutError
        self.kafka.configure(changes)

    def arrive(self, which: int) -> None:
        if self.held:
            self.kafka.configure(self.held.pop(which % len(self.held)))


class Host:
    """One that is on: its guardian, since when, and which others were on meanwhile."""

    def __init__(self, world: World, number: int) -> None:
        self.world, self.number = world, number
        self.since, self.met = world.now, set[int]()
        self.restart()

    def restart(self) -> None:
        """The guardian's process begins anew."""
        nowhere = Path("/nowhere")
        config = Config(self.number, dict.fromkeys(self.world.hosts, ""), 2, True, *[nowhere] * 4)
        it: Any = Guardian(config, self.world.store.quorum())
        it._ask = lambda brokers: brokers.intersection(self.world.on)
        it._machines.watch, it._machines.watched_if_slow = lambda _: None, nullcontext
        it._show = it._log.take = lambda *_: None
        apply = it.quorum.apply
        it.quorum.apply = lambda action: self.world.applies(self, action, apply)
        self.guardian: Guardian = it


class World:
    """Some hosts with two topics: one has its copies on the first three, one on the last three."""

    def __init__(self, count: int, store: ZooKeeper | KRaft) -> None:
        self.hosts = tuple(range(1, count + 1))
        self.copies = {"a": self.hosts[:3], "b": self.hosts[-3:]}
        self.now = 1000.0
        self.store, self.in_sync, self.isr, self.own = store, store.in_sync, store.isr, store.own
        self.on: dict[int, Host] = {}
        self.dead: dict[int, float] = {}  # until when they are registered
        self.meanwhile: list[tuple[str, Any]] = []  # what happens before the next change is made
        self.acts: Host | None = None  # whose change is late
        self.lost = False  # the answer to the next change
        self.was = {name: dict(own) for name, own in WAS.items()}
        for name, own in WAS.items():
            store.create(name, self.copies[name], own)
        for number in self.hosts:
            self.boot(number)
        self.turns(1)

    # --- what happens ---

    def do(self, story: list[tuple[str, Any]]) -> None:
        """One after the other."""
        for what, of in story:
            getattr(self, what)(of)

    def die(self, number: int) -> None:
        if self.on.pop(number, None):
            self.dead[number] = self.now + SESSION

    def boot(self, number: int) -> None:
        if number not in self.on:
            self.dead.pop(number, None)
            self.store.register(number)
            self.on[number] = Host(self, number)

    def restart(self, number: int) -> None:
        if number in self.on:
            self.on[number].restart()

    def catch_up(self, topic: str) -> None:
        """All its copies that are on are in sync, where one of them can lead."""
        if set(self.isr(topic)) & self.on.keys():
            self.in_sync(topic, self.living(topic))

    def living(self, topic: str) -> list[int]:
        """The hosts with a copy that are on."""
        return [number for number in self.copies[topic] if number in self.on]

    def left(self, number: int) -> None:
        """It is the only one that lives on."""
        for other in set(self.hosts) - {number}:
            self.die(other)

    def cut(self, number: int) -> None:
        """The power fails on all; this one is the first to be back."""
        for other in self.hosts:
            self.die(other)
        self.boot(number)

    def edit(self, topic: str) -> None:
        """Somebody changes another setting."""
        self.was[topic]["retention.ms"] = str(self.now)
        self.store.set(topic, "retention.ms", str(self.now))

    def delay(self, _: int) -> None:
        """The next change times out, and is still on its way."""
        self.store.delays = True

    def arrive(self, which: int) -> None:
        self.store.arrive(which)
        self.noted()

    def late(self, happens: tuple[str, Any]) -> None:
        """The next change is made 1.5 s after its look, and this happens before."""
        self.meanwhile.append(happens)

    def lose(self, _: int) -> None:
        self.lost = True

    def turns(self, count: int, step: float = STEP) -> None:
        """Looks of all guardians."""
        for _ in range(count):
            self.now += step
            for number in [n for n, until in self.dead.items() if until <= self.now]:
                del self.dead[number]
                self.store.expire(number)
                for topic in WAS if self.on else ():
                    left = [n for n in self.isr(topic) if n in self.on]
                    self.in_sync(topic, left or self.isr(topic))
            for host in [host for host in self.on.values() if host is not self.acts]:
                host.met |= self.on.keys() - {host.number}
                with suppress(Unknown):
                    host.guardian.turn()
                self.noted()

    def applies(self, host: Host, action: Action, apply: Any) -> None:
        record = self.store.record() or {"topics": ()}
        for name in action.topics.keys() - set(record["topics"]) if action.do == "lower" else ():
            for last in map(self.on.__getitem__, self.living(name)):
                waited = self.now - last.since >= STARTING
                assert waited or last.met & set(self.copies[name]), "others may be starting as well"
        if self.meanwhile:
            happens, self.meanwhile, self.acts = self.meanwhile, [], host
            self.do(happens)
            self.now += 1.5
            self.acts = None
        apply(action)
        self.noted()
        if self.lost:
            self.lost = False
            raise Unknown("no answer")

    # --- what must be ---

    def noted(self) -> None:
        """At any instant: a topic is as it was, or lowered and noted as it was."""
        record = self.store.record()
        for name, was in self.was.items():
            if self.own(name) != was:
                assert self.own(name) == {**was, **ALONE}
                assert record is not None, "lowered, and nobody knows what it was"
                assert record["topics"][name] == SAVED[name]


@contextmanager
def world(count: int, store: type[ZooKeeper | KRaft]) -> Iterator[World]:
    clock = SimpleNamespace(now=lambda: 0.0)
    clock.monotonic = clock.time = lambda: clock.now()
    with patch.object(guardian, "time", clock):
        it = World.__new__(World)
        clock.now = lambda: it.now
        it.__init__(count, store())  # type: ignore[misc]
        yield it


ON_TOPICS = st.tuples(st.sampled_from(["catch_up", "catch_up", "edit"]), st.sampled_from(list(WAS)))
TURNS = st.tuples(st.just("turns"), st.sampled_from([1, 3, 16]))
ON_THE_WAY = st.tuples(st.sampled_from(["delay", "arrive"]), st.integers(0, 1))


def stories(count: int) -> st.SearchStrategy[tuple[int, list[tuple[str, Any]]]]:
    """What may befall so many hosts, one thing after the other."""
    on_hosts = st.tuples(
        st.sampled_from(["left", "cut", "die", "die", "boot", "boot", "restart", "lose"]),
        st.integers(1, count),
    )
    late = st.tuples(st.just("late"), st.one_of(on_hosts, ON_TOPICS, st.just(("turns", 1))))
    happens = st.one_of(on_hosts, ON_TOPICS, TURNS, TURNS, late, ON_THE_WAY)
    return st.tuples(st.just(count), st.lists(happens, max_size=16))


@settings(deadline=None, derandomize=True, max_examples=120)
@given(st.integers(3, 5).flatmap(stories))
def test_whatever_happens_ends_well(story: tuple[int, list[tuple[str, Any]]]) -> None:
    for store in (ZooKeeper, KRaft):
        ends_well(store, *story)


STAND = [("left", 1), ("turns", 16)]
BACK = [("boot", 2), ("boot", 3), ("catch_up", "a"), ("catch_up", "b"), ("turns", 1)]


@pytest.mark.parametrize("first", range(8))
def test_on_kraft_a_late_lowering_and_a_late_restoring_may_arrive_at_any_stage(first: int) -> None:
    """One of each is on its way, from different guardians, while two more last stands pass."""
    held = [("delay", 0), *STAND, ("delay", 0), *BACK]
    stages = [[], STAND, BACK, [("left", 2), ("turns", 16), ("boot", 1)]]
    for second in range(first // 2, len(stages)):
        story = list(held)
        for number, stage in enumerate(stages):
            story += stage + [("arrive", first % 2)] * [first // 2, second].count(number)
        ends_well(KRaft, 3, story)


def test_on_kraft_a_late_restoring_leaves_no_topic_lowered_without_its_note() -> None:
    """It must name min ISR too, which somebody had set meanwhile and it had no need to change."""
    with world(3, KRaft) as it, patch.object(it, "noted"):
        it.do([*STAND, ("delay", 0)])
        it.store.set("a", "min.insync.replicas", "3")
        it.do([*BACK, *STAND, ("arrive", 0), *BACK])
        assert it.own("a") == {"min.insync.replicas": "3"}


def ends_well(store: type, count: int, happens: list[tuple[str, Any]]) -> None:
    with world(count, store) as it:
        it.do(happens)
        it.meanwhile, it.lost = [], False
        it.store.delays = False
        it.turns(20, 4.0)
        for name in WAS:
            if len(it.living(name)) == 1:
                assert ALONE.items() <= it.own(name).items(), f"{name} cannot be written"
            elif len(set(it.isr(name)) & it.on.keys()) > 1:
                assert it.own(name) == it.was[name], f"{name} is lowered without need"
        for number in it.hosts:
            it.boot(number)
        it.catch_up("a")
        it.turns(2)
        assert it.own("a") == it.was["a"], "it has its copies, and waits for another topic"
        it.catch_up("b")
        it.turns(2)
        assert {name: it.own(name) for name in WAS} == it.was
        assert it.store.record() is None
