"""A restarted broker gets its leaderships back once it is in sync, in steps, the canary's first."""

from dataclasses import replace
from itertools import groupby

import pytest

from standfast.common.servers.questions import Partition
from standfastctl.tasks.roll import rejoin
from tests.unit.snapshots_base import LAB

CANARY, OFFSETS = (LAB.canary.name, 0), ("__consumer_offsets", 0)
TRADES = [("dead-trades", n) for n in range(3)]
ASTRAY = Partition(2, (1, 2), (2, 1))


class Brokers:
    """Broker 1 leads nothing. An election shows in the second answer after it. `events` has each
    election's partitions, and for each canary the broker that led it.
    """

    def __init__(self):
        self.partitions = dict.fromkeys([OFFSETS, CANARY, *TRADES], ASTRAY)
        self.partitions["other", 0] = Partition(2, (2, 1), (2, 1))
        self.partitions["behind", 0] = Partition(2, (1, 2), (2,))
        self.events, self.elected, self.error = [], [], ""

    def parse(self, _):
        answer = {f"{topic}-{n}": p for (topic, n), p in self.partitions.items()}
        for at in self.elected:
            self.partitions[at] = replace(ASTRAY, leader=1)
        return None, answer

    def elect(self, _, partitions):
        self.events.append(partitions)
        self.elected = partitions

    def send(self, _, *canary):
        self.events.append(self.partitions[canary[:2]].leader)
        return self.error

    def elections(self):
        return [event for event in self.events if isinstance(event, list)]


@pytest.fixture
def brokers(monkeypatch):
    brokers = Brokers()
    monkeypatch.setattr(rejoin, "PAUSE", 0.0)
    monkeypatch.setattr(rejoin.questions.Kept, "kafka_answer", lambda *_: b"")
    monkeypatch.setattr(rejoin.questions, "parse_metadata", brokers.parse)
    monkeypatch.setattr(rejoin.connect, "admin", lambda _: None)
    monkeypatch.setattr(rejoin.connect, "producer", lambda *_: None)
    monkeypatch.setattr(rejoin, "elect", brokers.elect)
    monkeypatch.setattr(rejoin, "send", brokers.send)
    return brokers


def test_it_is_seen_to_leave_and_then_to_catch_up(brokers, monkeypatch):
    isrs = [(1, 2), (1, 2), (2,), (2,), (2, 1)]

    def parse(_):
        return None, {"trades-3": replace(ASTRAY, isr=isrs.pop(0))}

    monkeypatch.setattr(rejoin.questions, "parse_metadata", parse)
    assert rejoin.rejoined(LAB, "kafka1", 60, stopping=True)
    assert (isrs, brokers.events) == ([], [])


def test_it_warms_up_on_the_canary_and_then_takes_twice_as_many_each_time(brokers):
    rejoin.HandBack(LAB, "kafka1").once()
    assert brokers.elections() == [[CANARY], TRADES[:1], TRADES[1:], [OFFSETS]]
    through_it = [len(list(run)) for event, run in groupby(brokers.events) if event == 1]
    assert through_it == [1 + rejoin.WARM_UP, *[1 + rejoin.SETTLE] * 3]


def test_one_that_acknowledges_no_canary_gets_nothing_else_and_no_second_try(brokers):
    brokers.error = "none within 20 s"
    hand_back = rejoin.HandBack(LAB, "kafka1")
    hand_back.once()
    assert hand_back.once() == 0
    assert brokers.elections() == [[CANARY]]


def test_an_election_without_effect_is_given_up(brokers, monkeypatch):
    monkeypatch.setattr(rejoin, "HAND_BACK", 0.0)
    monkeypatch.setattr(rejoin, "elect", lambda _, of: brokers.events.append(of))
    rejoin.HandBack(LAB, "kafka1").once()
    assert brokers.elections() == [[CANARY]]


def test_one_without_a_canary_partition_takes_the_other_steps(brokers):
    del brokers.partitions[CANARY]
    rejoin.HandBack(LAB, "kafka1").once()
    assert brokers.events == [TRADES[:1], TRADES[1:], [OFFSETS]]


def test_a_call_that_finds_nothing_to_elect_does_not_count(brokers):
    later, brokers.partitions = brokers.partitions, {}
    hand_back = rejoin.HandBack(LAB, "kafka1")
    assert hand_back.once() == 0
    brokers.partitions = later
    hand_back.once()
    assert len(brokers.elections()) == 4
