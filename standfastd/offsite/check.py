"""Check a copy: follow its chain, and read some objects or all of them."""

from __future__ import annotations

import random
from dataclasses import dataclass
from typing import TYPE_CHECKING

from standfastd.offsite.chain import PROJECT, Damaged, pieces_of
from standfastd.offsite.reader import Coverage
from standfastd.offsite.review import first_needed
from standfastd.offsite.store import name_of
from standfastd.on_disk.batches import batches

if TYPE_CHECKING:
    from standfastd.offsite.keys import Key
    from standfastd.offsite.reader import Copy, Read

SAMPLE = 20  # objects with a body, beside the project's


@dataclass(frozen=True)
class Report:
    """A restore to the `cut` (Unix seconds) reads the objects from `first` on, of which the oldest
    is of the time `since`. They have `size` bytes; `read` were read whole. `faults` matter to that
    restore, and `healed` ones only to one to an earlier time. `lost` is as Coverage has it,
    and `owner` as State does.
    """

    first: int
    objects: int
    size: int
    read: int
    since: float
    cut: float
    filling: bool
    lost: dict[str, list[tuple[int, int]]]
    faults: list[str]
    healed: list[str]
    owner: tuple[str, int]

    @property
    def good(self) -> bool:
        return bool(self.cut) and not (self.lost or self.faults)


def check(copy: Copy, everything: bool = False, key: Key | None = None) -> Report:
    """Follow the objects that a restore needs, or `everything`. With a `key`, what is read is
    decrypted too. Raises OSError and UserError.
    """
    needed = first_needed(copy.store, copy.last)
    state, first, since = copy.last.state, 0, copy.last.time
    coverage, sizes = Coverage(state), dict[int, int]()
    for header, plain in copy.walk(0 if everything else needed, everything, key):
        used = [piece for piece in header.pieces if coverage.take(header.number, piece)]
        if used and not first:
            first, since = header.number, header.time
        if first:
            sizes[header.number] = header.size
        if everything and key:
            _look_inside(copy, (header, plain))
    first, project, lost = first or copy.last.number, state.project[0], coverage.lost()
    first = min(first, needed) if lost else first
    full = [number for number, size in sizes.items() if size]
    chosen = [] if everything else random.sample(full, min(SAMPLE, len(full)))
    for number in {*chosen, project} - {0}:
        try:
            found = copy.read(number, key)
            if key:
                _look_inside(copy, found)
        except Damaged as damage:
            copy.faults[number] = str(damage)
    faults = sorted(copy.faults.items())
    matter = [why for number, why in faults if lost or number >= first or number == project]
    healed = [why for _, why in faults if why not in matter]
    if not project:
        matter.append("it lacks the project folder: standfastctl deploy brings it")
    return Report(
        first, len(sizes), sum(sizes.values()), len(full if everything else chosen), since,
        state.cut.time, state.filling, lost, matter, healed, state.owner,
    )  # fmt: skip


def _look_inside(copy: Copy, read: Read) -> None:
    for piece, content in pieces_of(*read):
        try:
            if piece.partition != PROJECT:
                sum(1 for _ in batches(content, check=True))
        except OSError as error:
            number = read[0].number
            copy.faults[number] = f"{name_of(number)} is altered: {piece.partition}: {error}"
