"""The feed: sends records that must not be lost, and knows which ones are acknowledged.

    from standfast.feed import Feed

    with Feed(["kafka1:9092", "kafka2:9092"], "trades", ledger=Path("trades.ledger")) as feed:
        feed.send(b"ACME", b'{"price": "12.50"}', event_time=1700000000000)

Leaving the block waits until everything is acknowledged, and raises Failure where it is not.
"""

from __future__ import annotations

import secrets
import threading
import time
from pathlib import Path
from typing import TYPE_CHECKING

from standfast import clients
from standfast.errors import Failure
from standfast.feed.expiry import Expiry
from standfast.feed.ledger import LedgerWriter, lines_of
from standfast.feed.outgoing import Acknowledged, Outgoing, Unsendable
from standfast.feed.pauses import Pauses
from standfast.feed.sender import Sender
from standfast.ranges import Gather, Ranges
from standfast.records import EVENT_TIME_HEADER, FEED_HEADER, SEQUENCE_HEADER

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from standfast.feed.ledger import Ledger


SYNC_SECONDS = 0.1  # acknowledgements are flushed to the ledger in groups of so long …
SYNC_RECORDS = 5_000  # … or of so many
PLAIN_BYTES = 900_000  # a smaller record with only the feed's headers needs no check


class RecordRefused(Failure):
    """This one record can never be sent; the feed goes on with others."""


class Refusals(int):
    """How many records the brokers will never take; `ranges()` gives their sequence numbers."""

    ranges: Callable[[], Ranges]


