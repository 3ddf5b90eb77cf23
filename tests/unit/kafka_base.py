"""A Kafka for unit tests: the broker that librdkafka has inside, with its own ways to fail.

What Python's binding does not pass on (a header that is no text, a refused request, a slow broker,
a fatal error) is asked of the same library through ctypes.
"""

from __future__ import annotations

import ctypes
from ctypes import c_char_p, c_int, c_int16, c_int32, c_size_t, c_void_p
from typing import TYPE_CHECKING, Any

from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition, cimpl

from standfast.supervision import turns

if TYPE_CHECKING:
    from collections.abc import Callable

PRODUCE, OFFSET_FETCH = c_int16(0), c_int16(9)  # Kafka's numbers of the requests
# rd_kafka_vtype_t: which argument of rd_kafka_producev comes next.
END, TOPIC, PARTITION, VALUE, KEY, FLAGS, HEADER = (c_int(n) for n in (0, 1, 3, 4, 5, 7, 9))
COPY = c_int(2)

_library = ctypes.CDLL(cimpl.__file__)  # and what it is linked with
_library.rd_kafka_handle_mock_cluster.restype = c_void_p
_library.rd_kafka_mock_cluster_bootstraps.restype = c_char_p


def _handle(client: Any) -> c_void_p:
    # The first field behind a Python object's head (its count and its type).
    return c_void_p.from_address(id(client) + object.__basicsize__)


def until(true: Callable[[], object], what: str) -> None:
    """Wait until `true()` is so; fails after 20 s with `what`."""
    assert any(true() for _ in turns(20, 0.002)), f"not within 20 s: {what}"


def fatal(client: Any) -> None:
    """Let `client` meet a fatal error, as of a producer id that the brokers forgot."""
    _library.rd_kafka_test_fatal_error(_handle(client), KafkaError.UNKNOWN_PRODUCER_ID, b"made up")


class Kafka:
    """One broker on the loopback address, `bootstrap`; it ends with this object.

    `topics` has the number of partitions of each. Other topics appear when somebody sends to them.
    """

    def __init__(self, **topics: int) -> None:
        inside = {"test.mock.num.brokers": 1, "log_level": 0, "linger.ms": 0}
        self.producer = Producer(inside)
        self._cluster = c_void_p(_library.rd_kafka_handle_mock_cluster(_handle(self.producer)))
        for topic, partitions in topics.items():
            _library.rd_kafka_mock_topic_create(self._cluster, topic.encode(), partitions, 1)
        _library.rd_kafka_mock_group_initial_rebalance_delay_ms(self._cluster, 0)
        self.bootstrap = _library.rd_kafka_mock_cluster_bootstraps(self._cluster).decode()

    def send(
        self, topic: str, *values: bytes | None, partition: int = 0, header: bytes = b"name"
    ) -> None:
        """Put records into the log, each with the key "k" and one header of this name."""

        def sized(content: bytes | None) -> tuple[Any, ...]:
            return c_char_p(content), c_size_t(len(content or b""))

        place = (TOPIC, topic.encode(), PARTITION, c_int(partition), FLAGS, COPY)
        more = (KEY, *sized(b"k"), HEADER, c_char_p(header), *sized(b"v"), END)
        for value in values:
            error = _library.rd_kafka_producev(
                _handle(self.producer), *place, VALUE, *sized(value), *more
            )
            assert error == 0, error
        assert self.producer.flush(20) == 0, "the broker did not take the records within 20 s"

    def commit(self, group: str, topic: str, offset: int, partition: int = 0) -> None:
        """Commit a position of a group that has no members."""
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": group})
        try:
            place = TopicPartition(topic, partition, offset)
            consumer.commit(offsets=[place], asynchronous=False)
        finally:
            consumer.close()

    def log(self, topic: str) -> list[Message]:
        """Read all records of the topic's first partition, in order."""
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": "test"})
        try:
            place = TopicPartition(topic, 0, 0)
            end = consumer.get_watermark_offsets(place, timeout=20)[1]
            consumer.assign([place])
            found: list[Message] = []
            while len(found) < end:
                message = consumer.poll(20)
                assert message is not None and message.error() is None, f"{len(found)} of {end}"
                found.append(message)
            return found
        finally:
            consumer.close()

    def refuse(self, *errors: int, request: c_int16 = PRODUCE) -> None:
        """Answer the next requests of one kind with these errors, each by Kafka's number."""
        codes = (c_int * len(errors))(*errors)
        _library.rd_kafka_mock_push_request_errors_array(
            self._cluster, request, c_size_t(len(errors)), codes
        )

    def silent(self) -> None:
        """Take the next produce request, and answer it only in a minute."""
        _library.rd_kafka_mock_broker_push_request_error_rtts(
            self._cluster, c_int32(1), PRODUCE, c_size_t(1), 0, 60_000
        )

    def knows(self, topic: str, known: bool) -> None:
        """Say that a topic is there, or that it is not, as a broker does that has just started."""
        error = 0 if known else KafkaError.UNKNOWN_TOPIC_OR_PART
        _library.rd_kafka_mock_topic_set_error(self._cluster, topic.encode(), error)

    def leaderless(self, topic: str, partition: int = 0) -> None:
        """Take a partition's leader away."""
        _library.rd_kafka_mock_partition_set_leader(self._cluster, topic.encode(), partition, -1)

    def once_led(self, topic: str, leader: int, epoch: int) -> None:
        """Name this leader and leader epoch for the first partition, in the next answer alone."""
        _library.rd_kafka_mock_partition_push_leader_response(
            self._cluster, topic.encode(), 0, leader, epoch
        )

    def up(self, running: bool) -> None:
        """Start the broker, or stop it: it then refuses connections."""
        name = "rd_kafka_mock_broker_set_up" if running else "rd_kafka_mock_broker_set_down"
        getattr(_library, name)(self._cluster, c_int32(1))
