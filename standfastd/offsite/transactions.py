"""Give each restored transaction one outcome in all of its partitions.

No batch says which transaction it belongs to. But whether a transaction was decided by a cut reads
the same in each of its partitions. So one commits only if it was decided by the last cut, and not
between the two cuts around offsets that the copy lacks.
"""

from __future__ import annotations

import os
from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from standfast.common.formats import topic_of
from standfastd.on_disk import batches, segments
from standfastd.on_disk.batches import BODY, CONTROL, TRANSACTIONAL
from standfastd.on_disk.segments import CHECKED_FROM, LEAST

if TYPE_CHECKING:
    from standfastd.offsite.chain import Header
    from standfastd.offsite.reader import Copy
    from standfastd.offsite.segments import Run

ORPHANS = 2**62  # the producer id of aborted batches whose own marker may be lost
Spans = Sequence[tuple[int, int]]  # of offsets: the first, and the one behind the last
Window = tuple["Header | None", "Header"]  # the cuts around a hole; None is before all records


def windows(copy: Copy, first: int, lost: Mapping[str, Spans]) -> list[Window]:
    """Return, for the holes, the last cut before each, and the first by which all of its
    transactions had ended. The objects from `first` on have been walked. Raises OSError.
    """
    last, found = copy.last, dict[tuple[int, int], Window]()
    listed = copy.store.entries(max(0, first - 2), last.number) if lost else ()
    sound = [entry for entry in listed if entry.number not in copy.faults]

    @cache
    def header(at: int) -> Header | None:
        return copy.header(sound[at]) if 0 <= at < len(sound) else None

    def first_beyond(name: str, offset: int, stable: bool) -> int:
        def is_beyond(at: int) -> bool:
            return bool(of := header(at)) and _offset(last, of, name, stable=stable) > offset

        return bisect_left(range(len(sound)), True, key=is_beyond)

    for name, holes in lost.items():
        for begin, end in holes:
            # The groups' older offsets are no records, and reach back to the cluster's first day.
            if not (name.startswith("__") and end <= last.state.logs[name].kept.split):
                before = header(first_beyond(name, begin, False) - 1)
                after = header(first_beyond(name, end - 1, True)) or last
                found[before.number if before else 0, after.number] = before, after
    return [*found.values()]


def _offset(
    last: Header, then: Header | None, name: str, producer: int = -1, stable: bool = False
) -> int:
    """Return a producer's offset of the cut of `then`, or the `stable` one, in `last`'s log."""
    topic = topic_of(name)
    if not then or not (log := then.state.logs.get(name)):
        return 0
    if then.state.topics[topic].id != last.state.topics[topic].id:
        return 0
    own = (ends[name] for ids, ends in then.state.cut.earlier if producer in ids and name in ends)
    rewinds = (offset for since, offset in last.state.logs[name].rewinds if then.number < since)
    return min([log.stable if stable else next(own, log.cut), *rewinds])


class Place(NamedTuple):
    """A batch in a segment."""

    path: Path
    position: int
    size: int


@dataclass
class Transaction:
    """Its part in one partition: the offsets from `first` to before `end`."""

    producer: int
    epoch: int
    first: int
    end: int = 0
    places: list[Place] = field(default_factory=list)


class Closing:
    """Ends the transactions of the partition in `folder`. It changes batches only in place, so it
    can be repeated. `undone` counts the commits that became aborts, and `aborted` has the
    transactions in the `windows`.
    """

    def __init__(self, folder: Path, last: Header, windows: Sequence[Window]) -> None:
        self._folder, self._last, self._windows = folder, last, windows
        self._open: dict[int, Transaction] = {}
        self.undone, self.aborted = 0, list[tuple[int, int]]()

    def close(self, run: Run, holes: Spans) -> None:
        """Go through the log, and append a marker for each transaction that is still open."""
        log, ahead = self._last.state.logs[self._folder.name], sorted(holes, reverse=True)
        since = log.start if self._windows or holes else max(log.start, log.stable)
        for batch, place, head in _batches(self._folder, since):
            while ahead and ahead[-1][0] <= batch.last:
                self._interrupt(ahead.pop()[0])
            attributes, _, _, ms, producer, epoch, _, count = BODY.unpack_from(head, CHECKED_FROM)
            if not (attributes & TRANSACTIONAL and count):
                continue
            if not attributes & CONTROL:
                one = self._open.setdefault(producer, Transaction(producer, epoch, batch.base))
                one.epoch, one.end = epoch, batch.last + 1
                one.places += [place] if ahead else []
                continue
            ended = self._open.pop(producer, None)
            keeps = self._may_commit(ended, batch.base) if ended else True
            if not keeps and head[LEAST + 8] == 1:  # the last byte of its one record's key
                _replace(
                    place, batches.marker(batch.base, batch.epoch, (producer, epoch), False, ms)
                )
                self.undone += 1
        for producer, one in sorted(self._open.items()):
            commit, ms = self._may_commit(one, run.end), int(1000 * self._last.time)
            ends = batches.marker(run.end, run.epoch, (producer, one.epoch), commit, ms)
            run.write(self._folder, ends, run.end, run.end + 1)

    def _interrupt(self, hole: int) -> None:
        """Settle what is open at a hole. Its marker may be lost, and the producer's next one belong
        to another transaction, so its batches leave that producer.
        """
        interrupted, self._open = self._open, {}
        for one in interrupted.values():
            known = any(
                self._was_decided(one, hole, before) and self._cut(one, before) <= hole
                for before, _ in self._windows
            )
            commit = self._may_commit(one, hole) and known
            for place in one.places:
                with place.path.open("rb") as file:
                    batch = os.pread(file.fileno(), place.size, place.position)
                _replace(place, batches.reassigned(batch, -1 if commit else ORPHANS))
            if not commit:
                self._open.setdefault(ORPHANS, Transaction(ORPHANS, 0, one.first))

    def _may_commit(self, one: Transaction, marker: int) -> bool:
        """Whether it may commit with its marker at this offset. Notes it if damage forbids that."""
        if one.producer == ORPHANS or not self._was_decided(one, marker, self._last):
            return False
        for before, after in self._windows:
            if self._was_decided(one, marker, after) and not self._was_decided(one, marker, before):
                self.aborted.append((one.first, one.end))
                return False
        return True

    def _was_decided(self, one: Transaction, marker: int, by: Header | None) -> bool:
        cut, committing = self._cut(one, by), by.state.cut.committing if by else ()
        return marker < cut or (one.first < cut and one.producer in committing)

    def _cut(self, one: Transaction, of: Header | None) -> int:
        return _offset(self._last, of, self._folder.name, one.producer)


def _batches(folder: Path, since: int) -> Iterator[tuple[segments.Batch, Place, bytes]]:
    """Yield the batches from the offset `since` on, each with its first bytes."""
    paths = segments.segments(folder)
    for path in paths[max(0, sum(int(path.stem) <= since for path in paths) - 1) :]:
        with path.open("rb", buffering=0) as file:
            for batch in segments.batches(path, check=False):
                if batch.last >= since:
                    head = os.pread(file.fileno(), LEAST + 9, batch.position)
                    yield batch, Place(path, batch.position, batch.size), head


def _replace(place: Place, batch: bytes) -> None:
    assert len(batch) == place.size
    with place.path.open("r+b", buffering=0) as file:
        os.pwrite(file.fileno(), batch, place.position)
