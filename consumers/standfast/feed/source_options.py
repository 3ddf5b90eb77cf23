"""The options of `standfast feed` that name its source, and the reader that they choose."""

from __future__ import annotations

import sys
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

from standfast.feed import sources
from standfast.feed.ledger import read_head
from standfast.ranges import Gather

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator

    from standfast.feed.ledger import Ledger
    from standfast.feed.sources import Row

SHOWN = 20  # bad rows that are reported one by one


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options that say what is sent."""
    what = parser.add_mutually_exclusive_group(required=True)
    what.add_argument("--csv", metavar="FILE", help="a CSV with a header line; - is stdin")
    what.add_argument("--json", metavar="FILE", dest="lines", help="JSON objects, one a line; -")
    what.add_argument("--generate", type=int, metavar="N", help="N made-up trades; 0: no end")
    parser.add_argument("--seed", type=int, default=1, help="of the generator (default 1)")
    parser.add_argument("--key", metavar="COLUMN", help="its value is the record's key")
    parser.add_argument("--event-time", metavar="COLUMN", help="milliseconds, or ISO 8601")


@dataclass
class Source:
    """An open source. `name` is for messages, `label` is what a ledger calls it."""

    name: str
    label: str
    _rows: Iterator[Row]

    def rows(self, ledger: Ledger | None, stop: Callable[[], object]) -> Iterator[Row]:
        """Return the rows that `ledger` lacks. Raises UserError if it is another source's."""
        return self._rows if ledger is None else sources.unsent(self._rows, ledger, self.name, stop)


@contextmanager
def opened(args: argparse.Namespace) -> Iterator[Source]:
    """Open the source that `args` name. Raises UserError where it cannot be read.

    Also reads `args.resume` and `args.ledger`.
    """
    if args.generate is not None:
        label = f"generator seed={args.seed}"
        yield Source(label, label, sources.generated(args.seed, args.generate))
        return
    path, label = args.csv or args.lines, "rows"
    with sources.opened(path) as file:
        read = sources.csv_rows if args.csv else sources.json_rows
        rows = read(file, path, args.key, args.event_time)
        if args.resume and args.ledger is not None and args.ledger.is_file():
            before = read_head(args.ledger)
            if before.version == 1:
                label = sources.beginning(path, before.source)
        yield Source(path, label, rows)


class BadRows:
    """The rows that were not sent: their sequence numbers, and their lines in the file."""

    def __init__(self) -> None:
        self.sequences, self.lines = Gather(), Gather()
        self._count = 0

    def add(self, row: Row) -> None:
        """Count a row that has a problem, and print the problem if it is among the first."""
        self._count += 1
        if self._count <= SHOWN:
            more = "; further bad rows are only counted" if self._count == SHOWN else ""
            print(f"standfast: {row.problem}; it is not sent{more}", file=sys.stderr)
        for number in range(row.sequence, row.sequence + row.lines):
            self.sequences.add(number)
        for number in range(row.line, row.last_line + 1) if row.line else (row.sequence,):
            self.lines.add(number)
