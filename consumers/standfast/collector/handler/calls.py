"""The calls of one transaction, and how a record at fault is isolated among them.

A savepoint costs a round trip, so the calls begin with a single one. Only after a call fails whose
SQL must be undone are they repeated with one each. A list that fails is halved, and grows again
with each success, so the work stays linear however many records are rejected.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import standfast
from standfast.supervision import one_line

if TYPE_CHECKING:
    from standfast.collector.handler.function import Handler
    from standfast.collector.handler.guard import Guard
    from standfast.collector.sinks.session import Session

SLICE_SECONDS = 0.5  # no call begins later: the collector must poll, and others wait for the locks
LONGEST_LIST = 1000


@dataclass
class Called:
    """The first `done` records are handled, or `rejected` (the reason by id). `error` is what the
    next one raised, in a call of `seconds`.
    """

    done: int = 0
    rejected: dict[str, str] = field(default_factory=dict)
    error: BaseException | None = None
    seconds: float = 0.0


class Calls:
    """Calls a handler. `size` is the length of its next list, and 1 if it takes no lists."""

    def __init__(self, handler: Handler, guard: Guard) -> None:
        self._handler, self._guard = handler, guard
        self._longest = LONGEST_LIST if handler.batch else 1
        self._undid = False  # whether the last transaction had to undo a call
        self.size = 1

    def run(self, records: list[standfast.Record], db: Session | None) -> Called:
        """Call it for the records in their order, until one fails or the time is over. Raises as
        Session's `checked` does.
        """
        each, self._undid = self._undid or self._handler.batch, False
        until = time.monotonic() + SLICE_SECONDS
        result, saved = Called(), 0  # `saved` records are before the savepoint
        while result.done < len(records):
            call = self._guard.narrowed(records[result.done : result.done + self.size])
            if db and each and db.statements:
                db.save()
            before = db.statements if db else 0
            saved = saved if before else result.done
            began = time.monotonic()
            error = self._call(call, db)
            result.seconds = time.monotonic() - began
            if error is not None and db and db.statements > before:
                db.undo()
                each = self._undid = True
            if error is None:
                result.done += len(call)
                self._resize(len(call), result.seconds)
            elif db and before and not db.statements:  # earlier calls were undone with it
                for record in records[saved : result.done]:
                    result.rejected.pop(record.id, None)
                result.done = saved
            elif len(call) > 1:
                self.size = len(call) // 2
            elif isinstance(error, standfast.Reject):
                reason = self._handler.masked(str(error)) or "no reason given"
                result.rejected[call[0].id] = one_line(f"rejected by the handler: {reason}")[:1000]
                result.done += 1
            else:
                result.error = error
                break
            if time.monotonic() >= until:
                break
        return result

    def _call(self, call: list[standfast.Record], db: Session | None) -> BaseException | None:
        error = None
        try:
            self._guard.calling(call, db)
            self._handler.call(call, *([db] if db else []))
        except KeyboardInterrupt:
            raise
        except BaseException as raised:  # noqa: BLE001 sys.exit() too is a failure of this record
            error = raised
        self._guard.returned()
        return db.checked(error) if db else error

    def _resize(self, size: int, seconds: float) -> None:
        """Keep a list's call well within the time limit."""
        if seconds > self._guard.seconds / 2:
            self.size = max(1, size // 2)
        elif size == self.size and seconds < self._guard.seconds / 8:
            self.size = min(2 * size, self._longest)
