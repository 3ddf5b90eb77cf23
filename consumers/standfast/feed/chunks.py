"""Send a source's rows in chunks, with the same outcome for each row as if it went alone."""

from __future__ import annotations

from typing import TYPE_CHECKING

from standfast.feed.feed import CHUNK, RecordRefused

if TYPE_CHECKING:
    from collections.abc import Callable

    from standfast.feed.feed import Feed
    from standfast.feed.sources import Row

# Large chunks make large batches, which spare the brokers. A spool makes its own, and takes a chunk
# only whole: that must fit a disk that is nearly full.
ROWS, SPOOLED_ROWS = CHUNK, 250
ROW_BYTES = 400  # a chunk of larger values has fewer rows


class Chunks:
    """Gathers up to `most` rows. `bad` is called for each that has a problem, or is refused."""

    def __init__(self, feed: Feed, most: int, bad: Callable[[Row], None]) -> None:
        self._feed, self._most, self._bad = feed, most, bad
        self._rows: list[Row] = []
        self._bytes = 0

    def add(self, row: Row) -> None:
        """Take a row, and flush if that fills the chunk."""
        if row.problem is not None:
            self._bad(row)
            return
        self._rows.append(row)
        self._bytes += len(row.value or b"")
        if len(self._rows) >= self._most or self._bytes >= self._most * ROW_BYTES:
            self.flush()

    def flush(self) -> None:
        """Send the rows so far. Raises Failure as `Feed.send_many` does, and then drops them."""
        rows, self._rows, self._bytes = self._rows, [], 0
        if rows:
            self._send(rows)

    def _send(self, rows: list[Row]) -> None:
        records = [(row.key, row.value, row.event_time, ()) for row in rows]
        try:
            if bookmark := rows[-1].bookmark:
                self._feed.send_many(records, bookmark=bookmark)
            else:
                self._feed.send_many(records, sequences=[row.sequence for row in rows])
        except RecordRefused as refused:  # for one of them, or for their size in a small spool
            if half := len(rows) // 2:
                self._send(rows[:half])
                self._send(rows[half:])
            else:
                rows[0].problem = str(refused)
                self._bad(rows[0])
