"""The verification's canary, sent to librdkafka's own broker."""

from __future__ import annotations

import struct

import pytest

from standfast import clients
from standfast.common.protocol.requests import Request
from standfast.common.servers import questions
from standfastctl import connect
from standfastctl.verify.canary import CODECS, Flight, _send, landed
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
