"""A call's time limit: a long run of calls is no hang, and a hang costs one partition."""

import os
import time

import pytest

from standfast import batch, supervision
from standfast.collector.handler.function import Handler
from standfast.collector.handler.guard import Guard, Hung
from standfast.collector.handler.runner import Runner
from tests.unit.standfast.collector.sinks.sinks_base import record

RECORDS = [record(n) for n in range(8)]


class Killed(KeyboardInterrupt):
    pass


@pytest.fixture
def clock(monkeypatch):
    """The time, which only a test moves on; and an end of the process that it survives."""

    def killed(_):
        raise Killed

    now = [1000.0]
    monkeypatch.setattr(time, "monotonic", lambda: now[0])
    monkeypatch.setattr(os, "_exit", killed)
    return now


def through(runner, records):
    while records and not (outcome := runner.run(records)).error:
        records = records[outcome.done :]
    return outcome.error, records[outcome.done :]


def test_the_watchdog_is_fed_during_slow_calls_and_each_ends_its_transaction(clock, monkeypatch):
    fed, guard = [], Guard(30)
    monkeypatch.setattr(supervision, "notify", fed.append)

    def slow(_):
        for _ in range(29):
            clock[0] += 1
            guard.look(clock[0])

    runner = Runner(Handler("h", slow), None, guard)
    runner.limit = 8
    assert [runner.run(RECORDS).done for _ in range(3)] == [1, 1, 1]
    assert fed == ["WATCHDOG=1"] * 87
    guard.look(clock[0] + 5)
    assert len(fed) == 87, "a collector that hangs between the transactions must be killed"


def test_a_list_is_no_longer_than_its_handler_manages_in_time(clock):
    sizes = []

    @batch
    def slow(records):
        sizes.append(len(records))
        clock[0] += len(records)

    through(Runner(Handler("h", slow), None, Guard(30)), [record(n) for n in range(100)])
    assert sizes[:3] == [1, 2, 4] and max(sizes) < 15


def test_a_hang_ends_the_process_and_the_next_ones_find_its_record(clock, tmp_path, capsys):
    @batch
    def waits_for_ever(records):
        if any(r.offset == 5 for r in records):
            guard.look(clock[0] + 31)

    for _ in ("in a list", "alone"):
        guard = Guard(30, tmp_path / "hung.json")
        with pytest.raises(Killed):
            through(Runner(Handler("h", waits_for_ever), None, guard), RECORDS)
    assert "trades/0 offset 5: the handler did not return within" in capsys.readouterr().err
    runner = Runner(Handler("h", lambda _: None), None, Guard(30, tmp_path / "hung.json"))
    error, left = through(runner, RECORDS)
    assert isinstance(error, Hung) and "in waits_for_ever" in str(error)
    assert left == RECORDS[5:]
    assert through(runner, left) == (None, []), "it is tried again after the pause"
