"""Deliver records to one topic, in order, in batches that the topic takes.

Kafka's `max.message.bytes` limits the batch, and librdkafka never splits a batch that was refused.
So the batches are sized by the topic's limit. Where that cannot be read, or is lowered later, the
producer stops at the first refused batch (`enable.gapless.guarantee`), and a new one goes on from
there with smaller batches. A record is refused only if it fails alone.

Over 300 lines: sending, sending again and fitting share one lock and one set of records.
"""

from __future__ import annotations

import itertools
import sys
import threading
import time
from collections import deque
from typing import TYPE_CHECKING, Any

from standfast import clients
from standfast.errors import UserError
from standfast.feed import stale_leaders
from standfast.feed.cut_off import CutOff
from standfast.feed.holdback import ANY, Holdback
from standfast.feed.outgoing import TICK_NS, Acknowledged, Outgoing, Unsendable
from standfast.feed.owner import keep_in_children
from standfast.feed.stale_leaders import StaleLeaders
from standfast.records import LARGEST_RECORD

if TYPE_CHECKING:
    import logging
    from collections.abc import Callable, Mapping, Sequence

    from confluent_kafka import KafkaError, Message, Producer

AGAIN_SECONDS = 0.2  # what the client library gave back is sent again after so long
DENIED_SECONDS = 2.0  # the same after a denial, as while the disks are nearly full: that lasts
SETTLE_SECONDS = 10.0  # how long a stopped producer may take to answer for what is in flight
ASK_SECONDS = 2.0  # for the brokers to tell the topic's limit
STALE_SECONDS = 10.0  # a limit that is older is read again before it refuses a record
GIVE_WAY_SECONDS = 0.05  # the longest that a sending thread waits for `serve`
OWN_BYTES = 2_000  # more than a batch's frame and the feed's headers take
# librdkafka's defaults
BATCH_BYTES, RECORD_BYTES, QUEUE_KBYTES, QUEUE_RECORDS = 1_000_000, 1_000_000, 1_048_576, 100_000

# Both are said of a whole batch, whichever of its records is at fault.
TOO_LARGE, INVALID = ("MSG_SIZE_TOO_LARGE", "RECORD_LIST_TOO_LARGE"), "INVALID_RECORD"
PURGED = ("_PURGE_QUEUE", "_PURGE_INFLIGHT")  # of the records behind a failed batch


def topic_limit(bootstrap: Sequence[str], topic: str) -> int | None:
    """Return the topic's `max.message.bytes`, or None as `topic_setting` does."""
    found = topic_setting(bootstrap, topic, "max.message.bytes")
    return None if found is None else int(found)


