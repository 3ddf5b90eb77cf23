"""Call a handler for one partition's next records, each call in a transaction of its own.

The collector, a refill and a trial all go through `Runner.run`, so their rules are the same. A list
that fails is halved, and grows again with each success, so the work stays linear however many
records are rejected.

Over 300 lines: a call is claimed, made, committed or undone in one loop.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, field
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING, NamedTuple

import standfast
from standfast.collector.handler.function import given
from standfast.collector.sinks import pruned
from standfast.collector.sinks.base import Unavailable
from standfast.collector.sinks.handled import Handled, Known
from standfast.collector.sinks.postgresql import line
from standfast.supervision import one_line

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from standfast.collector.handler.function import Handler
    from standfast.collector.handler.guard import Watch
    from standfast.collector.handler.outbox import Outbox
    from standfast.collector.sinks.handled import HandlerSink
    from standfast.collector.sinks.notes import Published
    from standfast.collector.sinks.session import Session
    from standfast.records import Record

SLICE_SECONDS = 0.5  # no call begins later: the commits are to be flushed, and others want a turn
LONGEST_LIST = 1000
# Lists that update the same rows would deadlock nearly each time, and a deadlock costs a second.
# After one, a worker takes turns with the others that had one.
TURNS_SECONDS = 300.0


class Fatal(Exception):
    """The process before this one ended through its call for this record."""


class GaveUp(Exception):
    """This record has reached the limit of its attempts."""


class Retried(NamedTuple):
    """Records that are called singly. It is the first one's `attempt`, and a `verdict` is raised in
    place of its call.
    """

    offsets: range = range(0)
    attempt: int = 1
    verdict: Exception | None = None


@dataclass
class Outcome(Handled):
    """The handler was `called` for so many of the records, and took them. `error` is what it raised
    for the next one, in a call of `seconds` and with a list if `is_shared`. `trouble` is why the
    database did not let it go on. Without a sink, what it `published` is here.
    """

    called: int = 0
    published: list[Published] = field(default_factory=list)
    error: BaseException | None = None
    is_shared: bool = False
    seconds: float = 0.0
    trouble: str = ""

    @property
    def letters(self) -> list[tuple[Record, str]]:
        """The records that need a dead letter, with the reason."""
        return [(r, self.rejected[r.offset]) for r in self.records if r.offset in self.rejected]


class _Call(NamedTuple):
    """The records up to the index `end`. Those that are `unnoted` need a note unless they are
    `rejected`, and the handler is `due` to get the first of each id among them.
    """

    end: int
    unnoted: list[standfast.Record]
    due: list[standfast.Record]
    rejected: dict[int, str]
    published: list[Published]


class Runner:
    """One worker. `size` is the length of its next list, and 1 if the handler takes no lists."""

    def __init__(
        self, handler: Handler, sink: HandlerSink | None, watch: Watch, outbox: Outbox,
        unfit: Callable[[Record], str | None] = lambda _: None, again: bool = False,
    ) -> None:  # fmt: skip
        """The handler gets no record for which `unfit` returns a reason. With `again`, a record
        that was rejected before gets another call. Raises UserError if it does not fit the sink.
        """
        handler.check(sink is not None)
        self.handler, self._sink, self._watch, self._outbox = handler, sink, watch, outbox
        self._unfit, self._again, self._lists = unfit, again, handler.batch
        self._db: Session | None = None
        self._ahead: dict[int, standfast.Record] = {}  # by offset
        self._turns_until = 0.0
        self.size = 1

    def run_alone(
        self, records: Sequence[Record], deliver: Callable[[Sequence[Published]], None],
        retried: Retried | None = None,
    ) -> Outcome:  # fmt: skip
        """As `run`, for those at the front that are of one partition, and with what a collector
        does before and after it. Raises Unavailable, UserError, and what `deliver` raises.
        """
        first, sink = records[0], self._sink
        records = list(takewhile(lambda r: r.id[:2] == first.id[:2], records))
        outcome = self.run(records, sink.known([records], {}) if sink else Known(), retried)
        if sink:
            unsent = sink.settle({first.place: outcome}, {}, again=self._again)
            outcome.published = unsent.get(first.place, [])
        if outcome.published:
            deliver(outcome.published)
            if sink:
                sink.sent(outcome.published)
        if outcome.trouble and not outcome.records:
            raise Unavailable(outcome.trouble)
        return outcome

    def run(
        self, records: Sequence[Record], known: Known, retried: Retried | None = None
    ) -> Outcome:
        """Handle one partition's records in their order, until one fails or the time is over. The
        sink must then settle the outcome.
        """
        import psycopg

        outcome, self._ahead = Outcome(known), {}
        with self._watch.working(records[0]):
            try:
                if self._sink and not self._db:
                    self._db = self._watch.db = self._sink.session(self._lists, self._again)
                self._in_turn(records, retried or Retried(), outcome)
            except psycopg.Error as error:
                self.close()
                self._troubled(error, outcome)
            except BaseException:
                self.close()  # or the next run would commit what is open
                raise
        return outcome

    def close(self) -> None:
        """Close its connection, which rolls back what is open. The next run has a new one."""
        db, self._db, self._watch.db = self._db, None, None
        if db:
            db.close()

    def _in_turn(self, records: Sequence[Record], retried: Retried, outcome: Outcome) -> None:
        import psycopg

        from standfast.collector.sinks.session import CONTENDED

        db, takes_turn = self._db, time.monotonic() < self._turns_until
        if db and takes_turn:
            db.take_turn(True)
        try:
            self._calls(records, retried, outcome)
        except psycopg.Error as error:
            if not db or error.sqlstate not in CONTENDED:
                raise
            db.undo()
            self._troubled(error, outcome)
            self._turns_until = time.monotonic() + TURNS_SECONDS * self._lists
        if db and takes_turn:
            db.take_turn(False)

    def _calls(self, records: Sequence[Record], retried: Retried, outcome: Outcome) -> None:
        from standfast.collector.sinks.session import NotCommitted

        db, version, until = self._db, outcome.known.version, time.monotonic() + SLICE_SECONDS
        reasons: dict[int, str] = {}  # by index: the record is to be claimed as rejected
        returned: _Call | None = None  # its commit goes with the next claim
        while True:
            at, call = returned.end if returned else len(outcome.records), None
            if at < len(records) and (at in reasons or not at or time.monotonic() < until):
                call = self._prepared(records, at, retried, outcome.known, at in reasons)
            error: BaseException | None
            reason = reasons.get(at, "")
            ahead = partial(self._look_ahead, records, call.end) if call and self._lists else None
            try:
                taken = db.chain(call.due if call else (), version, reason, ahead) if db else {}
            except NotCommitted as refused:
                call, error = returned, refused.error
            else:
                if returned:
                    self._add(returned, records, outcome)
                if call is None:
                    return
                error = self._make(call, records, at, taken, reason, retried, outcome)
            assert call is not None
            returned = call if error is None else None
            if error is not None and not self._goes_on(error, call.end, reasons, outcome):
                return

    def _look_ahead(self, records: Sequence[Record], at: int) -> None:
        """Hash the next list while the server claims this one, which takes as long."""
        self._ahead = {record.offset: given(record) for record in records[at : at + self.size]}

    def _prepared(
        self, records: Sequence[Record], at: int, retried: Retried, known: Known, alone: bool
    ) -> _Call:
        part = records[at : at + (1 if alone else self.size)]
        if len(part) > 1 and retried.offsets and part[0].offset < retried.offsets.stop:
            part = [r for r in part if r.offset < retried.offsets.start] or part[:1]
        attempt = retried.attempt if part[0].offset == retried.offsets.start else 1
        call = _Call(at + len(part), [], [], {}, [])
        is_new, ids = not (known.digests or known.pruned_offsets), set[str]()
        bits = {} if self._again else known.pruned_numbers
        for record in part:
            verdict = self._unfit(record)
            if not is_new and known.has_note(record) and not self._again:
                continue
            if verdict is None and bits and pruned.has_number(bits, record):
                verdict = pruned.UNSURE
            if verdict:
                call.rejected[record.offset] = verdict
                continue
            public = (attempt == 1 and self._ahead.get(record.offset)) or given(record, attempt)
            call.unnoted.append(public)
            if public.id not in ids:  # a feed's resend may be in the same list
                ids.add(public.id)
                call.due.append(public)
        return call

    def _make(
        self, call: _Call, records: Sequence[Record], at: int, taken: dict[str, str], reason: str,
        retried: Retried, outcome: Outcome,
    ) -> BaseException | None:  # fmt: skip
        """Make the call, for the records that are not `taken`. Returns why it failed, or None."""
        if taken or reason:
            verdicts = {record.id: reason for record in call.due} | taken
            call.rejected.update(
                (r.offset, verdicts[r.id]) for r in call.unnoted if verdicts.get(r.id)
            )
            call.due[:] = [record for record in call.due if not (reason or record.id in taken)]
        if not call.due:
            return None
        if retried.verdict and call.due[0].offset == retried.offsets.start:
            return retried.verdict
        db, began, error = self._db, time.monotonic(), None
        self._outbox.open(call.due, records[at : call.end])
        self._watch.calling(records[at], records[call.end - 1])
        try:
            if db:
                db.lent = True
                self.handler.call(call.due, db)
            else:
                self.handler.call(call.due)
        except KeyboardInterrupt:
            raise
        except BaseException as raised:  # noqa: BLE001 sys.exit() too is a failure of this record
            error = raised
        finally:
            if db:
                db.lent = False
            call.published.extend(self._outbox.close())
        self._watch.returned()
        outcome.seconds = time.monotonic() - began
        if db and (error := db.checked(error)) is None and call.published:
            db.publish(call.published)
            call.published.clear()
        if error is None and self._lists:
            self._resize(call.end - at, outcome.seconds)
        return error

    def _goes_on(
        self, error: BaseException, end: int, reasons: dict[int, str], outcome: Outcome
    ) -> bool:
        """Undo the failed call of the records up to `end`. Returns whether another is to follow."""
        if self._db:
            self._db.undo()
        at = len(outcome.records)
        if (size := end - at) > 1:
            self.size = size // 2
            if not isinstance(error, standfast.Retry):  # else the halves would not wait
                return True
        elif isinstance(error, standfast.Reject | GaveUp):
            by = "rejected by the handler: " * isinstance(error, standfast.Reject)
            reasons[at] = one_line(by + (self.handler.masked(str(error)) or "no reason given"))[
                :1000
            ]
            return True
        outcome.error, outcome.is_shared = error, size > 1
        return False

    def _add(self, call: _Call, records: Sequence[Record], outcome: Outcome) -> None:
        outcome.records += records[len(outcome.records) : call.end]
        outcome.called += len(call.due)
        outcome.published += call.published
        if call.rejected:
            outcome.rejected |= call.rejected
            outcome.unnoted += [r for r in call.unnoted if r.offset not in call.rejected]
        else:
            outcome.unnoted += call.unnoted

    def _troubled(self, error: Exception, outcome: Outcome) -> None:
        assert self._sink is not None
        outcome.trouble = f"{self._sink.name}: {line(error)}"
        self.size = max(1, self.size // 2)

    def _resize(self, size: int, seconds: float) -> None:
        """Keep a list's call well within the time limit."""
        if seconds > self._watch.seconds / 2:
            self.size = max(1, size // 2)
        elif size == self.size and seconds < self._watch.seconds / 8:
            self.size = min(2 * size, LONGEST_LIST)
