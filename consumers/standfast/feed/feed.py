"""The feed: sends records that must not be lost, and knows which ones are acknowledged.

    from standfast.feed import Feed

    with Feed(["kafka1:9092", "kafka2:9092"], "trades", spool="trades.spool") as feed:
        feed.send(b"ACME", b'{"price": "12.50"}', event_time=1700000000000)

Records go to the local disk first, and wait there for as long as the cluster is down: see
docs/develop/spool.md. Leaving the block waits for the acknowledgements, and raises Failure if a
record is neither acknowledged nor in the spool. A feed that is left open is closed by `at_exit`.

Over 300 lines: this is the public class, and each method serves a feed with and without a spool.
"""

from __future__ import annotations

import secrets
import sys
import threading
import time
from contextlib import suppress
from functools import partial
from itertools import islice
from numbers import Integral
from operator import itemgetter
from os import getpid
from pathlib import Path
from threading import get_ident
from typing import TYPE_CHECKING, Literal

from standfast import clients
from standfast.errors import Failure, UserError
from standfast.feed import at_exit
from standfast.feed.arguments import Parts, parts
from standfast.feed.expiry import Expiry
from standfast.feed.ledger import LedgerWriter, lines_of
from standfast.feed.outgoing import Acknowledged, Outgoing, Unsendable
from standfast.feed.owner import Owner, close_aside, inside_call, keep_in_children
from standfast.feed.pauses import Pauses
from standfast.feed.pump import Callbacks, Pump
from standfast.feed.sender import Sender
from standfast.ranges import Gather, Ranges
from standfast.records import LARGEST, check_feed_name
from standfast.spool import aside, openings
from standfast.spool.frames import pack_headers
from standfast.spool.spool import FRAME_BYTES, Receipt, Spool, TooLarge

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence
    from datetime import datetime

    from standfast.feed.ledger import Ledger
    from standfast.feed.pump import Callback
    from standfast.spool.state import SpoolState

    Headers = Sequence[tuple[str, bytes | None]]
    EventTime = float | datetime | str | None
    Content = bytes | str | None
    Record = (
        tuple[Content, Content]
        | tuple[Content, Content, EventTime]
        | tuple[Content, Content, EventTime, Headers]
    )


SYNC_SECONDS = 0.1  # acknowledgements are flushed to the ledger in groups of so long …
SYNC_RECORDS = 5_000  # … or of so many
CHUNK = 10_000  # records that are handed over at a time; acknowledgements are taken in between
MEASURED = 256  # records that are read from an iterable before their size is looked at
CLOSED = "is closed: make a new Feed"


class RecordRefused(Failure):
    """This one record can never be sent; the feed goes on with others."""


class Refusals(int):
    """How many records the brokers will never take; `ranges()` gives their sequence numbers."""

    ranges: Callable[[], Ranges]


