"""The roll's write through a broker."""

from dataclasses import replace

import pytest
from confluent_kafka import KafkaError

from standfast import clients
from standfastctl import connect
from standfastctl.cluster.observed.seen import TopicsSeen
from standfastctl.tasks.roll import canary
from tests.unit import snapshots_base as captured
from tests.unit import verify_base
from tests.unit.kafka_base import Kafka

LAB = verify_base.lab()
SEEN = captured.seen("healthy")


@pytest.fixture
def kafka(monkeypatch):
    kafka = Kafka(**{LAB.canary.name: 3})
    monkeypatch.setattr(connect, "producer", lambda _, of: clients.producer(of, [kafka.bootstrap]))
    return kafka


def test_the_canary_goes_to_the_partition_that_the_broker_leads(kafka):
    assert canary.unacknowledged(LAB, SEEN, "kafka2") == []
    assert kafka.log(LAB.canary.name) == []  # the first partition's
    assert canary.unacknowledged(LAB, SEEN, "kafka1") == []
    assert len(kafka.log(LAB.canary.name)) == 1


def test_a_refused_canary_is_a_finding_with_kafkas_reason(kafka):
    kafka.refuse(KafkaError.TOPIC_AUTHORIZATION_FAILED)
    (found,) = canary.unacknowledged(LAB, SEEN, "kafka1")
    assert "TOPIC_AUTHORIZATION_FAILED" in found.found


def test_a_canary_without_an_answer_is_a_finding(kafka, monkeypatch):
    monkeypatch.setattr(canary, "PATIENCE", 0.2)
    kafka.refuse(*[KafkaError.NOT_ENOUGH_REPLICAS] * 50)
    (found,) = canary.unacknowledged(LAB, SEEN, "kafka1")
    assert "none within" in found.found


def test_a_broker_that_leads_no_canary_partition_is_not_tried(kafka):
    assert canary.unacknowledged(LAB, replace(SEEN, topics=TopicsSeen()), "kafka1") == []
    assert kafka.log(LAB.canary.name) == []


def test_a_broker_is_not_blamed_while_another_is_silent(kafka):
    kafka.refuse(KafkaError.TOPIC_AUTHORIZATION_FAILED)
    alone = replace(SEEN, brokers={"kafka1": SEEN.brokers["kafka1"]})
    assert canary.unacknowledged(LAB, alone, "kafka1") == []