class Feed:
    """One feed to one topic. `send` is for one thread; acknowledgements are taken by another."""

    def __init__(
        self,
        bootstrap: Sequence[str],
        topic: str,
        *,
        ledger: Path | None = None,
        name: str = "feed",
        source: str = "application",
        resume: bool = False,
        settings: Mapping[str, str] | None = None,
        accept_risk: str | None = None,
        drain: float = 30.0,
        stop: Callable[[], object] = lambda: False,
    ) -> None:
        """Begin to feed; nothing is sent yet.

        `ledger`: the file that keeps what was acknowledged; `resume` goes on from it. `drain`:
        seconds that close() waits for what is not acknowledged yet. send() calls `stop` while it
        waits for room, and gives up if that returns true. Raises UserError for settings or a ledger
        that would not do.
        """
        self.settings = dict(settings or clients.default_settings("producer"))
        clients.refuse_risky(self.settings, accept_risk)
        self.topic, self.drain, self._stop = topic, drain, stop
        self.id = f"{name}-{secrets.token_hex(4)}"
        self._writer: LedgerWriter | None = None
        self.ledger: Ledger | None = None  # as an earlier run left it
        if ledger is not None:
            self._writer = LedgerWriter(ledger, self.id, topic, source, resume)
            self.ledger = self._writer.ledger
            self.id = self.ledger.feed
        self._checksums = not (self.ledger and self.ledger.counts_rows)
        self._header = FEED_HEADER, self.id.encode()
        self.done = self.ledger.acknowledged if self.ledger else Ranges()
        self.next_sequence = (self.done.last() or 0) + 1
        self.sent = self.acknowledged = 0
        self._answered = 0  # acknowledged, refused, or acknowledged in vain
        self.pauses = Pauses()
        self.error: str | None = None  # why it can send no more
        self._refused = Gather()
        self._count_refused(0)
        self.unnoted = Gather()  # acknowledged, but the ledger could not keep it
        self._sent, self._confirmed = Gather(), Gather()
        self._lines: list[str] = []  # acknowledged, and not in the ledger yet
        self._numbers: list[int] = []
        self._noted = False  # whether the ledger has its "# again" line
        self._closing = threading.Event()
        self._bootstrap = list(bootstrap)
        self._expiry = Expiry(bootstrap)
        self._sender = Sender(self.settings, bootstrap, topic, None, self._refuse)
        self._thread = threading.Thread(target=self._take, name="acknowledgements", daemon=True)
        self._thread.start()

    def check(self, seconds: float = 30.0) -> None:
        """Raise Failure where no broker answers in time, UserError where the topic is unknown."""
        clients.find_topic(self._bootstrap, self.topic, self._stop, seconds)

    def send(
        self,
        key: bytes | None,
        value: bytes | None,
        *,
        event_time: int | None = None,
        sequence: int | None = None,
        headers: Sequence[tuple[str, bytes]] = (),
    ) -> int:
        """Hand over one record, and return its sequence number. Waits where the queue is full.

        `event_time` is in Unix milliseconds, now where it is None. `sequence` defaults to the next
        number; a caller that passes it must keep it unique. Raises RecordRefused for a record of
        over 1,000,000 bytes that the topic is not known to take (or over the settings'
        message.max.bytes), and Failure where the feed can send no more. What else the topic refuses
        is in `refused` later.
        """
        number = self.next_sequence if sequence is None else sequence
        when = time.time_ns() // 1_000_000 if event_time is None else event_time
        carried = [
            self._header,
            (SEQUENCE_HEADER, b"%d" % number),
            (EVENT_TIME_HEADER, b"%d" % when),
        ]
        record = Outgoing(number, key, value, [*headers, *carried] if headers else carried)
        self._produce(record, bool(headers) or len(key or b"") + len(value or b"") > PLAIN_BYTES)
        self.next_sequence = number + 1
        if not self.sent:
            self.pauses.sent()
        self.sent += 1
        self._sent.add(number)
        return number

    def _produce(self, record: Outgoing, check: bool) -> None:
        while not self.error:
            try:
                if check:
                    self._sender.check(record)
                if self._sender.send(record):
                    return
            except Unsendable as why:
                raise RecordRefused(f"record {record.tag}", str(why)) from why
            if self._stop():
                raise Failure("feed", f"stopped before record {record.tag} was sent")
            self._closing.wait(0.005)  # the cluster sets the pace
        raise Failure("feed", self.error)

    def outstanding(self) -> int:
        """How many records were handed over and have no answer yet."""
        return self.sent - self._answered

    def missing(self) -> Ranges:
        """The sequence numbers handed over and not acknowledged; final after close."""
        return self._sent.ranges() - self._confirmed.ranges()

    def close(self, drain: float | None = None) -> Ranges:
        """Wait at most `drain` seconds; return what is not acknowledged, or not in the ledger."""
        deadline = time.monotonic() + (self.drain if drain is None else drain)
        while self.outstanding() and self._thread.is_alive() and time.monotonic() < deadline:
            time.sleep(0.01)
        self._closing.set()
        self._thread.join()
        if self._writer is not None:
            self._writer.close()
        self.pauses.end(self.outstanding())
        return self.missing()

    def _delivered(self, batch: Acknowledged) -> None:
        self.pauses.acknowledged(batch)
        self._numbers += batch.tags
        if self._writer is not None:
            self._lines.append(lines_of(batch, self._checksums))

    def _count_refused(self, count: int) -> None:
        refused = Refusals(count)
        refused.ranges = self._refused.ranges
        self.refused: Refusals = refused

    def _refuse(self, record: Outgoing, why: Unsendable) -> None:
        self._refused.add(record.tag)
        self._count_refused(self.refused + 1)
        self._answered += 1
        clients.log("feed").error("record %d can never be sent: %s", record.tag, why)

    def _take(self) -> None:
        """The thread that serves callbacks and flushes the ledger, until close."""
        synced = time.monotonic()
        try:
            while True:
                closing = self._closing.is_set()
                self._expiry.warn()
                if batch := self._sender.serve(0 if closing else 0.05):
                    self._delivered(batch)
                now = time.monotonic()
                enough = now - synced >= SYNC_SECONDS or len(self._numbers) >= SYNC_RECORDS
                try:
                    if self._sender.due and not closing and not self.error:
                        self._send_again()
                    if self._numbers and (closing or enough):
                        self._flush_ledger()
                        synced = now
                except OSError as error:
                    self.error = f"the ledger cannot be written: {error.strerror}"
                # After an error only the answers to what is under way are waited for.
                if (closing or (self.error and not self._sender.flying)) and not self._numbers:
                    return
        except Exception as error:  # noqa: BLE001 - whatever it is, send() must not wait for ever
            self.error = f"{type(error).__name__}: {error}"

    def _send_again(self) -> None:
        """Send what the library gave back, with the numbers it had."""
        if self._writer is not None and not self._noted:
            self._writer.again()
            self._noted = True
        self._sender.resend()

    def _flush_ledger(self) -> None:
        """Count what was acknowledged, once it is on disk. Raises OSError where that fails."""
        if self._writer is not None and not self.error:
            self._writer.add(self._lines)
            self._writer.sync()
        (self.unnoted if self.error else self._confirmed).extend(self._numbers)
        self.acknowledged += 0 if self.error else len(self._numbers)
        self._answered += len(self._numbers)
        self._lines, self._numbers = [], []

    def __enter__(self) -> Feed:
        return self

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        missing = self.close()
        if missing and error is None:
            what = f"{len(missing)} not acknowledged: sequences {missing.text()}"
            raise Failure("feed", f"{self.error}; {what}" if self.error else what)
