"""The example of a user's own script: it finds large trades, and no bad record stops it."""

from __future__ import annotations

import os
import runpy
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from confluent_kafka import KafkaError, Message, Producer, TopicPartition

from standfast.supervision import Stop, Unread, Watchdog
from tests.unit.kafka_base import OFFSET_FETCH, Kafka

ROOT = Path(__file__).resolve().parents[3]
SCRIPT = ROOT / "inventory" / "scripts" / "large_trades.py"
SMALL = b'{"trade_id": "small", "price": "10.00", "quantity": 1}'
NO_NUMBER = b'{"trade_id": 1, "price": "NaN", "quantity": 1}'
HUGE = b'{"trade_id": "huge", "price": "5000.50", "quantity": 100}'


@pytest.fixture
def kafka() -> Producer:
    """A producer with a broker of librdkafka's own inside, where a new group begins at once."""
    return Kafka().producer


def given(bootstrap: str, state: Path) -> dict[str, str]:
    """What the unit tells the script."""
    return {
        "STANDFAST_BOOTSTRAP": bootstrap,
        "STANDFAST_TOPICS": "trades",
        "STANDFAST_CONSUMER": str(ROOT / "consumers/standfast/settings/consumer.properties"),
        "STANDFAST_NAME": "large-trades",
        "STANDFAST_INSTANCE": "kafka1",
        "STANDFAST_STATE": str(state),
    }


def test_it_says_large_trades_and_goes_on_after_a_record_that_is_none(
    kafka: Producer, tmp_path: Path
) -> None:
    for value in (b"not a trade", SMALL, b"[" * 100_000, NO_NUMBER, HUGE):
        kafka.produce("trades", value, partition=0)
    assert kafka.flush(20) == 0, "the broker inside did not take the records within 20 s"
    (broker,) = kafka.list_topics(timeout=10).brokers.values()
    state = tmp_path / "state"
    state.mkdir()
    environment = {
        **os.environ,
        "PYTHONPATH": str(ROOT / "consumers"),
        **given(f"{broker.host}:{broker.port}", state),
    }
    said = tmp_path / "said"
    with said.open("wb") as output:
        script = subprocess.Popen([sys.executable, SCRIPT], env=environment, stderr=output)
    try:
        deadline = time.monotonic() + 30
        while "huge" not in said.read_text():
            assert script.poll() is None, f"the script ended: {said.read_text()}"
            assert time.monotonic() < deadline, f"no large trade within 30 s: {said.read_text()}"
            time.sleep(0.02)
        script.send_signal(signal.SIGTERM)
        assert script.wait(15) == 0, said.read_text()
    finally:
        script.kill()
        script.wait()
    lines = said.read_text()
    assert "trades/0 offset 4: trade huge is worth 500050.00" in lines.replace("<6>", "")
    assert "small" not in lines
    assert lines.count("no trade: ") == 3


def test_a_damaged_record_is_read_again_and_nothing_behind_it_counts_as_done() -> None:
    class Seeks(list[TopicPartition]):
        seek = list.append

    good = [Message("trades", partition, offset) for partition, offset in ((0, 0), (0, 2), (1, 0))]
    damaged = Message("trades", 0, 1, error=KafkaError(KafkaError._BAD_MSG))
    seeks = Seeks()
    found = runpy.run_path(str(SCRIPT))["readable"](seeks, [good[0], damaged, *good[1:]])
    assert found == [good[0], good[2]]
    assert [(p.partition, p.offset) for p in seeks] == [(0, 1)]


def test_it_ends_if_its_partitions_are_never_read(tmp_path, monkeypatch, capsys) -> None:
    kafka = Kafka(trades=1)
    kafka.refuse(KafkaError.NOT_COORDINATOR, request=OFFSET_FETCH)
    for name, value in given(kafka.bootstrap, tmp_path).items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(Unread, "REPORT_MS", 100)
    monkeypatch.setattr(Stop, "install", lambda self: self)
    deadline = time.monotonic() + 20

    def in_time(*_: object) -> None:
        assert time.monotonic() < deadline, "it holds its partition, and reads nothing"

    monkeypatch.setattr(Watchdog, "progress", in_time)
    runpy.run_path(str(SCRIPT))["main"]()
    assert "trades/0: assigned, and never read" in capsys.readouterr().err
