"""Find out what a spool's folder holds, and cut off a torn end."""

from __future__ import annotations

import os
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from standfast.clients import log
from standfast.errors import UserError
from standfast.ranges import Ranges
from standfast.spool import checkpoint, frames
from standfast.spool.checkpoint import STATE_FILES, Checkpoint

if TYPE_CHECKING:
    from pathlib import Path

    from standfast.spool.frames import Frame

DAMAGED = "damaged"  # the folder for bytes that could not be used
BOOKMARKS = 100  # so many input files are remembered
# A lost state file may have known of records that were sent, and that the segments lack too.
SKIPPED = 1_000_000_000


@dataclass
class Survey:
    """A spool as it is on disk. `checkpoint` includes the records that came after it was saved."""

    checkpoint: Checkpoint
    sizes: dict[int, int]
    state_lost: bool
    keys: list[Frame] = field(default_factory=list)  # idempotency keys that may not be indexed
    # Offsets in the last segment: up to where it is known to be synced, and is complete.
    synced: int = 0
    complete: int = 0


def survey(folder: Path) -> Survey | None:
    """Read the state files and the end of the log; change nothing. None: there is no spool.

    Raises UserError if there are segments and nothing says whose they are, and OSError.
    """
    copies = [copy for name in STATE_FILES if (copy := checkpoint.load(folder / name))]
    sizes = frames.segment_sizes(folder)
    heads = (checkpoint.load(frames.segment_path(folder, first)) for first in reversed(sizes))
    saved = max(copies, key=lambda c: c.generation) if copies else next(filter(None, heads), None)
    if saved is None and sizes:
        what = "both state files and the first line of every segment are damaged"
        raise UserError(str(folder), f"{what}: move the folder aside to start a new spool")
    if saved is None:
        return None
    # These segments may be of openings that `saved` does not know.
    later = (frames.segment_path(folder, n) for n in sizes if not copies or n >= saved.tail[0])
    told = [one for path in later if (head := checkpoint.load(path)) for one in head.openings]
    saved = replace(saved, openings=tuple(sorted(dict([*saved.openings, *told]).items())))
    found = Survey(saved, sizes, len(copies) < len(STATE_FILES))
    for first in sizes:
        if first >= saved.tail[0]:
            _scan(found, folder, first, saved.tail[1] if first == saved.tail[0] else 0)
    return found


def _scan(found: Survey, folder: Path, first: int, offset: int) -> None:
    """Add a segment's groups. One counts if it is intact up to its COMMIT frame, or if it is known
    to have been synced: what is wrong in it is then damage, and not a torn write.
    """
    path, saved = frames.segment_path(folder, first), found.checkpoint
    spooled, bookmarks = saved.spooled, saved.bookmarks
    if not offset and (head := checkpoint.load(path)):
        spooled |= head.spooled
    known, last, intact = spooled.last() or 0, 0, True
    group: list[Frame] = []  # its frames other than records
    found.synced = found.complete = offset
    for frame in frames.scan(path, saved.salt, offset):
        if frame is None:
            intact = False
            continue
        kind, number, end = frame[0], frame[1], frame[7]
        if kind != frames.RECORD:
            group.append(frame)
        if kind == frames.SYNCED or number <= known:
            found.synced, intact = end, True
        elif kind != frames.COMMIT or not intact:
            continue
        found.complete, last = end, max(last, number)
        for other in group:
            if other[0] == frames.KEY:
                found.keys.append(other)
            elif other[0] == frames.BOOKMARK:
                bookmarks = bookmarked(bookmarks, other[4] or b"", other[5] or b"")
        group = []
    if last >= first:
        spooled |= Ranges([(first, last)])
    found.checkpoint = replace(saved, spooled=spooled, bookmarks=bookmarks)


def bookmarked(bookmarks: dict[str, str], source: bytes, place: bytes) -> dict[str, str]:
    """Return the latest BOOKMARKS bookmarks, with this one as the last."""
    name, text = (raw.decode(errors="surrogatepass") for raw in (source, place))
    others = [pair for pair in bookmarks.items() if pair[0] != name]
    return dict([*others, (name, text)][-BOOKMARKS:])


def repair(folder: Path, found: Survey) -> Checkpoint:
    """Make what `survey` found durable, and return the checkpoint to go on from. Raises OSError."""
    saved, last = found.checkpoint, max(found.sizes, default=-1)
    if last >= saved.tail[0]:
        with frames.segment_path(folder, last).open("r+b") as file:
            file.seek(found.synced)
            unsure = file.read(found.complete - found.synced)
            if torn := file.read().rstrip(b"\0"):
                _keep(folder / DAMAGED / f"{last:020d}.{saved.generation}.torn", torn)
            # After a failed sync the kernel may show bytes that it will never write.
            checkpoint.write(file.fileno(), unsure, found.synced)
            found.sizes[last] = file.truncate(min(found.complete, found.sizes[last]))
            os.fdatasync(file.fileno())
    following = max(saved.next, (saved.spooled.last() or 0) + 1)
    if found.state_lost and (saved.spooled or found.sizes):
        following += SKIPPED
        what = "%s: a state file is damaged or missing; numbers go on at %d, so none is used twice"
        log("spool").warning(what, folder, following)
    return replace(saved, next=following)


def _keep(path: Path, torn: bytes) -> None:
    log("spool").warning("a torn end of %d bytes is cut off, and kept as %s", len(torn), path)
    with suppress(OSError):  # a full disk must not prevent the start
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(torn)
