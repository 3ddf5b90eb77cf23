"""Deliver records to one topic, in order, in batches that the topic takes.

Kafka's `max.message.bytes` limits the batch, and librdkafka never splits a batch that was refused.
So the batches are sized by the topic's limit. Where that cannot be read, or is lowered later, the
producer stops at the first refused batch (`enable.gapless.guarantee`), and a new one goes on from
there with smaller batches. A record is refused only if it fails alone.

The library may have the next batch ready when it stops. If the refused batch was the producer's
first in its partition, the broker takes that next one, out of order.
"""

from __future__ import annotations

import itertools
import threading
import time
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from standfast import clients
from standfast.errors import UserError
from standfast.records import LARGEST_RECORD

if TYPE_CHECKING:
    import logging
    from collections.abc import Callable, Mapping, Sequence

    from confluent_kafka import KafkaError, Message, Producer

AGAIN_SECONDS = 0.2  # what the client library gave back is sent again after so long
SETTLE_SECONDS = 10.0  # how long a stopped producer may take to answer for what is in flight
ASK_SECONDS = 2.0  # for the brokers to tell the topic's limit
STALE_SECONDS = 10.0  # a limit that is older is read again before it refuses a record
BATCH_BYTES, QUEUE_KBYTES = 1_000_000, 1_048_576  # librdkafka's defaults

# Both are said of a whole batch, whichever of its records is at fault.
TOO_LARGE, INVALID = ("MSG_SIZE_TOO_LARGE", "RECORD_LIST_TOO_LARGE"), "INVALID_RECORD"
PURGED = ("_PURGE_QUEUE", "_PURGE_INFLIGHT")  # of the records behind a failed batch


@dataclass(slots=True)
class Outgoing:
    """A record. `tag` is the caller's own; `options` are further arguments of `produce`."""

    tag: Any
    key: bytes | None
    value: bytes | None
    headers: Sequence[tuple[str, str | bytes | None]]
    options: Mapping[str, Any] | None = None

    @property
    def size(self) -> int:
        """The bytes of key and value: less than the record takes in an uncompressed batch."""
        return len(self.key or b"") + len(self.value or b"")


class Unsendable(Exception):
    """Why a record can never be sent. `large`: a smaller one could."""

    def __init__(self, why: str, large: bool = True) -> None:
        super().__init__(why)
        self.large = large


def topic_limit(bootstrap: Sequence[str], topic: str) -> int | None:
    """Return the topic's `max.message.bytes`. Returns None where this identity may not read it, or
    the brokers do not answer within ASK_SECONDS.
    """
    from confluent_kafka import KafkaException
    from confluent_kafka.admin import ConfigResource

    admin = clients.admin(bootstrap)  # must stay alive until its answer has come
    asked = ConfigResource(ConfigResource.Type.TOPIC, topic)
    try:
        answer = admin.describe_configs([asked], request_timeout=ASK_SECONDS)[asked]
        return int(answer.result(ASK_SECONDS + 1)["max.message.bytes"].value)
    except (KafkaException, TimeoutError, KeyError):
        return None


