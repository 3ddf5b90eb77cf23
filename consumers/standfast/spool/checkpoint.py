"""A spool's identity and ledger, as one checksummed line.

The two state files take the line in turn, and each segment begins with it.
"""

from __future__ import annotations

import errno
import json
import os
import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING
from zlib import crc32

from standfast.errors import UserError
from standfast.ranges import Ranges

if TYPE_CHECKING:
    from pathlib import Path

    from standfast.spool.frames import Position
    from standfast.spool.openings import Openings

VERSION = 2
LINE = re.compile(rb"standfast-spool ([0-9a-f]{8}) ((\d+) (.*))\n")
STATE_FILES = ("state.0", "state.1")
RESERVED = 65_536  # bytes of a state file: it is overwritten in place, so also on a full disk
LONGEST = 2**26  # bytes of the line
RANGES = ("spooled", "acknowledged", "set_aside", "damaged")


@dataclass(frozen=True)
class Checkpoint:
    """What was true when it was saved. The segments may hold later records, from `tail` on."""

    feed: str
    topic: str
    salt: int
    max_bytes: int
    generation: int = 0
    next: int = 1  # no lower number is given out
    spooled: Ranges = field(default_factory=Ranges)
    acknowledged: Ranges = field(default_factory=Ranges)
    set_aside: Ranges = field(default_factory=Ranges)
    damaged: Ranges = field(default_factory=Ranges)
    head: tuple[int, int, int] = (0, 0, 0)  # a number, and a position at or before its record
    tail: Position = (0, 0)
    bookmarks: dict[str, str] = field(default_factory=dict)  # how far each input file is spooled
    openings: Openings = ()  # a segment's first line has only its own

    @property
    def waiting(self) -> Ranges:
        """The numbers that are still to be sent."""
        return self.spooled - self.acknowledged - self.set_aside - self.damaged

    def line(self) -> bytes:
        """Return the line that `load` reads."""
        fields = vars(self) | {name: getattr(self, name).pairs() for name in RANGES}
        body = f"{VERSION} {json.dumps(fields)}".encode()
        return b"standfast-spool %08x %b\n" % (crc32(body), body)


def load(path: Path) -> Checkpoint | None:
    """Return the checkpoint that a file begins with, or None if it is missing or damaged.

    Raises UserError for a newer version, and OSError.
    """
    try:
        with path.open("rb") as file:
            found = LINE.fullmatch(file.readline(LONGEST))
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.EIO):
            raise
        return None
    if not found or int(found[1], 16) != crc32(found[2]):
        return None
    if int(found[3]) > VERSION:
        raise UserError(str(path.parent), "is a spool of a newer release: update Standfast")
    fields = json.loads(found[4])
    fields |= {name: Ranges(fields[name]) for name in RANGES}
    # In version 1 all records have the spool's id.
    fields["openings"] = tuple(map(tuple, fields.get("openings", [(1, fields["feed"])])))
    return Checkpoint(**fields | {name: tuple(fields[name]) for name in ("head", "tail")})


def save(folder: Path, checkpoint: Checkpoint) -> None:
    """Overwrite the older state file, and sync it. Raises OSError."""
    path = folder / STATE_FILES[checkpoint.generation % 2]
    file = os.open(path, os.O_WRONLY | os.O_CREAT, 0o666)
    try:
        line = checkpoint.line()
        write(file, line if os.fstat(file).st_size >= RESERVED else line.ljust(RESERVED, b"\n"), 0)
        os.fdatasync(file)
    finally:
        os.close(file)


def write(file: int, data: bytes, offset: int) -> None:
    """Write all of `data` at `offset`. Raises OSError."""
    done = os.pwrite(file, data, offset)
    while done < len(data):
        done += os.pwrite(file, data[done:], offset + done)
