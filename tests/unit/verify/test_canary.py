"""The verification's canary, sent to librdkafka's own broker."""

from __future__ import annotations

import struct
from types import SimpleNamespace

import pytest

from standfast import clients
from standfast.common.protocol.requests import Request
from standfast.common.servers import questions
from standfastctl import connect
from standfastctl.verify import canary
from standfastctl.verify.canary import CODECS, Arrival, Flight, _send, landed
from tests.unit.kafka_base import Kafka
from tests.unit.verify_base import lab

FETCH, NUMBERS = 1, {"snappy": 2, "zstd": 4}  # the request, and the codecs in a batch's attributes


def codec_of_first_batch(bootstrap: str, topic: str) -> int:
    """How the first batch of partition 0 is compressed, in the broker's own bytes."""
    name = struct.pack(f">h{len(topic)}s", len(topic), topic.encode())
    wanted = struct.pack(">iiiib", -1, 1000, 1, 2**20, 0) + struct.pack(">i", 1) + name
    answer = questions.kafka_answer(
        bootstrap, Request(FETCH, 4, wanted + struct.pack(">iiqi", 1, 0, 0, 2**20)), 10
    )
    # Correlation, throttle, one topic, one partition, its marks, no aborted transactions, a length.
    batch = 12 + len(name) + 4 + 4 + 2 + 8 + 8 + 4 + 4
    (attributes,) = struct.unpack_from(">h", answer, batch + 8 + 4 + 4 + 1 + 4)
    return int(attributes) & 7


@pytest.mark.parametrize("codec", CODECS)
def test_a_canary_reaches_its_broker_compressed(
    codec: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What a broker need not decompress does not show that its machine lets it."""
    topic = lab().canary.name
    kafka = Kafka(**{topic: 1})
    monkeypatch.setattr(connect, "producer", lambda _, s: clients.producer(s, [kafka.bootstrap]))
    assert _send(lab(), Flight("token", {1: 0}), codec) == {}
    assert codec_of_first_batch(kafka.bootstrap, topic) == NUMBERS[codec]


def test_a_partition_that_lies_on_another_broker_names_the_command_that_moves_it(monkeypatch):
    kafka = Kafka(**{lab().canary.name: 2})  # its only broker is 1
    monkeypatch.setattr(connect, "producer", lambda _, s: clients.producer(s, [kafka.bootstrap]))
    flight = Flight("token", {1: 0, 2: 1})
    flight.unsent = _send(lab(), flight, "zstd")
    assert flight.misplaced == {2: "kafka2"}
    assert "standfastctl add kafka2" in str(landed(flight, "collector", 2)[0])


@pytest.mark.parametrize(
    ("advances_until", "behind", "arrives", "waited"),
    [
        (999, True, 60, 60),  # a new host's collector
        (0, True, 60, 20),  # it is stuck
        (30, True, 60, 50),  # it gets stuck
        (999, False, 60, 20),  # it has no backlog, and so has missed the canary
        (999, True, 999, 180),
    ],
)
def test_a_canary_is_awaited_while_a_collector_works_off_a_backlog(
    advances_until, behind, arrives, waited, monkeypatch
):
    clock = SimpleNamespace(now=0)

    def turns(seconds, _every):
        for clock.now in range(int(seconds) + 1):
            yield

    def tallied(_cluster, _artifacts, flight, left, _turn):
        rows = {Arrival(p, n, b) for b, p in flight.partitions.items() for n in range(len(CODECS))}
        flight.arrivals = dict.fromkeys(left, rows) if clock.now >= arrives else {}

    def answers(cluster, *_, **__):
        offset = min(clock.now, advances_until)
        group = {"committed": {"trades": {"0": offset}}, "waiting": 1.0}
        group["behind"] = [{"topic": "trades", "partition": 0, "offset": offset}] * behind
        return {"at": 0, "groups": dict.fromkeys(cluster.consumers, group)}

    monkeypatch.setattr(canary, "time", SimpleNamespace(monotonic=lambda: clock.now))
    monkeypatch.setattr(canary, "turns", turns)
    monkeypatch.setattr(canary, "_send", lambda *_: {})
    monkeypatch.setattr(canary, "_ask", tallied)
    monkeypatch.setattr(canary.ask, "everything", answers)
    flight = canary.fly(lab(), None)
    assert flight.waited == waited
    assert bool(landed(flight, "collector", 1)) == (arrives > waited)
