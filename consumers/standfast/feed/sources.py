"""What the feed command sends: rows of a CSV or JSON-lines file, or made-up trades.

A row's number is that of its first line, and becomes the record's sequence number: the same row has
the same number whenever the source is read again, whatever became of earlier rows.
"""

from __future__ import annotations

import csv
import json
import sys
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from hashlib import sha256
from itertools import chain, count
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO

from standfast.errors import Failure, UserError
from standfast.feed.ledger import BLOCK, checksum
from standfast.feed.trades import trade

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from standfast.feed.ledger import Ledger

LONGEST = 1 << 26  # bytes of a line at most: more than any record; stops input without lines
FIELD = 1 << 20  # characters of a CSV field at most: bounds a quote that is never closed


@dataclass(slots=True)
class Row:
    """A row to send. If it cannot be sent, `problem` names the line and says why.

    `lines`: how many lines of the file the row spans; only the first one's number is used.
    `line` and `last_line`: where it stands in a CSV file; 0 where `sequence` is its line.
    """

    sequence: int
    key: bytes | None = None
    value: bytes | None = None
    event_time: int | None = None
    problem: str | None = None
    lines: int = 1
    line: int = 0
    last_line: int = 0


def generated(seed: int, number: int) -> Iterator[Row]:
    """`number` trades of the series `seed`, without end where it is 0."""
    for sequence in count(1) if number == 0 else range(1, number + 1):
        key, value = trade(seed, sequence)
        yield Row(sequence, key, value)


def csv_rows(file: BinaryIO, name: str, key: str | None, event_time: str | None) -> Iterator[Row]:
    """Each row of a CSV with a header line, as a JSON object of texts. The first one is number 1.

    Raises UserError where the header line will not do, or lacks a column that is asked for.
    """
    csv.field_size_limit(FIELD)
    text = (line.decode("utf-8", "surrogateescape") for line in _lines(file, name))
    reader = csv.reader(text, strict=True)
    columns = _columns(reader, name)
    for wanted in (key, event_time):
        if wanted is not None and wanted not in columns:
            raise UserError(name, f"has no column {wanted!r}; it has {', '.join(columns)}")
    header = reader.line_num

    def rows() -> Iterator[Row]:
        while True:
            first = reader.line_num + 1
            row = Row(first - header)
            try:
                cells = next(reader, None)
                if cells is None:
                    return
                if not cells:  # an empty line
                    continue
                if len(cells) != len(columns):
                    raise ValueError(f"has {len(cells)} columns, the header line {len(columns)}")
                if "\0" in "".join(cells):
                    raise ValueError("has a NUL byte")
                content = dict(zip(columns, cells, strict=True))
                _address(row, content, key, event_time)
                row.value = json.dumps(content, ensure_ascii=False).encode()
            except (ValueError, csv.Error) as error:
                row.problem = f"{name}:{first}: {_said(error)}"
                if reader.line_num > first:
                    row.problem += f"; by its quotes this row reaches to line {reader.line_num}"
            row.line, row.last_line = first, reader.line_num
            row.lines = reader.line_num - first + 1
            yield row

    return rows()


def _columns(reader: Iterator[list[str]], name: str) -> list[str]:
    """Return the header line's column names. Raises UserError if they are unusable."""
    try:
        columns = next(reader, [])
        "".join(columns).encode()
    except (ValueError, csv.Error) as error:
        raise UserError(f"{name}:1", f"the header line: {_said(error)}") from error
    if not columns:
        raise UserError(name, "has no header line")
    for column, number in Counter(columns).items():
        if number > 1:
            raise UserError(f"{name}:1", f"has {number} columns named {column!r}: rename them")
    if len(columns) == 1 and any(other in columns[0] for other in ";\t|"):
        raise UserError(f"{name}:1", f"is one column, {columns[0]!r}: separate them by commas")
    return columns


def json_rows(file: BinaryIO, name: str, key: str | None, event_time: str | None) -> Iterator[Row]:
    """Each line of a file of JSON objects, its bytes unchanged. The first line is number 1."""
    for sequence, line in enumerate(_lines(file, name), start=1):
        if line.isspace():
            continue
        row = Row(sequence)
        try:
            content = json.loads(line)
            if not isinstance(content, dict):
                raise ValueError("is not a JSON object")
            _address(row, content, key, event_time)
            row.value = line.rstrip(b"\r\n")
        except (ValueError, RecursionError) as error:
            row.problem = f"{name}:{sequence}: {_said(error)}"
        yield row


