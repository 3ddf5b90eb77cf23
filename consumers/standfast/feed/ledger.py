"""The feed's ledger: which records the cluster has acknowledged, on disk.

A text file. Lines that begin with # say what the feed is and where a run began; every other
line is one acknowledgement:

    # standfast-ledger 2 {"feed": "trades-1f0c2a9b", "topic": "trades", "source": "rows"}
    # run 1 1700000000000
    # flushed 1 1700000000120
    1 4 0 1700000000123 12.4 5b0e2c19

An acknowledgement is: sequence, partition, offset, when (Unix ms), latency (ms), and a checksum of
the number, the key and the value, by which a resumed feed knows its source again. Version 1 had
no checksum. The offset is -1 where the broker had the record already and did not say where.
`# again` says that from here on records may have been sent a second time, as they may in a run
after the first.

Each line is flushed to disk before its record counts as acknowledged. A # line is written only when
all above it is on disk, so a power cut can leave holes only after the last # line. The ledger ends
at the first hole. A record whose line is lost is sent again, under the same number.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import re
import time
from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, BinaryIO
from zlib import crc32

from standfast.errors import UserError
from standfast.feed.outgoing import TICKS_PER_MS, Acknowledged
from standfast.ranges import Gather, Ranges
from standfast.textfile import sync_folder

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

MAGIC = "# standfast-ledger "
VERSION = 2
HEAD = 65536  # bytes of its first line at most
LINE = re.compile(
    rb"(\d+) (\d+) (-?\d+) (\d+) (\d+\.\d+)(?: ([0-9a-f]{1,8}))?\n"
    rb"|# (run|again|flushed) (\d+) \d+\n"
)
BLOCK = 64  # the checksums of so many numbers are kept as one sum


@dataclass(slots=True)
class Acknowledgement:
    """One line: `at` in Unix milliseconds, `latency` in milliseconds, `run` counts from 1.

    `again`: the feed had cause to send this one twice. `check`: 0 where a ledger has none.
    """

    sequence: int
    partition: int
    offset: int
    at: int
    latency: float
    run: int
    again: bool
    check: int = 0


@dataclass(slots=True)
class Ledger:
    """What a ledger says as a whole. `end` is where its last good line ends, in bytes.

    `once`: what was acknowledged before the feed had any cause to send something twice.
    `checks`: the sum of the checksums of each BLOCK of numbers, by number // BLOCK.
    """

    feed: str
    topic: str
    source: str
    runs: int = 0
    acknowledged: Ranges = field(default_factory=Ranges)
    once: Ranges = field(default_factory=Ranges)
    checks: Counter[int] = field(default_factory=Counter)
    end: int = 0
    version: int = VERSION

    @property
    def counts_rows(self) -> bool:
        """Whether a CSV row's number is its count, as in version 1, and not that of its first line.

        Such a ledger is continued without checksums. A version 1 ledger that has any was continued
        by line numbers, from a place up to which both numberings agree.
        """
        return self.version == 1 and not any(self.checks.values())


def checksum(number: int, key: bytes | None, value: bytes | None) -> int:
    """Return the CRC-32 of a record's sequence number, key and value."""
    return crc32(value or b"", crc32(key or b"", number & 0xFFFFFFFF))


def lines_of(batch: Acknowledged, checksums: bool = True) -> str:
    """Return the lines of a batch whose tags are sequence numbers, as one item for `add`."""
    latency = {ticks: f"{ticks / TICKS_PER_MS:.1f}" for ticks in set(batch.latencies)}
    columns: list[Iterable[object]] = [batch.tags, batch.partitions, batch.offsets]
    columns.append(map(latency.__getitem__, batch.latencies))
    if checksums:
        columns.append(  # `checksum`, inline
            [crc32(r.value or b"", crc32(r.key or b"", r.tag & 0xFFFFFFFF)) for r in batch.records]
        )
    # One formatting for the whole batch takes half the time of one for each line.
    fields: list[object] = [None] * (len(columns) * len(batch.tags))
    for place, column in enumerate(columns):
        fields[place :: len(columns)] = column
    line = f"%d %d %d {batch.at} %s{' %x' if checksums else ''}"
    return "\n".join([line] * len(batch.tags)) % tuple(fields)


