"""Keep `standfast feed --spool` from spooling a source's rows twice.

A source is known by its first good row, so neither its path nor a pipe matters. Its bookmark is the
count and the running checksum of its good rows that are spooled.
"""

from __future__ import annotations

from hashlib import blake2b
from typing import TYPE_CHECKING
from zlib import crc32

from standfast.errors import UserError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from standfast.feed.sources import Row

AGAIN = "--again to spool all its rows as new records"


class Bookmarks:
    """One run through a source. `current` is the bookmark of the row that was yielded last."""

    def __init__(self, known: Mapping[str, str], name: str, resume: bool) -> None:
        self._known, self._name, self._resume = known, name, resume
        self.current: tuple[str, str] | None = None
        self.skipped = 0  # rows that an earlier run spooled

    def unspooled(self, rows: Iterator[Row], stop: Callable[[], object]) -> Iterator[Row]:
        """Yield the bad rows, and the good ones after the bookmark.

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
                place = self._known.get(source, "0")
                before = int(place.split()[0])
                if before and not self._resume:
                    what = f"begins like an input of which {before} rows are spooled already"
                    raise UserError(self._name, f"{what}: add --resume to go on, or {AGAIN}")
            count, check = count + 1, crc32(row.value or b"", check)
            if count > before:
                self.current = source, f"{count} {check}"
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