def _lines(file: BinaryIO, name: str) -> Iterator[bytes]:
    """Yield the lines of a text, without a leading byte order mark.

    Raises UserError for UTF-16 or an overlong line, Failure where it cannot be read to its end.
    """
    try:
        line = file.readline(LONGEST).removeprefix(b"\xef\xbb\xbf")
        if line.startswith((b"\xff\xfe", b"\xfe\xff")):
            raise UserError(name, "is UTF-16: save it as UTF-8")
        while line:
            if len(line) == LONGEST:
                raise UserError(name, f"has a line of over {LONGEST >> 20} MB: is it a text?")
            yield line
            line = file.readline(LONGEST)
    except OSError as error:
        raise Failure(name, f"cannot be read to its end: {error.strerror}") from error


def _address(
    row: Row, content: Mapping[str, object], key: str | None, event_time: str | None
) -> None:
    if key is not None:
        value = content.get(key)
        if value in (None, ""):
            raise ValueError(f"has no {key!r} to be its key")
        row.key = (value if isinstance(value, str) else json.dumps(value)).encode()
    if event_time is not None:
        row.event_time = unix_ms(content.get(event_time))


def _said(error: Exception) -> str:
    if isinstance(error, UnicodeError):
        return "is not UTF-8"
    if isinstance(error, RecursionError):
        return "is nested too deep"
    if "new-line character" in str(error):
        return "has a CR that ends no line: write its lines with LF or CR LF"
    return str(error)


def unsent(
    rows: Iterator[Row], ledger: Ledger, name: str, stop: Callable[[], object] = lambda: False
) -> Iterator[Row]:
    """Return the rows that `ledger` does not hold as acknowledged.

    Reads up to the last acknowledged row first, and raises UserError where an acknowledged row is
    no longer what was sent under its number. A row that was never sent may have been mended.
    """
    rows = _counted(rows) if ledger.counts_rows else rows
    last = ledger.acknowledged.last() or 0
    left: list[Row] = []
    checks: Counter[int] = Counter()
    row = Row(0)
    while row.sequence < last:
        if stop():
            return iter(())
        if (found := next(rows, None)) is None:
            raise UserError(name, f"ends with row {row.sequence}, but row {last} was sent before")
        row = found
        if row.sequence in ledger.acknowledged:
            checks[row.sequence // BLOCK] += checksum(row.sequence, row.key, row.value)
        else:
            left.append(row)
    for block in sorted(ledger.checks) if ledger.version > 1 else ():
        if checks[block] != ledger.checks[block]:
            first, end = max(1, block * BLOCK), min(last, block * BLOCK + BLOCK - 1)
            what = f"a row from {first} to {end} is not what was sent before under its number"
            raise UserError(name, f"{what}: --resume needs the same lines in the same places")
    return chain(left, rows)


def _counted(rows: Iterator[Row]) -> Iterator[Row]:
    """Renumber rows as a version 1 ledger does: a row of several lines takes one number."""
    extra = 0
    for row in rows:
        row.sequence -= extra
        extra += row.lines - 1
        row.lines = 1
        yield row


def unix_ms(value: object) -> int:
    """Return the Unix ms of a whole number (already milliseconds) or an ISO 8601 time (UTC if
    bare).

    Raises ValueError for anything else, and for a number that looks like seconds (1970 to 1973).
    """
    try:
        number = int(str(value))
    except ValueError:
        pass
    else:
        if 10**8 <= number < 10**11:
            raise ValueError(f"event time {number} looks like seconds: milliseconds are wanted")
        return number
    try:
        when = datetime.fromisoformat(str(value))
    except ValueError as error:
        raise ValueError(f"event time {value!r} is neither milliseconds nor ISO 8601") from error
    if when.tzinfo is None:
        when = when.replace(tzinfo=UTC)
    return round(when.timestamp() * 1000)


@contextmanager
def opened(path: str) -> Iterator[BinaryIO]:
    """A file by its name, standard input by "-". Raises UserError where it cannot be read."""
    if path == "-":
        if sys.stdin is None:
            raise UserError("standard input", "is closed")
        yield sys.stdin.buffer
        return
    try:
        file = Path(path).open("rb")  # noqa: SIM115 - closed below, after what it yields to
    except OSError as error:
        raise UserError(path, f"cannot be read: {error.strerror}") from error
    with file:
        yield file


def beginning(path: str, known: str) -> str:
    """Return a version 1 ledger's name for this input: a hash of as many bytes as in `known`."""
    if path == "-" or not known.startswith("file "):
        return "standard input"
    with opened(path) as file:
        start = file.read(int(known.split()[1]))
    return f"file {len(start)} {sha256(start).hexdigest()[:32]}"
