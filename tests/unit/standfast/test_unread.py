"""A member stops for partitions that stay unread, and for no others."""

import json

import pytest
from confluent_kafka import TopicPartition

from standfast import clients
from standfast.supervision import Stop, Unread
from tests.unit.kafka_base import Kafka, until


def report(state):
    partition = {"desired": True, "fetch_state": state}
    return json.dumps({"topics": {"trades": {"partitions": {"0": partition}}}})


@pytest.mark.parametrize("state", ["none", "stopped"])
def test_only_reports_in_a_row_count(state):
    stop = Stop()
    look = Unread(stop, lambda: [TopicPartition("trades", 0)])
    almost = [state] * (Unread.REPORTS - 1)
    for one in (*almost, "active", *almost):
        look(report(one))
    assert not stop
    look(report(state))
    assert stop
    assert stop.failed


def test_a_partition_that_is_no_longer_assigned_is_no_reason_to_stop():
    stop = Stop()
    look = Unread(stop, lambda: [TopicPartition("trades", 1)])
    for _ in range(2 * Unread.REPORTS):
        look(report("stopped"))
    assert not stop


def test_such_a_partition_counts_again_once_it_is_assigned():
    stop, assignment = Stop(), []
    look = Unread(stop, lambda: assignment)
    for _ in range(Unread.REPORTS):
        look(report("stopped"))
    assignment.append(TopicPartition("trades", 0))
    for _ in range(Unread.REPORTS):
        look(report("stopped"))
    assert stop.failed


@pytest.mark.parametrize("how", ["idle", "paused", "given back", "broker down"])
def test_a_partition_that_brings_nothing_for_a_good_reason_is_no_reason_to_stop(how, monkeypatch):
    kafka, stop, reports = Kafka(trades=2), Stop(), []
    look = Unread.__call__
    monkeypatch.setattr(Unread, "REPORT_MS", 20)
    monkeypatch.setattr(Unread, "__call__", lambda _, text: reports.append(text))
    kafka.send("trades", b"one")
    settings = clients.default_settings("consumer")
    consumer = clients.consumer(settings, [kafka.bootstrap], stop=stop, group_id="g")
    consumer.assign([TopicPartition("trades", 0, 0)])
    until(lambda: consumer.consume(1, 0.05), "it reads")
    {
        "idle": lambda: None,
        "paused": lambda: consumer.pause(consumer.assignment()),
        "given back": consumer.unassign,
        "broker down": lambda: kafka.up(False),
    }[how]()
    reports.clear()
    until(lambda: consumer.consume(1, 0.05) or len(reports) > 3 * Unread.REPORTS, "statistics")
    consumer.close()
    judge = Unread(stop, lambda: [TopicPartition("trades", 0)])
    for text in reports[Unread.REPORTS :]:
        look(judge, text)
    assert not stop