class Sender:
    """Sends each record until it is acknowledged or can never be sent. One thread may call `send`
    while another calls `serve` and `resend`.
    """

    def __init__(
        self,
        settings: Mapping[str, str],
        bootstrap: Sequence[str],
        topic: str,
        acknowledged: Callable[[Outgoing, Message], None],
        refused: Callable[[Outgoing, Unsendable], None],
    ) -> None:
        """Each record ends in one call of `acknowledged` or `refused`, from `serve` or `resend`.
        Waits up to ASK_SECONDS for the topic's limit. Raises UserError for wrong settings.
        """
        self.topic, self._bootstrap = topic, bootstrap
        self._acknowledged, self._refused = acknowledged, refused
        # The library would wait for ever for room for a record that is larger than its queue.
        queue = _number(settings, "queue.buffering.max.kbytes", QUEUE_KBYTES) * 1024
        self._settings = {"message.max.bytes": str(min(LARGEST_RECORD, queue)), **settings}
        if settings.get("enable.idempotence") == "true":
            self._settings["enable.gapless.guarantee"] = "true"
            clients.log("kafka").addFilter(_no_notice)
        codecs = {settings.get(f"compression.{name}", "none") for name in ("type", "codec")}
        self._compressed = codecs != {"none"}
        self._batch_bytes = _number(settings, "batch.size", BATCH_BYTES)
        self._narrowed: int | None = None  # the batch size while an invalid record is looked for
        self._limit: int | None = None
        self._asked_at = 0.0
        self.trouble = ""  # the last error after which records were sent again
        self._tickets = itertools.count()  # the order of the records
        self._flying: dict[int, Outgoing] = {}  # in the client library
        self._again: dict[int, Outgoing] = {}  # to be handed to it by `resend`
        self._rejected: dict[tuple[int, bool], list[int]] = {}  # tickets by (partition, too large)
        self._again_at = self._settled_at = 0.0
        self._broken = False  # the producer has stopped
        self._lock = threading.Lock()  # held while a record is handed to the producer
        self._ask()
        self._producer = self._new_producer()

    def send(self, record: Outgoing) -> bool:
        """Hand over a record. Returns False if it cannot be taken yet. Raises Unsendable."""
        with self._lock:
            # Records to be sent again go first, or later records would overtake them.
            if self._again or self._broken:
                return False
            return self._hand_over(next(self._tickets), record)

    def enqueue(self, record: Outgoing) -> None:
        """Leave a record to `resend`, behind all others. For a caller that cannot wait for room."""
        self._again[next(self._tickets)] = record

    @property
    def flying(self) -> int:
        """How many records the client library has not answered for."""
        return len(self._flying)

    def serve(self, seconds: float) -> None:
        """Take the library's answers. A fatal error, raised once, marks the producer broken."""
        from confluent_kafka import KafkaException

        try:
            self._producer.poll(seconds)
        except KafkaException as error:
            cause = error.args[0]
            if not cause.fatal():
                raise
            clients.log("feed").warning("a new producer is made: %s", cause.str())
            self._stopped(SETTLE_SECONDS if cause.name() == "_GAPLESS_GUARANTEE" else 0.0)

    @property
    def due(self) -> bool:
        """Whether it is time for `resend`."""
        now = time.monotonic()
        # A record in flight to another broker may be stored: sent again, it would be there twice.
        settling = self._broken and self._flying and now < self._settled_at
        return bool(self._again or self._broken) and now >= self._again_at and not settling

    def resend(self) -> None:
        """Send what the library gave back, in order. Call it only when it is `due`."""
        with self._lock:
            if self._broken:
                self._again.update(self._flying)
                self._flying.clear()
                self._fit()
                self._producer = self._new_producer()
                self._broken = False
            for ticket in sorted(self._again):
                try:
                    if not self._hand_over(ticket, self._again[ticket]):
                        self._again_at = time.monotonic() + AGAIN_SECONDS  # the rest later
                        return
                except Unsendable as why:
                    self._refused(self._again[ticket], why)
                del self._again[ticket]

    def _new_producer(self) -> Producer:
        size = min(self._batch_bytes, self._narrowed or self._batch_bytes)
        return clients.producer(self._settings, self._bootstrap, batch_size=size)

    def _ask(self) -> None:
        self._limit, self._asked_at = topic_limit(self._bootstrap, self.topic), time.monotonic()
        self._batch_bytes = min(self._batch_bytes, max(1, self._limit or self._batch_bytes))

    def _exceeds(self, record: Outgoing) -> bool:
        return self._limit is not None and not self._compressed and record.size > self._limit

    def _hand_over(self, ticket: int, record: Outgoing) -> bool:
        if self._exceeds(record):
            if time.monotonic() - self._asked_at > STALE_SECONDS:
                self._limit = topic_limit(self._bootstrap, self.topic)  # it may have been raised
                self._asked_at = time.monotonic()
            if self._exceeds(record):
                raise self._too_large()
        # Noted first: the other thread may have its acknowledgement before produce() returns.
        self._flying[ticket] = record
        try:
            self._producer.produce(
                self.topic,
                record.value,
                record.key,
                headers=record.headers,  # type: ignore[arg-type]  # it takes any sequence of pairs
                on_delivery=partial(self._delivered, ticket, record),
                **(record.options or {}),
            )
        except BaseException as error:  # noqa: BLE001 _not_taken raises what it does not know
            del self._flying[ticket]
            self._not_taken(error)
            return False
        return True

    def _not_taken(self, error: BaseException) -> None:
        """Raise, unless the library may take the record later: its queue is full, the topic is
        unknown for a moment, or the producer is broken.
        """
        from confluent_kafka import KafkaException

        if isinstance(error, BufferError):
            return
        if not isinstance(error, KafkaException):
            raise error
        if error.args[0].name() in TOO_LARGE:
            most = self._settings["message.max.bytes"]
            why = f"Message size too large for this producer: its message.max.bytes is {most}"
            raise Unsendable(why) from error
        if error.args[0].name() != "_FATAL":
            self.trouble = error.args[0].str()

    def _delivered(
        self, ticket: int, record: Outgoing, error: KafkaError | None, message: Message
    ) -> None:
        if error is None:
            self._acknowledged(record, message)
        else:
            # message.timeout.ms=0 does not cover everything. The library fails records while all
            # brokers start (the topic seems to have no partitions), and after a fatal error.
            self._again[ticket] = record
            self._again_at = time.monotonic() + AGAIN_SECONDS
            if error.name() in (*TOO_LARGE, INVALID):
                batch = message.partition() or 0, error.name() != INVALID
                self._rejected.setdefault(batch, []).append(ticket)
                self._stopped(SETTLE_SECONDS)
            elif error.name() not in PURGED:
                self.trouble = error.str()
                clients.log("feed").warning("given back, to be sent again: %s", self.trouble)
        self._flying.pop(ticket, None)

    def _stopped(self, patience: float) -> None:
        now = time.monotonic()
        self._broken = True
        self._again_at = now + AGAIN_SECONDS  # what is under way may still arrive
        self._settled_at = max(self._settled_at, now + patience)

    def _fit(self) -> None:
        """Refuse each record that failed alone, and shrink the batches for the others."""
        batches, self._rejected = self._rejected, {}
        before, self._narrowed = min(self._batch_bytes, self._narrowed or self._batch_bytes), None
        if any(large for _, large in batches):
            self._ask()
        for (_, large), tickets in batches.items():
            size = sum(self._again[ticket].size for ticket in tickets)
            # The library adds nothing to a record that fills a batch.
            alone = [t for t in tickets if len(tickets) == 1 or self._again[t].size >= before]
            why = self._too_large() if large else Unsendable("the broker finds it invalid", False)
            for ticket in alone:
                self._refused(self._again.pop(ticket), why)
            if len(alone) < len(tickets) and not large:
                self._narrowed = max(1, min(before, size) // 2)
            elif len(alone) < len(tickets) and self._batch_bytes >= before:
                self._batch_bytes = max(1, before // 2)

    def _too_large(self) -> Unsendable:
        limit = "" if self._limit is None else f" ({self._limit})"
        return Unsendable(f"Message size too large for max.message.bytes of {self.topic}{limit}")


def _no_notice(line: logging.LogRecord) -> bool:
    """Drop the library's notice, at each start, that the gapless guarantee is experimental."""
    return "enable.gapless.guarantee is experimental" not in line.getMessage()


def _number(settings: Mapping[str, str], name: str, default: int) -> int:
    value = str(settings.get(name, default))
    if not value.isdecimal():
        raise UserError(f"producer settings: {name}", f"must be a number, is {value}")
    return int(value)
