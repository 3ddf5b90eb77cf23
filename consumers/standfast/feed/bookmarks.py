"""Keep `standfast feed --spool` from spooling a source's rows twice.

A source is known by its first good row, so neither its path nor a pipe matters. Its bookmark is the
count and the running checksum of its good rows that are spooled. The spool's checkpoint has room
only for the latest bookmarks, so the others are kept in a database in its folder.
"""

from __future__ import annotations

import sqlite3
from contextlib import closing
from hashlib import blake2b
from typing import TYPE_CHECKING
from zlib import crc32

from standfast.errors import UserError
from standfast.spool.recovery import BOOKMARKS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping
    from pathlib import Path

    from standfast.feed.sources import Row

AGAIN = "--again to spool all its rows as new records"
EARLIER = "inputs.sqlite"
TABLE = "CREATE TABLE IF NOT EXISTS inputs (source TEXT PRIMARY KEY, place TEXT) WITHOUT ROWID"


class Bookmarks:
    """One run through a source."""

    def __init__(
        self, folder: Path, latest: Mapping[str, str], name: str, resume: bool, again: bool
    ) -> None:
        """`latest`: the bookmarks of the open spool in `folder`."""
        self._path, self._latest = folder / EARLIER, latest
        self._name, self._resume, self._again = name, resume, again
        self.skipped = 0  # rows that an earlier run spooled

    def unspooled(self, rows: Iterator[Row], stop: Callable[[], object]) -> Iterator[Row]:
        """Yield the bad rows, and the good ones after the bookmark, each with its own.

        Raises UserError, before any good row, if the source is known and may not or cannot resume.
        """
        source = place = ""
        count = check = before = 0
        for row in rows:
            if row.problem is not None:
                yield row
                continue
            if not count:
                source = blake2b(row.value or b"", digest_size=16).hexdigest()
                place = self._place(source)
                place = "0" if self._again else place
                before = int(place.split()[0])
                if before and not self._resume:
                    what = f"begins like an input of which {before} rows are spooled already"
                    raise UserError(self._name, f"{what}: add --resume to go on, or {AGAIN}")
            count, check = count + 1, crc32(row.value or b"", check)
            if count > before:
                row.bookmark = source, f"{count} {check}"
                yield row
            elif stop():
                return
            elif count == before and place != f"{count} {check}":
                break
            elif count == before:
                self.skipped = before
        if self.skipped < before:
            what = f"begins like an earlier input, but lacks or changes some of its {before} rows"
            remedy = f"resume with the earlier input and send new rows apart, or use {AGAIN}"
            raise UserError(self._name, f"{what}: {remedy}")

    def _place(self, source: str) -> str:
        """Return a source's bookmark, "0" for a new one. First saves the latest bookmarks, if this
        source's could push one of them out of the checkpoint. Raises UserError.
        """
        if len(self._latest) < BOOKMARKS and not self._path.exists():
            return self._latest.get(source, "0")
        try:
            with closing(sqlite3.connect(self._path)) as earlier, earlier:
                earlier.execute("PRAGMA synchronous = EXTRA")  # syncs the folder too
                earlier.execute(TABLE)
                earlier.executemany("REPLACE INTO inputs VALUES (?, ?)", self._latest.items())
                found = earlier.execute("SELECT place FROM inputs WHERE source = ?", (source,))
                return str(next(found, ("0",))[0])
        except sqlite3.Error as error:
            what = f"cannot read or save the spool's earlier inputs ({error}): check its disk"
            remedy = f"If it is damaged, delete it: all but the last {BOOKMARKS} then count as new"
            raise UserError(str(self._path), f"{what}. {remedy}") from error
