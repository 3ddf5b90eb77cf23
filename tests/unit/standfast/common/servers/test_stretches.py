"""Partitions are read together, each to its end, or it is said which were not."""

from __future__ import annotations

from itertools import repeat
from typing import Any

import pytest
from confluent_kafka import KafkaError

from standfast.common.servers import stretches
from standfast.common.servers.stretches import TOGETHER, Stretches
from standfast.errors import Failure
from tests.unit.clock_base import Clock
from tests.unit.standfast.common.servers.broker_base import END, TOPIC, Broker, Message

BAD = KafkaError(KafkaError._BAD_MSG)
FOUR = [0, 1, 2, 3]


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    monkeypatch.setattr(stretches, "time", made := Clock())
    return made


def of(broker: Any, *spans: tuple[int, int]) -> Stretches:
    return Stretches(broker, {(TOPIC, number): span for number, span in enumerate(spans)})


def read(log: Stretches) -> dict[int, list[int | None]]:
    offsets: dict[int, list[int | None]] = {}
    for (_, number), run in log.runs():
        offsets.setdefault(number, []).extend(message.offset() for message in run)
    return offsets


def test_each_partition_is_read_from_its_start_to_its_end(clock: Clock) -> None:
    broker = Broker(clock, {0: [*FOUR, 4, 5], 1: [0, 1], 2: [7], 3: [0, 9]}, highs={1: 4})
    log = of(broker, (1, 4), (0, 4), (8, 8), (0, 5))
    assert read(log) == {0: [1, 2, 3], 1: [0, 1], 3: [0]}
    log.whole()
    assert (broker.groups, broker.assigned, clock.now) == ([[0, 1, 3]], {}, 1000.0)


def test_only_so_many_partitions_and_offsets_are_read_together(
    clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stretches, "AT_ONCE", 3)
    ends = dict(enumerate([1, 1, 1, 1, TOGETHER + 1, TOGETHER - 1, 1, 1]))
    broker = Broker(clock, {number: [0] for number in ends}, highs=ends)
    assert read(of(broker, *((0, end) for end in ends.values()))) == broker.logs
    assert broker.groups == [[0, 1, 2], [3], [4], [5, 6], [7]]


def test_the_leaders_are_asked_for_again_after_a_long_read(clock: Clock) -> None:
    broker: Any = Broker(clock, {n: [0] for n in FOUR}, highs=dict.fromkeys(FOUR, TOGETHER), slow=3)
    asked = []
    broker.list_topics = lambda timeout: asked.append(len(broker.groups))
    read(of(broker, *repeat((0, TOGETHER), 4)))
    assert asked == [2]


def test_an_error_ends_its_partition_alone_and_is_a_complaint(clock: Clock) -> None:
    broker = Broker(clock, {0: FOUR, 1: FOUR}, first=[Message(0, 1), Message(1, 1, BAD)])
    log = of(broker, (0, 4), (0, 4))
    assert read(log) == {0: FOUR, 1: [0]}
    assert log.complaints == {(TOPIC, 1): "offset 1: Local: Bad message format"}
    with pytest.raises(Failure, match="trades/1: offset 1: "):
        log.whole()


def test_an_error_of_no_partition_is_a_complaint_of_all(clock: Clock) -> None:
    log = of(Broker(clock, {0: FOUR, 1: FOUR}, first=[Message(0, -1, BAD)]), (0, 4), (0, 4))
    assert (read(log), len(log.complaints)) == ({}, 2)


@pytest.mark.parametrize("early", [False, True], ids=["silence", "an end that is none"])
def test_a_partition_that_ends_before_its_end_is_a_complaint(clock: Clock, early: bool) -> None:
    """A new leader may say that its log ends before what was acknowledged."""
    first = [Message(0, 0, END)] if early else []
    log = of(Broker(clock, {0: FOUR, 1: FOUR}, first=first, stops={0: 2}), (0, 4), (0, 4))
    assert read(log) == {0: [0, 1], 1: FOUR}
    assert log.complaints == {(TOPIC, 0): "nothing was heard of it for 30 s"}


def test_news_of_a_finished_partition_does_not_prolong_the_wait(clock: Clock) -> None:
    chatter = [Message(0, 0), *repeat(Message(1, 0, BAD), 200)]
    log = of(Broker(clock, {0: [0], 1: [0]}, first=chatter, slow=1.0), (0, 1), (0, 1))
    assert (read(log), list(log.complaints)) == ({0: [0]}, [(TOPIC, 1)])


def test_whoever_takes_the_records_may_take_long(clock: Clock) -> None:
    log = of(Broker(clock, {0: FOUR}), (0, 4))
    for _ in log:
        clock.sleep(60)
    assert not log.complaints