def topic_setting(bootstrap: Sequence[str], topic: str, name: str) -> str | None:
    """Return a setting of the topic. Returns None where this identity may not read it, or the
    brokers do not answer within ASK_SECONDS.
    """
    from confluent_kafka import KafkaException
    from confluent_kafka.admin import ConfigResource

    admin = clients.admin(bootstrap)  # must stay alive until its answer has come
    keep_in_children(admin)
    asked = ConfigResource(ConfigResource.Type.TOPIC, topic)
    try:
        answer = admin.describe_configs([asked], request_timeout=ASK_SECONDS)[asked]
        return str(answer.result(ASK_SECONDS + 1)[name].value)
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
        acknowledged: Callable[[Outgoing, Message], None] | None,
        refused: Callable[[Outgoing, Unsendable], None],
        always_served: bool = False,
    ) -> None:
        """Each record ends in one call of `acknowledged` or `refused`, from `serve` or `resend`.
        `acknowledged` is None for a caller that takes the batches that `serve` returns.
        `always_served`: `serve` is called until `close`, also while nothing is sent. Only then are
        stale leaders noticed: that needs librdkafka's statistics, which would pile up otherwise.
        Does not wait for the brokers. Raises UserError for wrong settings.
        """
        self.topic, self._bootstrap = topic, bootstrap
        self._acknowledged, self._refused = acknowledged, refused
        # The library would wait for ever for room for a record that is larger than its queue.
        queue = _number(settings, "queue.buffering.max.kbytes", QUEUE_KBYTES) * 1024
        self._settings = {"message.max.bytes": str(min(LARGEST_RECORD, queue)), **settings}
        self._largest = _number(self._settings, "message.max.bytes", 0)
        self._sure = _number(settings, "message.max.bytes", RECORD_BYTES)  # see `check`
        self.unchecked = min(self._sure, self._largest) - OWN_BYTES  # see `check`
        self._room = _number(settings, "queue.buffering.max.messages", QUEUE_RECORDS), queue
        if settings.get("enable.idempotence") == "true":
            self._settings["enable.gapless.guarantee"] = "true"
            clients.log("kafka").addFilter(_no_notice)
        if always_served:
            self._settings["statistics.interval.ms"] = str(stale_leaders.LOOK_MS)
        self._statistics: deque[str] = deque(maxlen=1)  # the latest, until `serve` takes it
        codecs = {settings.get(f"compression.{name}", "none") for name in ("type", "codec")}
        self._compressed = codecs != {"none"}
        self._batch_bytes = _number(settings, "batch.size", BATCH_BYTES)
        self._narrowed: int | None = None  # the batch size while an invalid record is looked for
        self._limit: int | None = None
        self._fits = sys.maxsize  # a larger key and value are known to exceed the limit
        self._asked_at = self._policy_at = -STALE_SECONDS
        self._compacted = False  # asked only once a broker has refused a record without a key
        self.trouble = ""  # the last error after which records were sent again
        self._tickets = itertools.count()  # the order of the records
        self._flying: dict[int, Outgoing] = {}  # in the client library
        self._again: dict[int, Outgoing] = {}  # to be handed to it by `resend`
        self._rejected: dict[tuple[int, bool], list[int]] = {}  # tickets by (partition, too large)
        self._reports: list[object] = []  # of this call of `serve`, for `Acknowledged`
        self._served = threading.Condition()
        self._on_delivery = self._delivered  # bound once, not for each record
        self._again_at = self._settled_at = self._denied_until = 0.0
        self._broken = False  # the producer has stopped
        self._lock = threading.Lock()  # held while a record is handed to the producer
        self._held = Holdback(settings.get("partitioner", "consistent_random"))
        self._cut_off = CutOff(bootstrap, settings, self._flying)
        self._leaders = StaleLeaders(topic)
        self._producer = self._new_producer()
        self._partitions = 0  # as `_survey` found it
        # Not before the first record: asking for a topic may create it.
        self._surveying = threading.Thread()

    def check(self, record: Outgoing) -> None:
        """Raise Unsendable for a record over the settings' message.max.bytes (by default
        librdkafka's), unless the topic is known to take it. May wait for the topic's limit.
        A record without `headers` whose size is at most `unchecked` passes.
        """
        size = record.batch_size
        self._check_largest(size)
        if size <= self._sure:
            return
        with self._lock:
            self._start_survey()
            survey = self._surveying
        if survey.is_alive():
            survey.join()
        if size > (self._limit or 0):
            self._refresh_limit()
        if self._limit is None:
            why = f"max.message.bytes of {self.topic} cannot be read"
            remedy = (
                "grant DescribeConfigs (standfastctl deploy), send it again once the brokers "
                "answer, or set the producer's message.max.bytes"
            )
            raise Unsendable(f"Message size too large: over {self._sure}, and {why}; {remedy}")
        if size > self._limit:
            raise self._too_large()

    def send(self, record: Outgoing) -> bool:
        """Hand over a record. Returns False if it cannot be taken yet. Raises Unsendable."""
        self._check_largest(record.size)
        return bool(self.send_many((record,)))

    def send_many(self, records: Sequence[Outgoing]) -> int:
        """Hand over records in order, and return how many were taken: offer the others again later.
        One that can never be sent counts as taken, and ends in `refused`.
        """
        if self._reports:
            self.give_way()
        held, tickets, taken = self._held, self._tickets, 0
        now = time.monotonic_ns() // TICK_NS
        with self._lock:
            fits, keyless = self._fits, not self._compacted
            for record in records:
                # Records to be sent again go first, or later records would overtake them.
                if self._again or self._broken:
                    break
                if held.count and self._full():
                    break
                record.since = now
                try:
                    passes = (held.all_pass or held.passes(record)) and record.size <= fits
                    if not keyless and record.key is None:
                        passes = False
                    if passes and not self._hand_over(next(tickets), record):
                        break
                except Unsendable:  # `_offer` refuses it, in the thread that serves
                    passes = False
                if not passes:
                    held.add(next(tickets), record)
                    self._start_survey()
                taken += 1
        return taken

    def give_way(self) -> None:
        """Wait while `serve` is in the middle of a batch of acknowledgements.

        The library releases the GIL after each delivery report, and a busy thread then keeps it
        for Python's switch interval (5 ms): reports would pile up until the queue is full.
        """
        if self._reports and not self._held.first:  # else `serve` flushes, which may take long
            with self._served:
                self._served.wait_for(lambda: not self._reports, GIVE_WAY_SECONDS)

    def enqueue(self, record: Outgoing) -> None:
        """Leave a record to `resend`, behind all others. For a caller that cannot wait for room."""
        record.since = time.monotonic_ns() // TICK_NS
        self._again[next(self._tickets)] = record

    @property
    def flying(self) -> int:
        """How many records the client library has not answered for."""
        return len(self._flying)

    def serve(self, seconds: float) -> Acknowledged | None:
        """Take the library's answers, and send the records that waited for them. Returns the
        records that were acknowledged, if any.
        """
        from confluent_kafka import KafkaException

        try:
            if self._broken and self._flying:
                # A record that was queued while the producer stopped is neither sent nor reported.
                self._producer.purge(in_queue=True, in_flight=False, blocking=False)
            if self._held.first and self._flying:
                self._producer.flush(seconds)  # no linger.ms for a record that others wait for
            else:
                self._producer.poll(seconds)
        except KafkaException as error:  # a fatal error is raised once
            cause = error.args[0]
            if not cause.fatal():
                raise
            clients.log("feed").warning("a new producer is made: %s", cause.str())
            self._note_denial(cause)
            self._stopped(SETTLE_SECONDS if cause.name() == "_GAPLESS_GUARANTEE" else 0.0)
        with self._served:
            reports, self._reports = self._reports, []
            self._served.notify_all()
        batch = Acknowledged(reports) if reports else None
        self._cut_off.look()
        if self._statistics:
            self._cut_off.statistics = statistics = self._statistics.pop()
            oldest = min(self._flying.copy(), default=None)
            self._leaders.look(self._producer, statistics, oldest)
        if self._leaders.found and not self._broken:
            clients.log("feed").warning("a new producer is made: %s", self._leaders.found)
            self._stopped(0.0)
        if self._held.due and not self._again and not self._broken:
            with self._lock:
                self._release()
        return batch

    @property
    def due(self) -> bool:
        """Whether it is time for `resend`."""
        now = time.monotonic()
        # A record in flight to another broker may be stored: sent again, it would be there twice.
        settling = self._broken and self._flying and now < self._settled_at
        early = now < max(self._again_at, self._denied_until)
        return bool(self._again or self._broken) and not early and not settling

    def resend(self) -> None:
        """Send what the library gave back, in order. Call it only when it is `due`."""
        with self._lock:
            if self._broken:
                self._again.update(self._flying)
                self._flying.clear()
                self._fit()
                self._producer = self._new_producer()
                self._held.forget()
                if self._leaders.found:  # a new topic may have other partitions and another limit
                    self._partitions = self._held.partitions = 0
                self._leaders = StaleLeaders(self.topic)
                self._broken = False
            self._held.put_back(self._again)
            self._again = {}
            self._release()

    def close(self) -> None:
        """Take no more records, and end the producer. `serve` and `resend` must have ended."""
        self._stopped(0.0)
        self._cut_off.close()
        if self._lock.acquire(blocking=False):  # else a `send` is still using it
            vars(self).pop("_producer", None)
            self._lock.release()

    def _full(self) -> bool:
        """Whether the held records take the room of the library's queue."""
        records, size = self._room
        return 0 < records <= self._held.count + self.flying or self._held.size >= size

    def _release(self) -> None:
        if self._held.count:
            self._start_survey()
        if self._partitions and not self._held.partitions:
            if self._fit_limit():
                self._producer = self._new_producer()  # the first one has sent nothing
            self._held.partitions = self._partitions
            self._held.put_back({})
        self._held.release(self._flying, self._offer)

    def _offer(self, ticket: int, record: Outgoing) -> bool:
        try:
            if record.size > self._fits:
                self._refresh_limit()
            if record.size > self._fits:
                raise self._too_large()
            if record.key is None and self._compacted and self._needs_keys():
                raise Unsendable(f"{self.topic} is compacted: give the record a key", False)
            return self._hand_over(ticket, record)
        except Unsendable as why:
            self._refused(record, why)
            return True

    def _start_survey(self) -> None:
        if not self._partitions and not self._surveying.is_alive():
            self._surveying = threading.Thread(
                target=self._survey, args=(self._producer,), name="survey", daemon=True
            )
            try:
                self._surveying.start()
            except RuntimeError:  # Python 3.12 starts no thread while it exits
                self._survey(self._producer)

    def _survey(self, producer: Producer) -> None:
        """Ask once for the topic's partitions and its limit."""
        from confluent_kafka import KafkaException

        try:
            found = producer.list_topics(self.topic, ASK_SECONDS).topics[self.topic]
            if found.error:
                raise KafkaException(found.error)
        except KafkaException as error:
            if (trouble := error.args[0].str()) != self.trouble:
                self.trouble = trouble
                clients.log("feed").warning("records wait for %s: %s", self.topic, trouble)
            time.sleep(AGAIN_SECONDS)
            return
        self._ask()
        self._partitions = len(found.partitions)

    def _new_producer(self) -> Producer:
        size = min(self._batch_bytes, self._narrowed or self._batch_bytes)
        told = self._statistics.append
        return clients.producer(self._settings, self._bootstrap, batch_size=size, stats_cb=told)

    def _ask(self) -> None:
        self._limit = topic_limit(self._bootstrap, self.topic) or self._limit
        if self._limit is not None and not self._compressed:
            self._fits = self._limit
        self._asked_at = time.monotonic()

    def _refresh_limit(self) -> None:
        """Read a stale limit again: it may have been raised."""
        if time.monotonic() - self._asked_at > STALE_SECONDS:
            self._ask()

    def _needs_keys(self) -> bool:
        """Whether the topic is known to be compacted. Asks again if the answer is stale."""
        if time.monotonic() - self._policy_at > STALE_SECONDS:
            policy = topic_setting(self._bootstrap, self.topic, "cleanup.policy")
            self._compacted, self._policy_at = "compact" in (policy or ""), time.monotonic()
        return self._compacted

    def _fit_limit(self) -> bool:
        """Size the batches by the topic's limit. Returns whether they got smaller."""
        before = self._batch_bytes
        self._batch_bytes = min(before, max(1, self._limit or before))
        return self._batch_bytes < before

    def _check_largest(self, size: int) -> None:
        if size > self._largest:
            raise self._beyond_producer()

    def _beyond_producer(self) -> Unsendable:
        why = f"Message size too large for this producer: its message.max.bytes is {self._largest}"
        return Unsendable(why)

    def _hand_over(self, ticket: int, record: Outgoing) -> bool:
        # Noted first: the other thread may have its acknowledgement before produce() returns.
        record.ticket, record.report, self._flying[ticket] = ticket, self._on_delivery, record
        headers: Any = record.all_headers()
        try:
            if record.options:
                self._producer.produce(
                    self.topic, record.value, record.key, on_delivery=record, headers=headers,
                    **record.options,
                )  # fmt: skip
            else:  # by position: the library looks up each keyword that it knows, by a new string
                self._producer.produce(
                    self.topic, record.value, record.key, ANY, record, None, 0, headers
                )
        except BaseException as error:  # noqa: BLE001 _not_taken raises what it does not know
            self._flying.pop(ticket, None)  # after a signal handler's exception it may be answered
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
            raise self._beyond_producer() from error
        if error.args[0].name() != "_FATAL":
            self.trouble = error.args[0].str()

    def _delivered(self, record: Outgoing, error: KafkaError | None, message: Message) -> None:
        ticket = record.ticket
        if error is None:
            self._reports += record, message.partition(), message.offset()
            if self._acknowledged:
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
                self._note_denial(error)
                clients.log("feed").warning("given back, to be sent again: %s", self.trouble)
        self._flying.pop(ticket, None)

    def _note_denial(self, error: KafkaError) -> None:
        if error.name().endswith("AUTHORIZATION_FAILED"):
            self.trouble, self._denied_until = error.str(), time.monotonic() + DENIED_SECONDS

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
            self._fit_limit()
        for (_, large), tickets in batches.items():
            keyless = any(self._again[ticket].key is None for ticket in tickets)
            if keyless and not large and self._needs_keys():
                continue  # `_offer` refuses those without a key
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