def read_ledger(path: Path) -> Ledger:
    """The ledger at `path` as a whole, read in one pass with flat memory.

    Raises UserError where there is none, it is not one, or it is damaged before its end.
    """
    everything = Gather()
    once: Ranges | None = None  # all before the first that may be there twice
    ledger = read_head(path)
    for line in acknowledgements(path, ledger):
        if line.again and once is None:
            once = everything.ranges()
        everything.add(line.sequence)
        ledger.checks[line.sequence // BLOCK] += line.check
    ledger.acknowledged = everything.ranges()
    ledger.once = ledger.acknowledged if once is None else once
    return ledger


def read_head(path: Path) -> Ledger:
    """Return a Ledger of the first line only. Raises UserError if the file is no ledger."""
    if path.is_fifo():
        raise UserError(str(path), "is a pipe, not a ledger")
    try:
        with path.open("rb") as file:
            line = file.readline(HEAD)
    except OSError as error:
        raise UserError(str(path), f"cannot be read: {error.strerror}") from error
    try:
        if not line.startswith(MAGIC.encode()) or not line.endswith(b"\n"):
            raise ValueError
        version, head = line[len(MAGIC) :].split(b" ", 1)
        said = json.loads(head)
        ledger = Ledger(said["feed"], said["topic"], said["source"])
        ledger.version, ledger.end = int(version), len(line)
    except (ValueError, KeyError, TypeError) as error:
        raise UserError(str(path), "is not a ledger of standfast's feed") from error
    if ledger.version > VERSION:
        raise UserError(str(path), "was begun by a newer release: go on with that one")
    return ledger


def acknowledgements(path: Path, ledger: Ledger | None = None) -> Iterator[Acknowledgement]:
    """Yield the acknowledgements in file order, and update `ledger.runs` and `ledger.end`.

    What follows the first hole in an end that was not flushed is left out (see above). Raises
    UserError where a line is damaged that had been flushed.
    """
    ledger = ledger or read_head(path)
    torn, again = 0, False
    with path.open("rb") as file:
        file.seek(ledger.end)
        for number, raw in enumerate(file, start=2):
            if not raw.endswith(b"\n"):
                return  # torn off, or still being written
            found = LINE.fullmatch(raw)
            if found is None:
                torn = torn or number
                continue
            sequence, partition, offset, at, latency, check, mark, run = found.groups()
            if torn and mark:
                what = "is damaged: keep a copy, take this line and all below it out, and --resume"
                raise UserError(f"{path}:{torn}", f"{what}: these are sent again, as repeats")
            if torn:
                continue
            ledger.end += len(raw)
            if mark:
                ledger.runs = int(run)
                again = again or ledger.runs > 1 or mark == b"again"
                continue
            yield Acknowledgement(
                int(sequence), int(partition), int(offset), int(at), float(latency),
                ledger.runs, again, int(check or b"0", 16),
            )  # fmt: skip


class LedgerWriter:
    """Appends acknowledgements; what was added counts once `sync` has returned.

    Not safe for several threads. Another feed on the same file is refused (flock).
    """

    def __init__(self, path: Path, feed: str, topic: str, source: str, resume: bool) -> None:
        """Begin the ledger at `path`, or go on with it where `resume`.

        Raises UserError if the file exists without `resume`, is missing with `resume`, belongs to
        another topic or source, is locked by another feed, or cannot be written.
        """
        self.path = path
        self._file: BinaryIO | None = None
        try:
            self._begin(path, Ledger(feed, topic, source), resume)
        except BlockingIOError as error:
            raise UserError(str(path), "another feed is writing it") from error
        except OSError as error:
            raise UserError(str(path), f"cannot be written: {error.strerror}") from error

    def _begin(self, path: Path, mine: Ledger, resume: bool) -> None:
        there = path.exists()
        if there and not path.is_file():
            raise UserError(str(path), "is no ordinary file: a ledger needs one")
        if resume and not there:
            raise UserError(str(path), "is not there: --resume needs an earlier run's ledger")
        started = there and not _torn_header(path)
        if started and not resume:
            raise UserError(
                str(path),
                "exists already: go on from it with --resume, or name another ledger",
            )
        file = self._file = path.open("r+b" if there else "x+b")
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        self.ledger = read_ledger(path) if started else mine
        for name in ("topic", "source"):
            if (theirs := getattr(self.ledger, name)) != (ours := getattr(mine, name)):
                what = f"is of another {name}: {theirs!r} there, {ours!r} here"
                raise UserError(str(path), what)
        file.truncate(self.ledger.end)
        file.seek(self.ledger.end)
        if not started:
            head = json.dumps({"feed": mine.feed, "topic": mine.topic, "source": mine.source})
            file.write(f"{MAGIC}{VERSION} {head}\n".encode())
        self.sync()
        self.ledger.runs += 1
        self._mark("run")
        self.sync()
        sync_folder(path.parent)

    def add(self, lines: Iterable[str]) -> None:
        """Append lines of "sequence partition offset at latency check"; then `sync`, each time."""
        assert self._file is not None
        self._mark("flushed")
        self._file.write("".join(f"{line}\n" for line in lines).encode())

    def again(self) -> None:
        """Note that records may be sent twice from here on, and flush that to disk."""
        self._mark("again")
        self.sync()

    def _mark(self, what: str) -> None:
        """Write a # line. Everything above it must be on disk already."""
        assert self._file is not None
        now = time.time_ns() // 1_000_000
        self._file.write(f"# {what} {self.ledger.runs} {now}\n".encode())

    def sync(self) -> None:
        """Flush to disk. Raises OSError if that fails: the unflushed lines do not count then."""
        assert self._file is not None
        self._file.flush()
        os.fdatasync(self._file.fileno())

    def close(self) -> None:
        """Close the file, ignoring errors. Lines that no `sync` flushed do not count."""
        if self._file is not None:
            with contextlib.suppress(OSError), self._file as file:
                file.flush()
                fcntl.flock(file, fcntl.LOCK_UN)  # a forked child may still have the descriptor
            self._file = None

    def abandon(self) -> None:
        """In a forked child: close its descriptor, and leave the file and the lock as they are."""
        if self._file is not None and not self._file.closed:
            os.close(self._file.fileno())


def _torn_header(path: Path) -> bool:
    """Whether a feed was killed before its ledger's first line was whole, so sent nothing."""
    with path.open("rb") as file:
        head = file.read(4096).rstrip(b"\0")
    return b"\n" not in head and MAGIC.encode().startswith(head[: len(MAGIC)])
