"""Limits hold while copies move, and are gone afterwards, whoever left them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.reassignment.throttle import COPIES, RATES
from standfastctl.tasks.reassignment import throttle
from standfastctl.tasks.roll.dynamic import Declined
from tests.unit import verify_base

LAB = verify_base.lab()
MOVED = {"trades": {0: ([1, 2], [3]), 4: ([2], [3])}}


class Kafka:
    """Settings of brokers and topics; the first requests are declined where `busy` says so."""

    def __init__(self) -> None:
        self.brokers: dict[int, dict[str, str]] = {1: {}, 2: {}, 3: {}}
        self.topics: dict[str, dict[str, str]] = {"trades": {"retention.ms": "1"}, "audit": {}}
        self.busy = 0

    def alter(self, _: Cluster, name: Any, settings: Mapping[str, str | None]) -> None:
        if self.busy:
            self.busy -= 1
            raise Declined("no controller")
        there = self.brokers[name] if name in self.brokers else self.topics[name]
        for setting, value in settings.items():
            there.pop(setting, None)
            if value is not None:
                there[setting] = value

    def asked(self, _: Cluster) -> dict[str, Any]:
        one = {"partitions": [[1, [1, 2, 3], [1, 2, 3]]], "settings": {"a": "b"}}
        return {"topics": {name: {**one, "own": of} for name, of in self.topics.items()}}


@pytest.fixture
def kafka(monkeypatch: pytest.MonkeyPatch) -> Kafka:
    found = Kafka()
    monkeypatch.setattr(throttle, "alter", found.alter)
    monkeypatch.setattr(throttle, "alter_topic", found.alter)
    monkeypatch.setattr(throttle.ask, "topics", found.asked)
    monkeypatch.setattr(
        throttle.ask, "overrides", lambda _, number: {"settings": found.brokers[number]}
    )
    monkeypatch.setattr(throttle, "PAUSE", 0.0)
    return found


def test_the_named_copies_are_limited_while_they_move(kafka: Kafka) -> None:
    with throttle.throttled(LAB, MOVED, rate=7):
        assert kafka.brokers == dict.fromkeys((1, 2, 3), dict.fromkeys(RATES, "7"))
        assert kafka.topics["trades"] == {
            "retention.ms": "1",
            COPIES[0]: "0:1,0:2,4:2",
            COPIES[1]: "0:3,4:3",
        }
    assert not any(kafka.brokers.values())
    assert kafka.topics == {"trades": {"retention.ms": "1"}, "audit": {}}


def test_limits_go_however_it_ends(kafka: Kafka) -> None:
    with pytest.raises(KeyboardInterrupt), throttle.throttled(LAB, MOVED):
        raise KeyboardInterrupt
    assert not any(kafka.brokers.values())


def test_what_somebody_else_left_is_taken_away(kafka: Kafka) -> None:
    kafka.brokers[2] = {RATES[0]: "1", "num.io.threads": "9"}
    kafka.topics["audit"] = {COPIES[1]: "*"}
    assert throttle.lift(LAB) == []
    assert kafka.brokers[2] == {"num.io.threads": "9"}
    assert kafka.topics["audit"] == {}


def test_a_controller_that_is_away_is_asked_again(kafka: Kafka) -> None:
    kafka.topics["audit"] = {COPIES[1]: "*"}
    kafka.busy = throttle.AGAIN - 1
    assert throttle.lift(LAB) == []
    kafka.topics["audit"] = {COPIES[1]: "*"}
    kafka.busy = throttle.AGAIN
    assert throttle.lift(LAB) == ["no controller"]
