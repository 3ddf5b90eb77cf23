"""Idempotency keys. Each is spooled with its batch, and indexed here before its segment goes.

The index counts towards the spool's limit. It keeps the latest keys that fit its share.
"""

from __future__ import annotations

import sqlite3
import threading
import time
from contextlib import suppress
from struct import Struct
from typing import TYPE_CHECKING, Any, NamedTuple

from standfast.clients import log
from standfast.errors import UserError
from standfast.spool.recovery import DAMAGED

if TYPE_CHECKING:
    from pathlib import Path

KEPT_SECONDS, KEPT_KEYS = 86_400, 1_000_000  # a key is forgotten when it is beyond either
SHARE = 4  # the index may take a quarter of the spool's limit, and of what its disk allows
LEAST_BYTES = 2**14  # of that share
KEY_BYTES = 128  # a key takes about 90 in the index
INDEX = "keys.sqlite"
# Small pages for a small spool. VACUUM needs no folder for temporary files.
PRAGMAS = ("synchronous = EXTRA", "page_size = 1024", "temp_store = MEMORY")
VALUE = Struct("<q16s")  # of a KEY frame: the batch's first number, and the digest of its content
TABLE = """CREATE TABLE IF NOT EXISTS keys (
    id INTEGER PRIMARY KEY, key BLOB UNIQUE, first INTEGER, last INTEGER, digest BLOB, at INTEGER
)"""
ADD = "INSERT OR REPLACE INTO keys (key, first, last, digest, at) VALUES (?, ?, ?, ?, ?)"
FORGET = """DELETE FROM keys WHERE id < max(
    (SELECT max(id) + 1 - ? FROM keys), (SELECT id FROM keys WHERE at >= ? ORDER BY id LIMIT 1)
)"""
LATEST = "SELECT key, first, last, digest, at FROM keys ORDER BY id DESC LIMIT ?"


class KeyReused(UserError):
    """An idempotency key came again, and its batch is neither a repeat nor lost as a whole: it has
    other content, or some of its records are lost. Nothing was spooled.
    """


class Batch(NamedTuple):
    """What a key stands for. `at` is in Unix milliseconds."""

    first: int
    last: int
    digest: bytes
    at: int


def index_bytes(folder: Path) -> int:
    """Return the size of a spool's index."""
    with suppress(FileNotFoundError):
        return (folder / INDEX).stat().st_size
    return 0


class Keys:
    """The batches by their keys' digests. Safe for several threads."""

    def __init__(self, folder: Path) -> None:
        self._path = folder / INDEX
        self._lock = threading.Lock()
        self._index: sqlite3.Connection | None = None
        self.recent: dict[bytes, Batch] = {}  # not in the index yet
        self._share = LEAST_BYTES

    def add(self, key: bytes, batch: Batch) -> None:
        """Let a key stand for this batch."""
        with self._lock:
            self.recent[key] = batch

    def taken(self) -> int:
        """Return the bytes that the index takes, with room for the keys that it has yet to get."""
        size = index_bytes(self._path.parent)
        return max(size, min(self._share, size + len(self.recent) * KEY_BYTES))

    def forget_from(self, number: int) -> None:
        """Forget the batches from this number on: an index that is newer than the spool, as in a
        copy, has some. Raises sqlite3.Error.
        """
        if self._path.exists() and any(row[2] >= number for row in self._run((LATEST, [(1,)]))):
            self._run(("DELETE FROM keys WHERE last >= ?", [(number,)]))

    def find(self, key: bytes) -> Batch | None:
        """Return the batch that has this key. Raises sqlite3.Error."""
        with self._lock:
            if batch := self.recent.get(key):
                return batch
            if self._index is None and not self._path.exists():
                return None
            query = "SELECT first, last, digest, at FROM keys WHERE key = ?"
            return next((Batch(*row) for row in self._run((query, [(key,)]))), None)

    def index(self, last: int, spool_bytes: int) -> None:
        """Move the keys of the batches up to this number into the index, and keep that within its
        share of `spool_bytes`. Raises sqlite3.Error and OSError.
        """
        self._share = max(LEAST_BYTES, spool_bytes // SHARE)
        most = min(KEPT_KEYS, self._share // KEY_BYTES)
        if index_bytes(self._path.parent) > self._share:
            self._shrink(most)
        rows = [(key, *batch) for key, batch in self.recent.copy().items() if batch.last <= last]
        if rows:
            oldest = int(1000 * (time.time() - KEPT_SECONDS))
            with self._lock:
                self._run((ADD, rows[-most:]), (FORGET, [(most, oldest)]))
                for row in rows:
                    if self.recent[row[0]] == row[1:]:  # else it was spooled again meanwhile
                        del self.recent[row[0]]

    def _shrink(self, most: int) -> None:
        """Keep the latest keys, and give the space of the others back."""
        with self._lock:
            try:
                self._run((FORGET, [(most, 0)]))
                self._run(("VACUUM", [()]))
            except sqlite3.Error as error:
                if error.sqlite_errorcode != sqlite3.SQLITE_FULL:
                    raise
                # No space even for the journal. They are in memory only, until they are indexed.
                kept = reversed(self._run((LATEST, [(most,)])))
                self.recent = {key: Batch(*row) for key, *row in kept} | self.recent
                self.close()
                self._path.unlink()

    def _run(self, *statements: tuple[str, list[Any]], again: bool = True) -> list[Any]:
        """Run each statement with each of its rows, as one transaction."""
        try:
            with self._index or self._connect() as index:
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

    def _connect(self) -> sqlite3.Connection:
        index = self._index = sqlite3.connect(self._path, check_same_thread=False)
        try:
            for statement in (*(f"PRAGMA {pragma}" for pragma in PRAGMAS), TABLE):
                index.execute(statement)
        except BaseException:  # as on a full disk: the next call begins anew
            self.close()
            raise
        return index

    def close(self) -> None:
        """Close the index."""
        if self._index is not None:
            self._index.close()
            self._index = None
