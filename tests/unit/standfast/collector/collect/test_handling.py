"""A handler without a sink, in the collector's loop and with librdkafka's own broker."""

import pytest
from confluent_kafka import KafkaError, TopicPartition

from standfast import Reject
from standfast.collector.collect import collector, standstill
from standfast.collector.handler import calls
from tests.unit.kafka_base import Kafka, until
from tests.unit.standfast.collector.collect.collect_base import (
    FakeIds,
    committed,
    handler_config,
    handling,
)
from tests.unit.standfast.collector.sinks.sinks_base import record


@pytest.fixture
def kafka():
    return Kafka(trades=2, dead=1, canary=1)


@pytest.fixture
def config(kafka, tmp_path, monkeypatch):
    monkeypatch.setattr(collector, "TopicIds", FakeIds)
    monkeypatch.setattr(standstill, "AGAIN_SECONDS", 0.0)
    return handler_config(tmp_path, kafka.bootstrap, 'canary = "canary"')


def test_each_record_is_handled_in_order_and_a_rejected_one_is_a_dead_letter(kafka, config):
    kafka.send("canary", b"1")
    kafka.send("trades", b"a", b"bad", b"c")
    seen = []

    def handle(record):
        seen.append((record.topic, record.offset, record.key, record.value, record.headers))
        if record.value == b"bad":
            raise Reject("not a trade")

    run = handling(config, handle)
    run.until(lambda: len(seen) == 3 and run.figures._flight is not None)
    values = enumerate((b"a", b"bad", b"c"))
    assert seen == [("trades", n, b"k", value, (("name", b"v"),)) for n, value in values]
    (letter,) = kafka.log("dead")
    reason = dict(letter.headers())["standfast-dead-reason"]
    assert (letter.value(), reason) == (b"bad", b"rejected by the handler: not a trade")
    assert committed(run)[0] == 3


def test_no_offset_passes_a_dead_letter_that_is_not_acknowledged_or_a_record_not_handled(
    kafka, config, monkeypatch
):
    def rejects(record):
        raise Reject("no")

    kafka.refuse(*[KafkaError.INVALID_RECORD] * 1000)
    monkeypatch.setattr(calls, "SLICE_SECONDS", 0)
    run = handling(config, rejects)
    run.held = [record(4), record(9, partition=1)]
    run.keeper.runner.limit = 2
    run.still._pause = lambda *_: ""
    turns = iter([run.keeper.keep])  # and then one that keeps nothing
    run.keeper.keep = lambda part: next(turns, lambda _: 0)(part)
    run.store()
    assert run.positions._next == {}
    assert [r.place for r in run.held] == [("trades", 1)]
    run.consumer.close()


def test_a_bug_holds_one_partition_until_a_corrected_version_ends_the_alarm(kafka, config, capsys):
    kafka.send("trades", b"a", b"odd", b"c")
    seen, said = [], []

    def buggy(record):
        seen.append({b"a": "a", b"c": "c", b"d": "d"}[record.value])

    def others_go_on():
        said.append(capsys.readouterr().err)
        if "alarm" in said[-1]:
            assert "1 partitions are stuck" in run.status()
            kafka.send("trades", b"d", partition=1)
        return "d" in seen

    run = handling(config, buggy)
    run.until(others_go_on)
    assert (seen, committed(run)) == (["a", "d"], {0: 1, 1: 1})
    (alarm,) = (line for line in "".join(said).splitlines() if "alarm" in line)
    assert "alarm stuck-trades: trades/0 is stuck at offset 1; " in alarm
    assert "billing:handle raised KeyError: b'odd'; traceback: test_handling.py:" in alarm
    assert "Traceback (most recent call last):" in "".join(said)

    fixed = handling(config, lambda record: seen.append(record.value))
    # It joins no group: that broker would wait 6 s for the old member.
    fixed.assigned(fixed.consumer, [TopicPartition("trades", 0)])
    until(lambda: fixed.take(fixed.consumer.consume(9, 0.02)) or fixed.store() or b"c" in seen, "c")
    fixed.consumer.close()
    assert seen[2:] == [b"odd", b"c"]
    assert "over stuck-trades: trades/0 is no longer stuck" in capsys.readouterr().err


def test_the_pauses_grow_and_a_short_failure_is_no_alarm(config, monkeypatch, capsys):
    now, run, pauses = [100.0], handling(config, print), []
    run.consumer.close()
    monkeypatch.setattr(standstill, "AGAIN_SECONDS", 10.0)
    monkeypatch.setattr(standstill.time, "monotonic", lambda: now[0])
    run.still._pause = lambda place, offset, seconds, why: pauses.append(seconds)
    while "alarm" not in capsys.readouterr().err:
        run.still.failed(standstill.Failed(record(1), "why", "", 0.0))
        now[0] += pauses[-1]
    assert pauses == [1.25, 1.25, 2.5, 5, 10]
    run.still.assigned([TopicPartition("trades", 1)])
    assert "over stuck-trades: trades/0 is read by another host" in capsys.readouterr().err


def test_it_polls_between_the_transactions_of_a_long_batch(kafka, config, monkeypatch):
    monkeypatch.setattr(calls, "SLICE_SECONDS", 0)
    kafka.send("trades", *[b"v"] * 20)
    events = []
    run = handling(config, lambda record: events.append(record.offset))
    take = run.take
    run.take = lambda messages: events.append("poll") or take(messages)
    run.until(lambda: 19 in events)
    assert [one for one in events if one != "poll"] == list(range(20))
    assert all(events[events.index(offset) - 1] == "poll" for offset in range(20))
