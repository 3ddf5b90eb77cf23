"""When the probe kills a server whose clock was set back."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace

import pytest

from standfastd.probe import clock_back, probe
from standfastd.probe.checks import by_mode
from standfastd.probe.clock_back import BEHIND, ClockBack, fenced, leaderless
from standfastd.probe.decide import Process
from standfastd.servers.local import Host, Server

FIRST, SECOND = Process(10, 1), Process(11, 2)
DAY = 86_400
CONTROLLER = Server("kafka-controller", "c.service", "h:1", (), ("/none",), named="1001@h:1")
BROKER = Server("kafka", "kafka.service", "h:2", (), ("/none",), broker_id=1)


class World:
    def __init__(self, path):
        self.path, self.main, self.led, self.killed = path, FIRST, True, []
        self.now, self.ahead, self.fenced = 0.0, 0.0, 2
        self.start_probe()

    def start_probe(self, server=CONTROLLER):
        symptom = partial(leaderless, self.quorum)
        if server is BROKER:
            symptom = partial(fenced, BROKER, self.quorum)
        self.check = ClockBack(server, lambda: self.main, symptom, self.killed.append, self.path)

    def quorum(self, _):
        if not self.led:
            raise TimeoutError("no active controller")
        brokers = {number: SimpleNamespace(fenced=number == self.fenced) for number in (1, 2)}
        return SimpleNamespace(brokers=brokers)

    def turns(self, count=1, **changes):
        vars(self).update(changes)
        for _ in range(count):
            self.now += 2
            self.check.turn(self.now)
        return self.killed

    def set_back(self, seconds=DAY):
        self.turns(ahead=seconds)
        self.turns(ahead=0)


@pytest.fixture
def world(tmp_path, monkeypatch):
    world = World(tmp_path)
    clocks = SimpleNamespace(monotonic=lambda: world.now, time=lambda: world.now + world.ahead)
    monkeypatch.setattr(clock_back, "time", clocks)
    return world


def test_it_is_killed_once_when_an_election_is_overdue(world, capsys):
    world.set_back()
    assert world.turns(100) == []
    assert world.turns(2, led=False) == []
    assert world.turns(100) == [FIRST]
    assert "c.service cannot elect a leader after the clock was" in capsys.readouterr().err
    assert world.turns(100, main=SECOND) == [FIRST]
    assert "over hang-kafka-controller" in capsys.readouterr().err


@pytest.mark.parametrize("seconds", [0, -DAY, BEHIND + 5], ids=["no step", "ahead", "caught up"])
def test_a_lost_quorum_alone_is_no_reason(world, seconds):
    world.set_back(seconds)
    assert world.turns(100, led=False) == []


def test_each_election_has_its_own_time(world):
    world.set_back()
    for _ in range(5):
        world.turns(2, led=False)
        assert world.turns(led=True) == []


def test_the_next_probe_knows_of_the_step(world):
    world.set_back()
    world.start_probe()
    world.turns(main=None)
    assert world.turns(3, main=FIRST, led=False) == [FIRST]


def test_a_broker_is_killed_only_when_the_active_controller_keeps_it_fenced(world, capsys):
    world.start_probe(BROKER)
    assert world.turns(100, fenced=1) == []
    world.turns(fenced=2)
    world.set_back()
    assert world.turns(100) == []
    assert world.turns(100, led=False, fenced=1) == []
    assert world.turns(100, led=True) == [FIRST]
    assert "alarm hang-kafka: kafka.service stays fenced after" in capsys.readouterr().err


@pytest.mark.parametrize("own", [CONTROLLER, BROKER])
def test_each_server_is_checked(own):
    host = Host("h", servers={own.kind: own}, metadata="kraft", controllers=(CONTROLLER.named,))
    watch = probe.Watch(own, 1.0, lambda _: None, 12.0, None)
    assert any(isinstance(one, ClockBack) for one in by_mode(host, [watch]))
