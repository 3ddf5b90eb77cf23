"""Reads the records in a request's JSON body. Pure.

The envelope is walked here, and not by `json.loads`, so that a key or value is cut out of the
client's own text: 12.50 stays 12.50. The standard library's scanner validates it and finds its end.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterator
from typing import NoReturn

from standfast.errors import UserError
from standfast.feed.arguments import event_ms

MAX_RECORDS = 10_000
MAX_HEADERS = 100
# With Kafka's framing and the feed's headers, this stays under the 1,000,000 bytes that a feed
# takes without asking a broker.
MAX_RECORD_BYTES = 998_000
# By field: the part of the record that it gives, and whether in base64.
FIELDS = {
    "key": ("key", False),
    "key_base64": ("key", True),
    "value": ("value", False),
    "value_base64": ("value", True),
    "headers": ("headers", False),
    "headers_base64": ("headers", True),
    "event_time": ("event_time", False),
}

_S = r"[ \t\n\r]*"
_NAME = rf'"([^"\\\x00-\x1f]*(?:\\.[^"\\\x00-\x1f]*)*)"{_S}:{_S}'
# Each matches up to the next value, or else past the end of the object or array.
_FIRST_FIELD = re.compile(rf"{_S}\{{{_S}(?:{_NAME}|\}}{_S})").match
_NEXT_FIELD = re.compile(rf"{_S}(?:,{_S}{_NAME}|\}}{_S})").match
_FIRST_ITEM = re.compile(rf"\[{_S}(\])?").match
_NEXT_ITEM = re.compile(rf"{_S}(?:,|(\]))").match
# What stands before the value of a usual record, and behind it up to the next record: perhaps a key
# without escapes, and perhaps an event time.
_KEY = rf'"key"{_S}:{_S}"([^"\\\x00-\x1f]*)"'
_TIME = rf'"event_time"{_S}:{_S}(?:([1-9][0-9]*)|"([-+:.0-9TZ]*)")'
_BEFORE_VALUE = re.compile(rf'{_S}\{{{_S}(?:{_KEY}{_S},{_S})?"value"{_S}:{_S}').match
_BEHIND_VALUE = re.compile(rf"{_S}(?:,{_S}{_TIME}{_S})?\}}{_S},").match

# Key, value, event time and headers, as `Feed.send_batch` takes them.
Record = tuple[bytes | None, bytes | None, int | None, list[tuple[str, bytes | None]]]


class TooLarge(UserError):
    """A request, or a part of it, is over a limit."""


def records(body: bytes) -> list[Record]:
    """Return the one record, or the batch, in `body`. Raises UserError with the field's path."""
    try:
        text = body.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        what = f"byte {error.start} is not UTF-8: send UTF-8, and bytes as value_base64"
        raise UserError("body", what) from None
    return _Reader(text).request()


def _event_time(given: bytes, prefix: str) -> int:
    try:
        return event_ms(given[:80].decode(errors="replace"))
    except ValueError as error:
        raise UserError(f"{prefix}event_time", str(error)) from None


def _no_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not JSON: send it as a string, or send null")


# Numbers are only skipped, so none is too long or too large.
_decoder = json.JSONDecoder(parse_int=len, parse_float=len, parse_constant=_no_constant)
_decode, _scan = _decoder.raw_decode, _decoder.scan_once  # type: ignore[attr-defined]


