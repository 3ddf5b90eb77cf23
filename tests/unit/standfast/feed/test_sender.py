"""Batches that a topic refuses for their size, on librdkafka's own broker. It has no limit, and is
told to refuse; tests/servers/security/test_record_sizes.py has a real one.
"""

from __future__ import annotations

import pytest
from confluent_kafka import KafkaError

from standfast.errors import UserError
from standfast.feed import sender
from standfast.feed.sender import Outgoing, Sender, Unsendable
from tests.unit.kafka_base import Kafka, until

IDEMPOTENT = {
    "enable.idempotence": "true",
    "message.timeout.ms": "0",
    "max.in.flight.requests.per.connection": "1",
}
FOURS = {**IDEMPOTENT, "batch.num.messages": "4", "linger.ms": "600000"}


class Sending:
    """A sender, and what became of its records."""

    def __init__(self, settings: dict[str, str]) -> None:
        self.kafka = Kafka(trades=2)
        self.acknowledged: list[int] = []
        self.refused: list[int] = []
        self.sender = Sender(
            settings, [self.kafka.bootstrap], "trades",
            lambda record, _: self.acknowledged.append(record.tag),
            lambda record, _: self.refused.append(record.tag),
        )  # fmt: skip

    def send(self, *numbers: int, size: int = 1, partition: int = 0) -> None:
        for n in numbers:
            self.sender.enqueue(Outgoing(n, b"%d" % n, bytes(size), [], {"partition": partition}))

    def turn(self) -> int:
        """Returns how many records have their answer."""
        if self.sender.due:
            self.sender.resend()
        self.sender.serve(0.01)
        return len(self.acknowledged) + len(self.refused)

    def log(self) -> list[int]:
        return [int(message.key() or b"") for message in self.kafka.log("trades")]


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sender, "AGAIN_SECONDS", 0.0)


def test_a_refused_batch_goes_again_in_smaller_ones_and_each_record_arrives_once() -> None:
    it = Sending(FOURS)
    it.kafka.refuse(KafkaError.MSG_SIZE_TOO_LARGE)
    it.send(*range(12))
    until(lambda: it.turn() == 12, "all answers")
    assert (it.refused, sorted(it.log())) == ([], list(range(12)))  # one batch may overtake
    assert it.sender._batch_bytes == sender.BATCH_BYTES // 2
    assert it.sender._settings["enable.gapless.guarantee"] == "true"


def test_a_record_that_fails_alone_is_refused_and_the_batches_stay() -> None:
    it = Sending({**FOURS, "batch.num.messages": "1"})
    it.kafka.refuse(0, KafkaError.MSG_SIZE_TOO_LARGE)
    it.send(0, 1, 2)
    until(lambda: it.turn() == 3, "all answers")
    assert (it.refused, it.log()) == ([1], [0, 2])
    assert it.sender._batch_bytes == sender.BATCH_BYTES


def test_after_a_refused_batch_what_is_in_flight_elsewhere_is_waited_for() -> None:
    it = Sending(FOURS)
    it.kafka.refuse(KafkaError.MSG_SIZE_TOO_LARGE)
    it.sender._flying[-1] = Outgoing(-1, None, None, [])  # at a broker that is slow to answer
    it.send(*range(4))
    it.sender.resend()
    until(lambda: it.sender.serve(0.01) or it.sender.flying == 1, "the refusal")
    assert not it.sender.due
    del it.sender._flying[-1]
    assert it.sender.due


def test_a_known_limit_sizes_the_batches_and_refuses_at_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(sender, "topic_limit", lambda *_: 65_536)
    large = Outgoing(0, None, bytes(65_537), [])
    it = Sending(FOURS)
    assert it.sender._batch_bytes == 65_536
    with pytest.raises(Unsendable, match=r"max.message.bytes of trades \(65536\)"):
        it.sender.send(large)
    assert Sending({**FOURS, "compression.type": "lz4"}).sender.send(large)


def test_a_record_that_is_larger_than_the_queue_is_refused_and_does_not_wait_for_room() -> None:
    it = Sending({**FOURS, "queue.buffering.max.kbytes": "64"})
    with pytest.raises(Unsendable, match="too large for this producer"):
        it.sender.send(Outgoing(0, None, bytes(70_000), []))


def test_a_batch_size_that_is_no_number_is_named() -> None:
    with pytest.raises(UserError, match=r"batch\.size: must be a number, is 1MB"):
        Sending({"batch.size": "1MB"})
