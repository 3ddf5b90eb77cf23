"""Check segments of this host's broker, or another broker's replica, at a bounded rate.

Prints JSON. The probe runs this as a process: in one of its own threads, the work would keep
Python's lock from the threads that watch the servers.
"""

from __future__ import annotations

import json
import time
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING

from standfastd.on_disk import rot

if TYPE_CHECKING:
    import argparse

BYTES_PER_SECOND = 8 << 20
REST_FACTOR = 4  # work is followed by a rest of at least so many times its length
ANSWER_SECONDS = 30.0


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--rate", type=int, default=BYTES_PER_SECOND, metavar="BYTES_PER_SECOND")
    kinds = parser.add_subparsers(dest="kind", required=True, metavar="files|replica")
    files = kinds.add_parser("files", help="print the damage of each segment, or null")
    files.add_argument("paths", nargs="*", type=Path, metavar="FILE")
    files.add_argument("--compacted", nargs="*", type=Path, default=[], metavar="FILE")
    replica = kinds.add_parser("replica", help='print why it cannot be a source, or ""')
    replica.add_argument("--source", required=True, metavar="HOST:PORT")
    replica.add_argument("--leader", required=True, metavar="HOST:PORT")
    replica.add_argument("--partition", required=True, metavar="TOPIC-NUMBER")
    replica.add_argument("--offsets", required=True, nargs=2, type=int, metavar=("FIRST", "END"))
    replica.add_argument("--compacted", action="store_true")


def run(args: argparse.Namespace) -> int:
    """Print the result. Damage is a result, so the exit code is 0."""
    pace = Pace(args.rate)
    if args.kind == "replica":
        print(json.dumps(_replica_fault(args, pace)))
        return 0
    found = {}
    for path in (*args.paths, *args.compacted):
        compacted = path in args.compacted
        # Deletion, compaction and truncation change a log under its reader: read it twice.
        first = rot.damage(path, compacted, pace.count)
        found[str(path)] = first and rot.damage(path, compacted, pace.count)
    print(json.dumps(found))
    return 0


class Pace:
    """Keeps its caller to so many bytes a second, and to fewer while the disk or the CPU is busy.
    That stands in for nice and ionice, whose system calls the probe's sandbox denies.
    """

    def __init__(self, bytes_per_second: int) -> None:
        self._rate, self._bytes, self._since = bytes_per_second, 0, time.monotonic()

    def count(self, size: int) -> None:
        """Note that `size` bytes were read, and sleep if that was too fast."""
        self._bytes += size
        if self._bytes >= self._rate / 8:
            worked = time.monotonic() - self._since
            time.sleep(max(self._bytes / self._rate - worked, REST_FACTOR * worked))
            self._bytes, self._since = 0, time.monotonic()


def _replica_fault(args: argparse.Namespace, pace: Pace) -> str:
    """Fetch the offsets as a refill would. Returns what is wrong, or "" if every batch is sound."""
    from standfastd.on_disk.batches import batches
    from standfastd.salvage.leader import Leader

    offset, end = args.offsets
    try:
        with closing(Leader(args.leader, ANSWER_SECONDS)) as leader:
            offset = max(offset, leader.start(args.partition))
        with closing(Leader(args.source, ANSWER_SECONDS)) as source:
            for content in source.batches(args.partition, offset):
                batch = next(batches(content, check=True), None)
                if not batch or batch.end <= offset or (batch.base > offset and not args.compacted):
                    return f"the batch at offset {offset} is corrupt"
                offset = batch.end
                pace.count(len(content))
    except OSError as error:
        return str(error)
    return f"it returns nothing at offset {offset}" if offset < end else ""
