"""Write a partition's batches as segments."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from standfastd.on_disk import batches

SEGMENT_BYTES = 128 << 20  # retention deletes whole segments
SPAN = 2**31 - 1  # offsets in a segment
STEP = 10**9  # offsets in one empty batch


@dataclass
class Run:
    """A series of segments. The last is named after `base`, and has `size` bytes; -1 before the
    first. `end` is the offset behind the last batch, and `epoch` its leader epoch.

    Each segment is named after the end of the one before: the start gate accepts no gap there.
    """

    end: int
    base: int = 0
    size: int = -1
    epoch: int = 0

    def path(self, folder: Path) -> Path:
        return folder / f"{self.base:020}.log"

    def write(self, folder: Path, content: bytes | memoryview, first: int, end: int) -> None:
        """Append the batches that have offsets from `first` to before `end`."""
        begin = after = 0
        for batch in batches.batches(content):
            if batch.end <= first:
                begin = after = batch.after
            elif batch.base < end:
                if self.size < 0 or self.size >= SEGMENT_BYTES or batch.end - self.base > SPAN:
                    self._append(folder, content[begin:after])
                    # A log may start within a batch, and compaction leaves any gap.
                    near = batch.end - self.end <= SPAN
                    self.base, self.size = min(self.end, batch.base) if near else batch.base, 0
                    begin = batch.at
                self.size += batch.after - batch.at
                self.end, self.epoch, after = batch.end, max(0, batch.epoch), batch.after
        self._append(folder, content[begin:after])

    def _append(self, folder: Path, content: bytes | memoryview) -> None:
        if content:
            with self.path(folder).open("ab") as file:
                file.write(content)

    def skip(self, folder: Path, to: int) -> None:
        """Span the offsets up to `to` with empty batches. A consumer at any of them then reads on
        behind them; beyond the log's end it would be reset, and could skip new records.
        """
        while self.end < to:
            end = min(to, self.end + STEP)
            self.write(folder, batches.empty(self.end, end, self.epoch), self.end, end)