class _Reader:
    """A position in the text. Each method reads one JSON value there, and moves past it."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._at = 0

    def request(self) -> list[Record]:
        fields = self._fields("body")
        if next(fields, None) == "records":
            found = self._batch()
            if (other := next(fields, None)) is not None:
                raise UserError(other[:80], 'a batch has one field, "records": remove this one')
        else:
            self._at = 0
            found = [self._record("")]
        if self._at < len(self._text):
            self._expected("body", 'the end (several records go in {"records": [...]})')
        return found

    def _batch(self) -> list[Record]:
        found: list[Record] = []
        match = _FIRST_ITEM(self._text, self._at)
        while match and not match[1]:
            self._at = match.end()
            self._usual(found)
            if len(found) == MAX_RECORDS:
                raise TooLarge("records", f"more than {MAX_RECORDS:,}: split the batch")
            found.append(self._record(f"records[{len(found)}]."))
            match = _NEXT_ITEM(self._text, self._at)
        if not match:
            self._expected("records", "a comma or ]" if found else "[record, ...]")
        self._at = match.end()
        if not found:
            raise UserError("records", "is empty: send at least one record")
        return found

    def _usual(self, found: list[Record]) -> None:
        """Read on as `_record` would, while the records have the usual form and a comma behind
        them. It refuses nothing: whatever is in doubt is left to `_record`.
        """
        text = self._text
        try:
            while len(found) < MAX_RECORDS and (before := _BEFORE_VALUE(text, self._at)):
                value, end = _scan(text, start := before.end())
                if value is None or not (behind := _BEHIND_VALUE(text, end)):
                    return
                value = (value if type(value) is str else text[start:end]).encode()
                key = None if (written := before[1]) is None else written.encode()
                if len(key or b"") + len(value) > MAX_RECORD_BYTES:
                    return
                when = event_ms(behind[behind.lastindex][:80]) if behind.lastindex else None
                found.append((key, value, when, []))
                self._at = behind.end()
        except (ValueError, RecursionError, StopIteration):  # the last: no JSON value begins there
            return

    def _record(self, prefix: str) -> Record:
        parts: dict[str, bytes | None] = {}
        headers: list[tuple[str, bytes | None]] = []
        whole = prefix[:-1] or "body"
        for name in self._fields(whole, prefix):
            if name not in FIELDS:
                known = f'a record has {", ".join(FIELDS)}; a batch has only "records"'
                raise UserError(prefix + name[:80], f"unknown field: {known}")
            part, encoded = FIELDS[name]
            if part == "headers":
                self._headers(prefix + name, encoded, headers)
            elif part in parts:
                raise UserError(prefix + name, f"give {part} or {part}_base64, not both")
            else:
                parts[part] = self._bytes(prefix + name, encoded)
        if "value" not in parts:
            raise UserError(f"{prefix}value", "is missing: give value (or null) or value_base64")
        key, value = parts.get("key"), parts["value"]
        size = len(key or b"") + len(value or b"")
        for name, content in headers:
            size += len(name.encode()) + len(content or b"")
        if size > MAX_RECORD_BYTES:
            what = f"has {size:,} bytes, and the limit is {MAX_RECORD_BYTES:,}: split the record"
            raise TooLarge(whole, what)
        when = parts.get("event_time")
        return key, value, None if when is None else _event_time(when, prefix), headers

    def _headers(self, place: str, encoded: bool, found: list[tuple[str, bytes | None]]) -> None:
        if self._text.startswith("null", self._at):
            self._at += 4
            return
        for name in self._fields(place, f"{place}."):
            here = f"{place}.{name[:80]}"
            if not name or not name.isprintable():
                raise UserError(here, "a header's name must be printable text: rename it")
            if name.lower().startswith("standfast-"):
                raise UserError(here, "standfast-* headers are the feed's own: rename it")
            if len(found) == MAX_HEADERS:
                raise TooLarge(place, f"more than {MAX_HEADERS}: move some into the value")
            found.append((name, self._bytes(here, encoded)))

    def _bytes(self, place: str, encoded: bool) -> bytes | None:
        """A string's text (or what it encodes), None for null, and any other JSON as written."""
        start = self._at
        found = self._value(place)
        if found is None:
            return None
        if encoded:
            try:
                return base64.b64decode(found if isinstance(found, str) else "?", validate=True)
            except ValueError:
                what = "is not base64: send a string of A-Z a-z 0-9 + /, padded with =, on one line"
                raise UserError(place, what) from None
        try:
            return (found if isinstance(found, str) else self._text[start : self._at]).encode()
        except UnicodeEncodeError:
            what = "has a lone surrogate, which UTF-8 cannot hold: send the bytes as base64"
            raise UserError(place, what) from None

    def _value(self, place: str) -> object:
        try:
            found, self._at = _decode(self._text, self._at)
        except json.JSONDecodeError as error:
            raise UserError(place, f"is not valid JSON: {error}") from None
        except ValueError as error:
            raise UserError(place, str(error)) from None
        except RecursionError:
            raise UserError(place, "is nested too deeply: send it as a string") from None
        return found

    def _fields(self, place: str, prefix: str = "") -> Iterator[str]:
        """Yield an object's field names; the caller reads each one's value."""
        seen = set()
        match = _FIRST_FIELD(self._text, self._at)
        while match and (name := match[1]) is not None:
            if "\\" in name:
                self._at = match.start(1) - 1
                name = str(self._value(place))
            if name in seen:
                raise UserError(prefix + name[:80], "is given twice: keep one")
            seen.add(name)
            self._at = match.end()
            yield name
            match = _NEXT_FIELD(self._text, self._at)
        if not match:
            self._expected(place, '} or a comma and "name":' if seen else '{"name": ...}')
        self._at = match.end()

    def _expected(self, place: str, what: str) -> NoReturn:
        found = repr(self._text[self._at : self._at + 20]) if self._text[self._at :] else "the end"
        raise UserError(place, f"expected {what} at character {self._at}, found {found}")