class Feed:
    """One feed to one topic. Any thread may send; acknowledgements are taken by the feed's own.

    In a forked child its calls raise Failure.
    """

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
        spool: Path | str | None = None,
        spool_bytes: int | None = None,
        when_full: Literal["block", "raise"] = "block",
    ) -> None:
        """Begin to feed; nothing is sent yet.

        `ledger`: the file that keeps what was acknowledged; `resume` goes on from it. `drain`:
        seconds that close() waits for what is not acknowledged yet. send() calls `stop` while it
        waits for room, and gives up if that returns true.

        `spool`: the folder in which records wait; it gives the numbers, and what waits there is
        sent first, under the id that it had. `spool_bytes`: its limit, at first 1 GiB. `when_full`:
        whether send() then waits for room or raises SpoolFull.

        Raises UserError for settings, a ledger or a spool that would not do.
        """
        check_feed_name(name)
        self.settings = dict(settings or clients.default_settings("producer"))
        clients.refuse_risky(self.settings, accept_risk)
        if "partitioner" not in self.settings:  # librdkafka's default differs from Java's and ours
            raise UserError(
                "producer settings: partitioner",
                "is not set, so a key would go to another partition than from other producers: add "
                "murmur2_random, or consistent_random if the topic's keys were sent so until now",
            )
        self._owner = Owner()
        bootstrap = bootstrap.split(",") if isinstance(bootstrap, str) else bootstrap
        self.topic, self.drain, self._stop = topic, drain, stop
        self.id = f"{name}-{secrets.token_hex(openings.ID_BYTES)}"
        if when_full not in ("block", "raise"):
            raise UserError("when_full", f'must be "block" or "raise", is {when_full!r}')
        if spool is not None and (ledger is not None or resume):
            raise UserError("spool", "is its own ledger: leave out the ledger and resume")
        self._when_full = when_full
        self._writer: LedgerWriter | None = None
        self._spool: Spool | None = None
        keep_in_children(self, Feed._abandon)
        self.ledger: Ledger | None = None  # as an earlier run left it
        if ledger is not None:
            self._writer = LedgerWriter(Path(ledger), self.id, topic, source, resume)
            self.ledger = self._writer.ledger
            self.id = self.ledger.feed
        self._checksums = not (self.ledger and self.ledger.counts_rows)
        self._id = self.id.encode()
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
        self._closed = False  # as `_closing`, and quicker to read
        self._draining = False  # `close` waits for the last acknowledgements
        self._closer = threading.Lock()
        self._turns = self._turns_drained = 0  # of the feed's thread; as `close` saw them last
        self._bootstrap = list(bootstrap)
        self._expiry = Expiry(bootstrap)
        self._sender = Sender(
            self.settings, bootstrap, topic, None, self._refuse, always_served=True
        )
        self._sending = threading.Lock()
        self._own_thread: int | None = None  # the id of the thread that calls back, while it runs
        self._answers = threading.Condition()
        self._ended = False  # the feed's thread
        self._callbacks = Callbacks()
        if spool is not None:
            self._open_spool(Spool(Path(spool), topic, self.id, spool_bytes, self._gives_up))
        work = self._pump if self._spool else self._take
        self._thread = threading.Thread(target=work, name="acknowledgements", daemon=True)
        self._thread.start()
        at_exit.register(self, partial(_close_at_exit, self))

    def _open_spool(self, spool: Spool) -> None:
        found = spool.state()
        self._spool, self.id, self.done = spool, spool.id_of(spool.last + 1), found.acknowledged
        self._lost_before = spool.lost
        self._gaps = Ranges([(0, spool.last)]) - found.spooled  # numbers that a crash skipped
        self.next_sequence, self.sent = spool.last + 1, len(found.waiting)
        if self.sent:
            self.pauses.sent()

    def _abandon(self) -> None:
        """In a forked child: hold no lock, or no feed could follow the parent while it lives."""
        for files in (self._writer, self._spool):
            if files is not None:
                files.abandon()

    def _gives_up(self) -> bool:
        """Whether a send to a full spool raises. A callback's must: its thread frees the room."""
        own = threading.current_thread() is self._thread
        return self._when_full == "raise" or own or bool(self._stop())

    def check(self, seconds: float = 30.0) -> None:
        """Raise Failure where no broker answers in time, UserError where the topic is unknown."""
        self._owner.check()
        clients.find_topic(self._bootstrap, self.topic, self._stop, seconds)

    def send(
        self,
        key: bytes | None,
        value: bytes | None,
        *,
        event_time: EventTime = None,
        sequence: int | None = None,
        headers: Headers = (),
        on_spooled: Callback | None = None,
        on_acknowledged: Callback | None = None,
        bookmark: tuple[str, str] | None = None,
    ) -> int:
        """Hand over one record, and return its sequence number. Waits where the queue is full.

        `event_time` is in Unix milliseconds, or as `arguments.event_ms` takes it; now where it is
        None. `sequence` defaults to one above all so far; one that was sent raises UserError.
        Raises RecordRefused for an argument without a clear reading, and for a record of over
        1,000,000 bytes that the topic is not known to take (or over the settings'
        message.max.bytes). Raises Failure where the feed can send no more. What else the topic
        refuses is in `refused` later.

        The callbacks get the number, in the feed's thread. With a spool the record is safe only
        once it is spooled; RecordRefused is for one that can never fit the spool, and SpoolFull for
        one that does not fit now. `bookmark` is a source's name and the record's place in it: see
        `bookmarks`.
        """
        try:
            record = parts((key, value, event_time, headers))
        except ValueError as why:
            raise RecordRefused("the record", str(why)) from None
        numbers = None if sequence is None else (_sequence(sequence),)
        write = self._append if self._spool else self._produce
        return self._owner.write(write, [record], numbers, on_spooled, on_acknowledged, bookmark)[0]

    def send_many(
        self,
        records: Iterable[Record],
        *,
        sequences: Iterable[int] | None = None,
        on_spooled: Callback | None = None,
        on_acknowledged: Callback | None = None,
        bookmark: tuple[str, str] | None = None,
    ) -> Sequence[int]:
        """As `send` for each (key, value[, event time[, headers]]), but faster. Returns their
        numbers, which are consecutive unless `sequences` gives them. `bookmark` is the last one's.

        It reads and checks all records first, so after RecordRefused none is sent. A spool takes
        all or none. Without one, a Failure may leave the first records on their way: `sent` counts
        them, and without `sequences`, `next_sequence` is the first number that was not taken.
        """
        checked = _checked(records, self._spool)
        numbers = None if sequences is None else _sequences(sequences, len(checked))
        if not checked:
            return range(0)
        write = self._append if self._spool else self._produce
        return self._owner.write(write, checked, numbers, on_spooled, on_acknowledged, bookmark)

    def send_batch(
        self,
        records: Iterable[tuple[bytes | None, bytes | None, EventTime, Headers]],
        idempotency_key: str | None = None,
    ) -> Receipt:
        """Spool all of these (key, value, event time, headers) or none, and wait for the sync.

        A repeated `idempotency_key` spools nothing and returns the first call's numbers; with other
        records it raises KeyReused. If all of the first call's records are damaged or set aside,
        they are spooled again; if only some are, it raises KeyReused. Else raises as `send` does.
        """
        self._needs_spool("send_batch")
        if not (checked := _checked(records, self._spool)):
            raise UserError("send_batch", "needs at least one record")
        if idempotency_key is not None and not (
            isinstance(idempotency_key, str) and idempotency_key
        ):
            what = f"must be text that is not empty, or None; is {idempotency_key!r:.60}"
            raise UserError("idempotency_key", what)
        receipt = self._owner.write(self._spooled, checked, idempotency_key, None)
        self.wait_spooled(receipt.last)
        return receipt

    def _append(
        self,
        records: list[Parts],
        numbers: Sequence[int] | None,
        on_spooled: Callback | None,
        on_acknowledged: Callback | None,
        bookmark: tuple[str, str] | None,
    ) -> Sequence[int]:
        """Send through the spool."""
        if numbers is not None:
            raise UserError("sequence", "a spool gives the numbers: put your own in a header")
        first, last, _ = self._spooled(records, None, bookmark)
        numbers = range(first, last + 1)
        if on_spooled or on_acknowledged:
            self._callbacks.unspooled.extend([(n, on_spooled, on_acknowledged) for n in numbers])
        return numbers

    def _spooled(
        self, records: list[Parts], idempotency_key: str | None, bookmark: tuple[str, str] | None
    ) -> Receipt:
        assert self._spool is not None
        entries = [(k, v, when, pack_headers(h) if h else b"") for k, v, when, h in records]
        count = len(entries)
        if count > 1 or not self.sent & 63:
            self._sender.give_way()
        try:
            receipt = self._spool.append(entries, idempotency_key, bookmark)
        except TooLarge as why:
            what = f"{why}: send less, or give the spool more bytes"
            raise RecordRefused("the batch" if count > 1 else "the record", what) from why
        if not receipt.repeated:
            self.next_sequence = receipt.last + 1
            self.sent += count
        return receipt

    def _produce(
        self,
        given: list[Parts],
        numbers: Sequence[int] | None,
        on_spooled: Callback | None,
        on_acknowledged: Callback | None,
        bookmark: tuple[str, str] | None,
    ) -> Sequence[int]:
        """Send without a spool."""
        if on_spooled or bookmark:
            self._needs_spool("on_spooled" if on_spooled else "bookmark")
        if get_ident() == self._own_thread:  # it would wait for room that only it can free
            raise UserError("send", "a callback may send only through a spool: use another thread")
        with self._sending:
            if numbers is None:
                numbers = range(self.next_sequence, self.next_sequence + len(given))
                following = _sequence(numbers[-1]) + 1
            else:
                following = max(max(numbers) + 1, self.next_sequence)
                # The first record's acknowledgement would pass for the second one's.
                if min(numbers) < self.next_sequence and (
                    used := Ranges.of(numbers) & self._sent.ranges()
                ):
                    what = "was sent already: give each record its own number"
                    raise UserError(f"sequence {used.text()}", what)
            if self._closed:
                raise Failure("feed", CLOSED)
            records, unchecked = [], self._sender.unchecked
            feed, now = self._id, b"%d" % (time.time_ns() // 1_000_000)
            for number, (key, value, when, headers) in zip(numbers, given):  # noqa: B905 - slow
                stamp = now if when is None else b"%d" % when
                records.append(record := Outgoing(number, key, value, headers, None, feed, stamp))
                if headers or record.size > unchecked:
                    try:
                        self._sender.check(record)
                    except Unsendable as why:
                        raise RecordRefused(f"record {number}", str(why)) from why
            # First: a signal handler may raise when records are on their way already.
            self.next_sequence = following
            if on_acknowledged:
                self._callbacks.unacknowledged.update(dict.fromkeys(numbers, on_acknowledged))
            self._hand_over(records, numbers)
            if self._closed:  # meanwhile, so `close` may not have counted these records
                raise Failure("feed", f"was closed while record {numbers[-1]} was being sent")
            return numbers

    def _hand_over(self, records: list[Outgoing], numbers: Sequence[int]) -> None:
        """Give the records to the sender, waiting for room, and count them. Raises Failure."""
        if not self.sent:
            self.pauses.sent()
        done = 0
        while not self.error:
            chunk, taken = records[done : done + CHUNK], 0
            try:
                taken = self._sender.send_many(chunk)
            except BaseException:  # of a signal handler; the last one that it began is in doubt
                taken = sum(1 for record in chunk[1:] if record.since)
                raise
            finally:
                self.sent += taken
                self._sent.extend(numbers[done : done + taken])
            if (done := done + taken) == len(records):
                return
            if taken < len(chunk):
                if self._stop() or self._ended:
                    break
                self._closing.wait(0.005)  # the cluster sets the pace
        if isinstance(numbers, range):  # the feed's own
            self.next_sequence = numbers[done]
        for number in numbers[done:]:
            self._callbacks.unacknowledged.pop(number, None)
        raise Failure("feed", self.error or f"stopped before record {numbers[done]} was sent")

    def wait_spooled(self, n: int | None = None, timeout: float | None = None) -> bool:
        """Wait until the records up to number `n` (default: all so far) are on this disk.

        Returns False after `timeout` seconds. Raises Failure if the spool has stopped.
        """
        spool = self._needs_spool("wait_spooled")
        try:
            return self._owner.write(lambda: spool.sync(self._given(n), timeout))
        except Failure:
            self.error = self.error or spool.error
            raise

    def wait_acknowledged(self, n: int | None = None, timeout: float | None = None) -> bool:
        """Wait until the cluster has answered for the records up to number `n` (default: all).

        Returns False after `timeout` seconds, or if record `n` (default: any of this run) was
        refused or damaged, or no record has that number. Raises Failure if the feed has stopped.
        """
        spool = self._spool
        last = self._owner.write(lambda: self._given(n))
        upto = Ranges([(min(0, last), last)])

        def answered() -> bool:
            if spool:
                return spool.answered(last)
            return not (self.missing() & upto) - self._refused.ranges()

        with self._answers:
            self._answers.wait_for(lambda: answered() or self._ended, timeout)
        if not answered():
            if self._ended:
                raise Failure("feed", self.error or "is closed")
            return False
        if n is None:
            return not (self.lost() if spool else self.missing()) & upto
        if spool:
            return n > 0 and n not in self._gaps and spool.acknowledged(n)
        return n in self._confirmed.ranges() or (n in self.done and n not in self.missing())

    def _given(self, n: int | None) -> int:
        last = self._spool.last if self._spool else self._sent.ranges().last() or 0
        if n is not None and n > max(last, self.next_sequence - 1):
            raise UserError(f"record {n}", f"has not been sent: the last number is {last}")
        return last if n is None else n

    def _needs_spool(self, what: str) -> Spool:
        self._owner.check()
        if self._spool is None:
            raise UserError(what, "needs a spool: make the Feed with spool=DIR")
        return self._spool

    def id_of(self, n: int) -> str:
        """The feed id of record `n`. It is not `id` if an earlier feed spooled that record."""
        return self._spool.id_of(n) if self._spool else self.id

    def spool_state(self) -> SpoolState | None:
        """What the spool holds, or None without one."""
        self._owner.check()
        return self._spool.state() if self._spool else None

    def bookmarks(self) -> dict[str, str]:
        """The bookmark of the last spooled record of each source, for the last 100 sources."""
        return dict(self._needs_spool("bookmarks").bookmarks)

    def lost(self) -> Ranges:
        """The numbers that this run found it can never send: refused, or damaged in the spool."""
        self._owner.check()
        return self._spool.lost - self._lost_before if self._spool else self._refused.ranges()

    def outstanding(self) -> int:
        """How many records were handed over and have no answer yet."""
        self._owner.check()
        if self._spool:
            return max(0, self.sent - self.acknowledged - len(self.lost()))
        return max(0, self.sent - self._answered)

    def missing(self) -> Ranges:
        """The sequence numbers handed over and not acknowledged; final after close."""
        self._owner.check()
        if self._spool:
            return self._spool.unsynced | self._spool.state().waiting | self.lost()
        return self._sent.ranges() - self._confirmed.ranges()

    def close(self, drain: float | None = None) -> Ranges:
        """Wait at most `drain` seconds; return what is not acknowledged, or not in the ledger.

        A spool keeps what is not acknowledged for the next feed, or for `standfast spool --drain`.
        In a signal handler or a callback it raises Failure if the interrupted call is in its way;
        the feed then closes as soon as that call has ended.
        """
        self._owner.check()
        deadline = time.monotonic() + (self.drain if drain is None else drain)
        if inside_call(self, sys._getframe()):
            missing = close_aside(lambda: self._close(deadline), lambda: self._turns_drained)
        else:
            missing = self._close(deadline)
        # For a caller that does not look at the result, or leaves by an exception.
        if shortfall := self._shortfall():
            clients.log("feed").error("%s", shortfall)
        elif missing and self._spool:
            what = "%d records wait in %s for the next start: sequences %s"
            clients.log("feed").warning(what, len(missing), self._spool.folder, missing.text())
        return missing

    def _shortfall(self) -> str:
        """Say which records of a closed feed are neither acknowledged nor spooled; "" if none."""
        spool = self._spool  # what waits there is safe, and must not be sent anew
        gone = self.lost() | spool.unsynced if spool else self.missing()
        unnoted = Ranges() if spool else self.unnoted.ranges()
        kinds = {"not acknowledged": gone - unnoted, "not noted in the ledger": unnoted}
        what = [f"{len(of)} {kind}: sequences {of.text()}" for kind, of in kinds.items() if of]
        return "; ".join(filter(None, [self.error if gone or spool else "", *what]))

    def _close(self, deadline: float) -> Ranges:
        self._draining = True
        if spool := self._spool:
            with suppress(Failure):  # it has stopped or is closed: `error` tells
                self.wait_spooled()
        while self._thread.is_alive() and time.monotonic() < deadline:
            # A `send` that a signal handler interrupted is not counted as outstanding.
            uncounted = spool.busy if spool else self._sender.flying and not self._owner.writing
            if not self.outstanding() and not uncounted:
                break
            self._turns_drained = self._turns
            time.sleep(0.01)
        self._closed = True
        self._closing.set()
        if spool:
            spool.synced.set()  # wakes the feed's thread
        self._thread.join()
        with self._closer:
            self._sender.close()
            if self._writer is not None:
                self._writer.close()
            if spool:
                error = spool.close()
                self.error = self.error or error
                self._callbacks.spooled(spool)
            self.pauses.end(self.outstanding())
        at_exit.unregister(self)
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
        self._callbacks.unacknowledged.pop(record.tag, None)
        if self._spool:
            line = aside.describe(record.tag, record.key, record.value, record.pairs, str(why))
            self._spool.refuse(record.tag, line)
        clients.log("feed").error("record %d can never be sent: %s", record.tag, why)

    def _pump(self) -> None:
        """The thread that sends from the spool, until close or a fault of its disk."""
        spool = self._needs_spool("a pump")
        pump = Pump(spool, self._sender)
        try:
            while not spool.error:
                closing = self._closing.is_set()
                self._expiry.warn()
                batch = self._sender.serve(0) if closing else pump.turn()
                self._callbacks.spooled(spool)
                if spool.busy:
                    self.pauses.sent()
                if batch:
                    self.pauses.acknowledged(batch)
                    self.acknowledged += len(batch.tags)
                    self._callbacks.acknowledged(batch.tags)
                    spool.acknowledge(batch.tags)
                spool.maintain()
                self._notify()
                if closing:
                    break
        except Exception as error:  # noqa: BLE001 - whatever it is, send() must not wait for ever
            spool.stop(error)
        self.error = spool.error
        self._notify(ended=True)

    def _notify(self, ended: bool = False) -> None:
        with self._answers:
            self._ended, self._turns = ended, self._turns + 1
            self._answers.notify_all()

    def _take(self) -> None:
        """The thread that serves callbacks and flushes the ledger, until close."""
        synced, self._own_thread = time.monotonic(), get_ident()
        try:
            while True:
                closing = self._closing.is_set()
                self._expiry.warn()
                if batch := self._sender.serve(0 if closing else 0.005 if self._draining else 0.05):
                    self._delivered(batch)
                now = time.monotonic()
                enough = now - synced >= SYNC_SECONDS or len(self._numbers) >= SYNC_RECORDS
                enough = enough or (self._draining and not self._sender.flying)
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
                self._notify()
        except Exception as error:  # noqa: BLE001 - whatever it is, send() must not wait for ever
            self.error = f"{type(error).__name__}: {error}"
        finally:
            self._own_thread = None
            self._notify(ended=True)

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
        self._callbacks.acknowledged(() if self.error else self._numbers)
        (self.unnoted if self.error else self._confirmed).extend(self._numbers)
        self.acknowledged += 0 if self.error else len(self._numbers)
        self._answered += len(self._numbers)
        self._lines, self._numbers = [], []

    def __enter__(self) -> Feed:
        return self

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        if error is not None and getpid() != self._owner.pid:  # a child exits through the block
            return
        self.close()
        succeeds = error is None or (isinstance(error, SystemExit) and not error.code)
        if succeeds and (shortfall := self._shortfall()):
            spool = self._spool
            raise Failure(str(spool.folder) if spool and self.error else "feed", shortfall)


def _close_at_exit(feed: Feed, began: float) -> str:
    """Close a feed whose drain began at this monotonic time. Returns what is missing, or ""."""
    feed.close(began + feed.drain - time.monotonic())
    shortfall = feed._shortfall()
    return shortfall and f"{feed.topic}: {shortfall}"


def _checked(records: Iterable[object], spool: Spool | None) -> list[Parts]:
    """Return the records as they are sent. Raises RecordRefused, also as soon as their values are
    more than the spool takes at once: an iterable may be larger than the memory.
    """
    checked: list[Parts] = []
    rest, size = iter(records), 0
    while True:
        before = len(checked)
        for record in islice(rest, MEASURED):
            try:
                checked.append(parts(record))
            except ValueError as why:
                raise RecordRefused(f"record {len(checked)} of the batch", str(why)) from None
        if len(checked) - before < MEASURED:
            return checked
        if spool:
            values = filter(None, map(itemgetter(1), checked[before:]))
            size += MEASURED * FRAME_BYTES + sum(map(len, values))
            if size > spool.most_at_once:
                what = f"this spool takes at most {spool.most_at_once} bytes at once"
                raise RecordRefused("the batch", f"{what}: send less, or give the spool more bytes")


def _sequences(given: Iterable[int], count: int) -> list[int]:
    numbers = [n if type(n) is int and 0 <= n <= LARGEST else _sequence(n) for n in given]
    if not count == len(numbers) == len(set(numbers)):
        what = f"has {len(numbers)} numbers, {len(set(numbers))} of them distinct"
        raise UserError("sequences", f"{what}: give each of the {count} records its own")
    return numbers


def _sequence(given: object) -> int:
    if isinstance(given, (int, Integral)) and 0 <= int(given) <= LARGEST:
        return int(given)
    raise UserError("sequence", f"must be a whole number from 0 to 2**63 - 1, is {given!r:.60}")
