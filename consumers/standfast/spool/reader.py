"""Read a spool's waiting records in order, and track which of them are still unanswered."""

from __future__ import annotations

from collections import deque
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from standfast.clients import log
from standfast.ranges import Ranges
from standfast.spool import frames
from standfast.spool.state import position_of

if TYPE_CHECKING:
    from pathlib import Path

    from standfast.spool.checkpoint import Checkpoint

WINDOW_RECORDS, WINDOW_BYTES = 30_000, 16 * 2**20  # read and unanswered: what bounds the memory
EXACT_RECORDS = 2_000  # with more in flight, a routine checkpoint counts them all as waiting


class Chunk(NamedTuple):
    """Records that were read together."""

    numbers: range
    position: frames.Position
    size: int


class Reader:
    """Not safe for several threads."""

    def __init__(self, folder: Path, saved: Checkpoint, segments: list[int]) -> None:
        self._folder = folder
        self.next = saved.waiting.first() or saved.next  # all lower numbers have been read
        self._position = position_of(self.next, saved, segments)
        self._chunks: deque[Chunk] = deque()
        self._bytes = 0
        self.flying: set[int] = set()  # read, and neither acknowledged nor refused
        self.refused: set[int] = set()  # and not set aside yet
        self.set_aside, self.damaged = saved.set_aside, saved.damaged

    def has_room(self) -> bool:
        """Whether the window takes another chunk."""
        while self._chunks and self.flying.isdisjoint(self._chunks[0].numbers):
            self._bytes -= self._chunks.popleft().size
        return len(self.flying) < WINDOW_RECORDS and self._bytes < WINDOW_BYTES

    def read(
        self, saved: Checkpoint, end: frames.Position, segments: list[int]
    ) -> list[frames.Frame]:
        """Return the next waiting records of `saved`, whose log ends at `end`; possibly none.

        A waiting number that is passed without its record is damaged. Raises OSError.
        """
        segment, offset = start = self._position
        path, last = frames.segment_path(self._folder, segment), saved.next - 1
        found, after = frames.read(path, saved.salt, offset, end[1] if segment == end[0] else None)
        following = min((first for first in segments if segment < first <= last), default=None)
        self._position = segment, after
        if after > offset:
            last = min(last, found[-1][1]) if found else 0
        elif following is not None:
            self._position, last = (following, 0), following - 1
        if last < self.next:
            return []
        numbers, self.next = range(self.next, last + 1), last + 1
        wanted = Ranges([(numbers[0], last)]) & saved.waiting
        records = [frame for frame in found if frame[0] == frames.RECORD]
        if len(wanted) == len(numbers) == len(records) and records[0][1] == numbers[0]:
            self.flying.update(numbers)
        else:
            records = [frame for frame in records if frame[1] in wanted]
            self.flying.update(frame[1] for frame in records)
            if lost := wanted - Ranges.of(frame[1] for frame in records):
                self.damaged |= lost
                what = "%s: %d records are damaged or missing, and cannot be sent: sequences %s"
                log("spool").error(what, self._folder, len(lost), lost.text())
        if records:
            self._chunks.append(Chunk(range(records[0][1], last + 1), start, after - offset))
            self._bytes += after - offset
        return records

    def settled(self, saved: Checkpoint, exact: bool) -> Checkpoint:
        """Return `saved` with the answers so far."""
        self.has_room()
        oldest = self._chunks[0] if self._chunks else None
        head = (oldest.numbers[0], *oldest.position) if oldest else (self.next, *self._position)
        if exact or len(self.flying) <= EXACT_RECORDS:
            answered = Ranges([(0, self.next - 1)]) - Ranges.of_batch(self.flying)
        else:
            answered = Ranges([(0, head[0] - 1)])
        others = self.set_aside | self.damaged | Ranges.of(self.refused)
        return replace(
            saved,
            acknowledged=saved.acknowledged | ((answered & saved.spooled) - others),
            set_aside=self.set_aside,
            damaged=self.damaged,
            head=head,
        )
