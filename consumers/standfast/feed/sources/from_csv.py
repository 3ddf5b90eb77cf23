"""The rows of a CSV with a header line, each as a JSON object of texts."""

from __future__ import annotations

import csv
import json
import re
from collections import Counter
from itertools import chain
from json.encoder import encode_basestring
from typing import TYPE_CHECKING

from standfast.errors import UserError
from standfast.feed.sources import decoding
from standfast.feed.sources.header import Head
from standfast.feed.sources.rows import Row, matching, reason

if TYPE_CHECKING:
    from collections.abc import Iterator
    from io import BufferedIOBase

    from standfast.feed.sources.rows import Reading

FIELD = 1 << 20  # characters of a cell at most: bounds a quote that is never closed
RULE = re.compile("-+")  # sqlcmd underlines the header
FOOTER = re.compile(r"\s*+(\(\d+ rows?( affected)?\))?\s*")  # of psql and sqlcmd; or only blanks
_encode = json.JSONEncoder(ensure_ascii=False).encode


def rows(file: BufferedIOBase, name: str, how: Reading) -> Iterator[Row]:
    """Return the rows. The line below the header is number 1.

    Raises UserError at once where the header is unclear, will not do, or lacks a wanted column.
    """
    return _Table(file, name, how).rows()


def _object_form(columns: list[str]) -> str:
    """Return a format that makes of a row's quoted cells what `_encode` makes of their dict."""
    places = {_encode(column): n for n, column in enumerate(columns)}
    names = {name.replace("{", "{{").replace("}", "}}"): n for name, n in places.items()}
    return "{{" + ", ".join(f"{name}: {{{n}}}" for name, n in names.items()) + "}}"


class _Table:
    def __init__(self, file: BufferedIOBase, name: str, how: Reading) -> None:
        csv.field_size_limit(FIELD)
        self._name, self._how = name, how
        batches = decoding.batches(file, name, how.encoding, how.delimiter)
        head = Head(batches, name, how.delimiter)
        wanted = [column for column in (how.key, how.event_time) if column is not None]
        self._line, delimiter = head.header(how.header_line, wanted)  # where the row begins
        self._above = self._line - 1
        lines = chain(head.lines[self._above :], chain.from_iterable(self._bounded(batches)))
        self._reader = csv.reader(lines, delimiter=delimiter, strict=True)
        self._columns = self._header()
        self._unnamed = [n for n, column in enumerate(self._columns) if not column.strip()]
        self._key, self._time = self._index(how.key), self._index(how.event_time)

    def _bounded(self, batches: Iterator[list[str]]) -> Iterator[list[str]]:
        """Pass the batches on. Raises UserError where one row goes on through too many."""
        line, length = 0, 0
        for batch in batches:
            if line != self._line:
                line, length = self._line, 0
            elif length > decoding.LONG:
                what = f"by its quotes this row has over {decoding.LONG >> 20} MB: check them"
                raise UserError(f"{self._name}:{line}", what)
            length += sum(map(len, batch))
            yield batch

    def _header(self) -> list[str]:
        place = f"{self._name}:{self._line}"
        try:
            columns = next(self._reader)
            if b"\0" in "".join(columns).encode():
                raise ValueError("has a NUL byte: name the file's --encoding")
        except (ValueError, csv.Error) as error:
            raise UserError(place, f"the header line: {reason(error, self._how)}") from error
        for column, number in Counter(columns).items():
            if number > 1 and column.strip():
                raise UserError(place, f"has {number} columns named {column!r}: rename them")
        return columns

    def _index(self, wanted: str | None) -> int | None:
        if wanted is None:
            return None
        found = matching(self._columns, wanted)
        if len(found) > 1:
            what = f"{wanted!r} may be the column {' or '.join(map(repr, found))}"
            raise UserError(self._name, f"{what}: spell it as the header does")
        if not found:
            what = f"has no column {wanted!r}; it has {', '.join(self._columns)}"
            raise UserError(self._name, f"{what}. If that is no header, name the --header-line")
        return self._columns.index(found[0])

    def rows(self) -> Iterator[Row]:
        reader, above, columns = self._reader, self._above, self._columns
        key, time, unix_ms = self._key, self._time, self._how.unix_ms
        form = _object_form(columns).format
        header = last = above + reader.line_num
        while True:
            first = self._line = last + 1
            row = Row(first - header)
            try:
                cells = next(reader, None)
                if cells is None:
                    return
                text = "".join(cells)
                if len(cells) == len(columns):
                    row.value = form(*map(encode_basestring, cells)).encode()
                    if key is not None:
                        row.key = cells[key].encode()
                if row.value is None or self._unnamed or not text or cells[-1] == columns[-1]:
                    self._tidy(row, cells)
                if row.sequence == 1 and len(cells) > 1 and all(map(RULE.fullmatch, cells)):
                    row.skipped = any(len(cell) > 2 for cell in cells)  # "-" may be a value
                if not row.skipped:
                    if "\0" in text:
                        raise ValueError("has a NUL byte")
                    if key is not None and not row.key:
                        raise ValueError(f"has no {columns[key]!r} to be its key")
                    if time is not None:
                        row.event_time = unix_ms(cells[time])
            except (ValueError, csv.Error) as error:
                row.problem = f"{self._name}:{first}: {reason(error, self._how)}"
            last = above + reader.line_num
            if row.problem and last > first:
                row.problem += f"; by its quotes this row reaches to line {last}"
            row.line, row.last_line, row.lines = first, last, last - first + 1
            yield row

    def _tidy(self, row: Row, cells: list[str]) -> None:
        """Skip an empty row, a footer or a repeated header; leave out empty cells without a name.

        Raises ValueError if the cells do not fit the header.
        """
        columns, unnamed, count = self._columns, self._unnamed, len(cells)
        blank = not any(cells) or (count != len(columns) and FOOTER.fullmatch("".join(cells)))
        if blank or (count > 1 and [cells[0].removeprefix("\ufeff"), *cells[1:]] == columns):
            row.skipped = True
            return
        if count > len(columns) or any(column.strip() for column in columns[count:]):
            raise ValueError(f"has {count} columns, the header line {len(columns)}")
        cells += [""] * (len(columns) - count)
        if len(unnamed) > 1 and (used := [n for n in unnamed if cells[n]]):
            raise ValueError(f"has a value in column {used[0] + 1}: name that in the header")
        content = {c: cell for c, cell in zip(columns, cells, strict=True) if cell or c.strip()}
        row.untidied, row.value = row.value, _encode(content).encode()
        if self._key is not None:
            row.key = cells[self._key].encode()
