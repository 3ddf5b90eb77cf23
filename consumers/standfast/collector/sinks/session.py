"""The connection that a handler gets as `db`. It keeps the handler from ending the transaction, and
notes what it meets, because a handler may catch any error.
"""

from __future__ import annotations

import time
from contextlib import suppress
from typing import Any, Self

import psycopg
from psycopg.pq import TransactionStatus

from standfast.collector.sinks.postgresql import cut

# No record is at fault: a serialization failure, a deadlock, a lock time-out; the server lacks disk
# or memory; its system fails.
NOT_THE_RECORD = ("40001", "40P01", "55P03", "53", "58")
ENDS = (
    "a handler must not commit, roll back or close: Standfast commits its SQL together with the "
    "note of the record. Raise Reject to undo it, or nest `with db.transaction():`"
)
SWALLOWED = (
    "the handler caught a database error and returned, and PostgreSQL has discarded its SQL: raise "
    "Reject, or put the statement that may fail into `with db.transaction():`"
)


class Ended(psycopg.ProgrammingError):
    """The handler ended the transaction, or tried to."""


class Session(psycopg.Connection[Any]):
    """`statements` counts the handler's round trips since the savepoint. `waiting_since` is when
    the one under way began (monotonic), or 0.
    """

    lent = False
    statements = 0
    waiting_since = 0.0
    trouble: psycopg.Error | None = None  # an error for which no record is at fault
    _last: psycopg.Error | None = None

    def wait(self, *args: Any, **more: Any) -> Any:
        """psycopg sends every statement through here."""
        self.statements += 1
        self.waiting_since = time.monotonic()
        try:
            return super().wait(*args, **more)
        except psycopg.Error as error:
            self._last = error
            if self.broken or (error.sqlstate or "").startswith(NOT_THE_RECORD):
                self.trouble = self.trouble or error
            raise
        finally:
            self.waiting_since = 0.0

    def __enter__(self) -> Self:
        self._refuse()
        return super().__enter__()

    def commit(self) -> None:
        """Refused in a handler."""
        self._refuse()
        super().commit()

    def rollback(self) -> None:
        """Refused in a handler."""
        self._refuse()
        super().rollback()

    def close(self) -> None:
        """Refused in a handler."""
        self._refuse()
        super().close()

    def _refuse(self) -> None:
        if self.lent:
            raise Ended(ENDS)

    def save(self) -> None:
        """Move the savepoint here."""
        self.execute("RELEASE standfast; SAVEPOINT standfast", prepare=False)
        self.statements = 0

    def undo(self) -> None:
        """Roll back to the savepoint."""
        self.execute("ROLLBACK TO standfast", prepare=False)
        self.statements = 0

    def checked(self, error: BaseException | None) -> BaseException | None:
        """Return why a call failed that raised `error` or nothing; None if it succeeded. Raises
        psycopg.Error if the whole transaction is lost.
        """
        if self.trouble:
            raise self.trouble
        status = self.pgconn.transaction_status
        if status not in (TransactionStatus.INTRANS, TransactionStatus.INERROR):
            raise Ended(ENDS).with_traceback(error.__traceback__ if error else None)
        if status == TransactionStatus.INERROR and error is None:
            error = psycopg.ProgrammingError(SWALLOWED)
            error.__cause__ = self._last
        return error

    def cut(self) -> None:
        """End the statement under way, from another thread."""
        with suppress(psycopg.Error):
            cut(self.fileno())
