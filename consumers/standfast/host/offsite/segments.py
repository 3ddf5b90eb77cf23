"""Write a partition's batches as segments, and end its log so that Kafka can go on from it."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path

from standfast.host.offsite import batches
from standfast.host.offsite.batches import BODY, CONTROL, TRANSACTIONAL
from standfast.host.on_disk import segments
from standfast.host.on_disk.segments import CHECKED_FROM, LEAST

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


def close_transactions(
    folder: Path,
    run: Run,
    since: int,
    cut: Callable[[int], int],
    committing: Collection[int],
    ms: int,
) -> int:
    """Give every transaction the outcome that it had at the cut, and return how many commits became
    aborts. None was open below the offset `since`. `cut` gives a producer's offset of the cut.
    """
    open_: dict[int, int] = {}  # by producer id, its epoch
    decided: set[int] = set()  # those whose open transaction commits
    undone, paths = 0, segments.segments(folder)
    for path in paths[max(0, sum(int(path.stem) <= since for path in paths) - 1) :]:
        with path.open("r+b", buffering=0) as file:
            for batch in segments.batches(path, check=False):
                if batch.last < since:
                    continue
                head = os.pread(file.fileno(), LEAST, batch.position)
                attributes, _, _, stamp, producer, epoch, _, count = BODY.unpack(
                    head[CHECKED_FROM:]
                )
                if not (attributes & TRANSACTIONAL and count):
                    continue
                before = batch.base < cut(producer)
                if not attributes & CONTROL:
                    open_[producer] = epoch
                    decided |= {producer} if before and producer in committing else set()
                    continue
                kind = batch.position + LEAST + 8  # the last byte of its one record's key
                if (
                    not (before or producer in decided)
                    and os.pread(file.fileno(), 1, kind) == b"\1"
                ):
                    abort = batches.marker(batch.base, batch.epoch, (producer, epoch), False, stamp)
                    assert len(abort) == batch.size
                    os.pwrite(file.fileno(), abort, batch.position)
                    undone += 1
                open_.pop(producer, None)
                decided.discard(producer)
    for producer in sorted(open_):
        ends = batches.marker(
            run.end, run.epoch, (producer, open_[producer]), producer in decided, ms
        )
        run.write(folder, ends, run.end, run.end + 1)
    return undone
