"""Idempotency keys. Each is spooled with its batch, and indexed here before its segment goes."""

from __future__ import annotations

import sqlite3
import threading
import time
from struct import Struct
from typing import TYPE_CHECKING, Any, NamedTuple

from standfast.clients import log
from standfast.errors import UserError
from standfast.spool.recovery import DAMAGED

if TYPE_CHECKING:
    from pathlib import Path

KEPT_SECONDS, KEPT_KEYS = 86_400, 1_000_000  # a key is forgotten when it is beyond either
VALUE = Struct("<q16s")  # of a KEY frame: the batch's first number, and the digest of its content
TABLE = """CREATE TABLE IF NOT EXISTS keys (
    id INTEGER PRIMARY KEY, key BLOB UNIQUE, first INTEGER, last INTEGER, digest BLOB, at INTEGER
)"""
ADD = "INSERT OR REPLACE INTO keys (key, first, last, digest, at) VALUES (?, ?, ?, ?, ?)"
FORGET = """DELETE FROM keys WHERE id < max(
    (SELECT max(id) + 1 - ? FROM keys), (SELECT id FROM keys WHERE at >= ? ORDER BY id LIMIT 1)
)"""


class KeyReused(UserError):
    """An idempotency key came again with other content. Nothing was spooled."""


class Batch(NamedTuple):
    """What a key stands for. `at` is in Unix milliseconds."""

    first: int
    last: int
    digest: bytes
    at: int


class Keys:
    """The batches by their keys' digests. Safe for several threads."""

    def __init__(self, folder: Path) -> None:
        self._path = folder / "keys.sqlite"
        self._lock = threading.Lock()
        self._index: sqlite3.Connection | None = None
        self.recent: dict[bytes, Batch] = {}  # not in the index yet

    def find(self, key: bytes) -> Batch | None:
        """Return the batch that has this key. Raises sqlite3.Error."""
        if batch := self.recent.get(key):
            return batch
        with self._lock:
            if self._index is None and not self._path.exists():
                return None
            query = "SELECT first, last, digest, at FROM keys WHERE key = ?"
            return next((Batch(*row) for row in self._run((query, [(key,)]))), None)

    def index(self, last: int) -> None:
        """Move the keys of the batches up to this number into the index. Raises sqlite3.Error."""
        rows = [(key, *batch) for key, batch in self.recent.copy().items() if batch.last <= last]
        if rows:
            oldest = int(1000 * (time.time() - KEPT_SECONDS))
            with self._lock:
                self._run((ADD, rows), (FORGET, [(KEPT_KEYS, oldest)]))
            for row in rows:
                del self.recent[row[0]]

    def _run(self, *statements: tuple[str, list[Any]], again: bool = True) -> list[Any]:
        """Run each statement with each of its rows, as one transaction."""
        try:
            if self._index is None:
                self._index = sqlite3.connect(self._path, check_same_thread=False)
                self._index.execute("PRAGMA synchronous = EXTRA")
            with self._index as index:
                index.execute(TABLE)
                for sql, rows in statements:
                    one = len(rows) == 1
                    cursor = index.execute(sql, rows[0]) if one else index.executemany(sql, rows)
                return cursor.fetchall()
        except sqlite3.DatabaseError as error:
            damage = (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)
            if not again or error.sqlite_errorcode & 0xFF not in damage:
                raise
        self.close()
        aside = self._path.parent / DAMAGED / f"keys.{time.time_ns()}.sqlite"
        aside.parent.mkdir(exist_ok=True)
        self._path.rename(aside)
        what = "the idempotency keys are damaged, and moved to %s: an earlier one counts as new"
        log("spool").error(what, aside)
        return self._run(*statements, again=False)

    def close(self) -> None:
        """Close the index."""
        if self._index is not None:
            self._index.close()
            self._index = None
