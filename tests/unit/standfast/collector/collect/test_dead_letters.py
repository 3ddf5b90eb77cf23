"""Dead letters on librdkafka's own broker: each counts once the brokers have it."""

from __future__ import annotations

import pytest
from confluent_kafka import KafkaError

from standfast.collector.collect import dead_letters
from standfast.collector.collect.dead_letters import DeadLetters
from standfast.records import VALUE_LEFT_OUT
from tests.unit.kafka_base import Kafka, until
from tests.unit.standfast.collector.sinks.sinks_base import record

BAD = record(7, b"bad")


@pytest.fixture
def kafka() -> Kafka:
    return Kafka(dead=1)


@pytest.fixture
def letters(kafka: Kafka) -> DeadLetters:
    return DeadLetters({}, [kafka.bootstrap], "dead")


def test_a_dead_letter_counts_once_the_brokers_have_it(kafka: Kafka, letters: DeadLetters) -> None:
    assert letters.send([(BAD, "not JSON")]) == {BAD.id: True}
    (letter,) = kafka.log("dead")
    assert (letter.key(), letter.value()) == (b"k", b"bad")
    assert letters.send([(BAD, "not JSON")]) == {BAD.id: True}
    assert len(kafka.log("dead")) == 1, "sent twice though the sink did not note it yet"


def test_one_that_is_not_confirmed_does_not_count_and_is_not_sent_again(
    kafka: Kafka, letters: DeadLetters, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(dead_letters, "CONFIRM_SECONDS", 0.2)
    kafka.silent()
    for _ in range(2):
        assert letters.send([(BAD, "not JSON")]) == {}
        assert "not confirmed yet" in letters.error
        assert letters._sender and letters._sender.flying == 1


def test_one_that_is_too_large_goes_without_its_value(kafka: Kafka, letters: DeadLetters) -> None:
    kafka.refuse(KafkaError.MSG_SIZE_TOO_LARGE)
    assert letters.send([(BAD, "not JSON")]) == {BAD.id: False}
    (letter,) = kafka.log("dead")
    assert letter.value() is None
    assert (VALUE_LEFT_OUT, b"3 bytes") in (letter.headers() or [])


def test_one_that_the_brokers_refuse_is_told_with_their_reason(
    kafka: Kafka, letters: DeadLetters, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(dead_letters, "CONFIRM_SECONDS", 0.1)
    kafka.refuse(*[KafkaError.TOPIC_AUTHORIZATION_FAILED] * 1000)
    until(lambda: letters.send([(BAD, "not JSON")]) or "uthoriz" in letters.error, "the reason")
    assert not letters._confirmed
    assert "dead-letter topic dead: " in letters.error
    assert "uthoriz" in letters.error
