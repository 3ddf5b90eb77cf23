"""The objects of a JSON file: one on each line, or in an array, or spread over several lines."""

from __future__ import annotations

import json
import re
from itertools import chain
from typing import TYPE_CHECKING, Any

from standfast.errors import UserError
from standfast.feed.sources import decoding
from standfast.feed.sources.rows import Row, matching, reason

if TYPE_CHECKING:
    from collections.abc import Iterator
    from io import BufferedIOBase

    from standfast.feed.sources.rows import Reading

# A first line that opens an array of objects, or an indented object.
DOCUMENT = re.compile(r'\s*(\[\s*([{\]]|$)|\{\s*("[^"]*"\s*:\s*[\[{]\s*)?$)')
TOKEN = re.compile(r'"(?:[^"\\]++|\\.)*"|[{}"]|$')
AT_BRACKET = re.compile(r"(?<=[\[{])\n|\n(?=[\]}])")
BLANKS = " \t\r\n"


def rows(file: BufferedIOBase, name: str, how: Reading) -> Iterator[Row]:
    """Yield each object with its text unchanged. Its number is its line's, or else its count."""
    lines = enumerate(chain.from_iterable(decoding.batches(file, name, how.encoding)), start=1)
    first = next((numbered for numbered in lines if not numbered[1].isspace()), None)
    if first is None:
        return
    parser, lines_again = _Parser(name, how), chain([first], lines)
    if how.documents and DOCUMENT.match(first[1]):
        for sequence, (line, last, text) in enumerate(_objects(lines_again, name), start=1):
            row = Row(sequence, line=line, last_line=last)
            if not parser.fill(row, text):  # the objects after it may be cut wrongly
                raise UserError(name, f"{parser.error}, in the object of lines {line} to {last}")
            yield row
        return
    for line, text in lines_again:
        if not text.isspace():
            row = Row(line)
            parser.fill(row, text.rstrip("\r\n"))
            yield row


class _Parser:
    def __init__(self, name: str, how: Reading) -> None:
        self._name, self._how = name, how
        self._constant = self.error = ""
        self._decode = json.JSONDecoder(parse_constant=self._note_constant).decode

    def _note_constant(self, word: str) -> float:
        self._constant = word
        return float(word)

    def fill(self, row: Row, text: str) -> bool:
        """Set the row's content, or its problem. Return False if `text` is malformed."""
        how, self._constant = self._how, ""
        try:
            row.value = text.encode()
            if text.startswith("\ufeff"):  # files were concatenated
                text = text[1:]
                row.untidied, row.value = row.value, text.encode()
            content = self._decode(text)
            if not isinstance(content, dict):
                raise ValueError("is not a JSON object")
            if how.key is not None:
                key = _field(content, how.key)
                if key in (None, ""):
                    raise ValueError(f"has no {how.key!r} to be its key")
                row.key = (key if isinstance(key, str) else json.dumps(key)).encode()
                if isinstance(key, float | list | dict) or key == 0:  # 0 may be written -0
                    written = _key_text(_field(_with_digits(text), how.key))
                    row.rounded_key, row.key = row.key, written.encode()
            if self._constant:
                raise ValueError(f"has {self._constant}, which is not JSON: write null or a text")
            if how.event_time is not None:
                row.event_time = how.unix_ms(_field(content, how.event_time))
        except json.JSONDecodeError as error:
            self.error = f"is not JSON: {error.msg.removesuffix(' at')} at character {error.colno}"
            hint = "" if "{" in text else "; a table needs --csv"
            row.problem = f"{self._name}:{row.line or row.sequence}: {self.error}{hint}"
            return False
        except (ValueError, RecursionError) as error:
            row.problem = f"{self._name}:{row.line or row.sequence}: {reason(error, how)}"
        return True


class _Digits(str):
    """A JSON number as it is written."""


_with_digits = json.JSONDecoder(parse_int=_Digits, parse_float=_Digits).decode


def _key_text(key: object) -> str:
    """As `json.dumps`, but 12.50 stays 12.50."""
    if isinstance(key, list):
        return f"[{', '.join(map(_key_text, key))}]"
    if isinstance(key, dict):
        return "{" + ", ".join(f"{json.dumps(n)}: {_key_text(v)}" for n, v in key.items()) + "}"
    return key if isinstance(key, _Digits) else json.dumps(key)


def _field(content: dict[str, Any], wanted: str) -> Any:
    if wanted in content:
        return content[wanted]
    found = matching(list(content), wanted)
    return content[found[0]] if len(found) == 1 else None


def _objects(lines: Iterator[tuple[int, str]], name: str) -> Iterator[tuple[int, int, str]]:
    """Yield each outermost object as its first line, its last line, and its text on one line.

    Raises UserError where anything but an array's punctuation stands between them.
    """
    depth = arrays = first = number = length = 0
    parts: list[str] = []
    for number, raw in lines:
        line, start = raw.strip(BLANKS), 0
        for token in TOKEN.finditer(line):
            if token[0] == '"':
                raise UserError(f"{name}:{number}", "is not JSON: a quote is never closed")
            if not depth:
                between = line[start : token.start()]
                if between.strip(f"[],\ufeff{BLANKS}") or token[0] not in ("{", ""):
                    raise UserError(f"{name}:{number}", "has a value that is not a JSON object")
                arrays += between.count("[") - between.count("]")
                first, start = number, token.start()
            depth += (token[0] == "{") - (token[0] == "}")
            if token[0] == "}" and not depth:
                text = "\n".join([*parts, line[start : token.end()]])
                yield first, number, AT_BRACKET.sub("", text).replace("\n", " ")
                parts, length, start = [], 0, token.end()
        if depth:
            parts.append(line[start:])
            length += len(parts[-1]) + 1
            if length > decoding.LONG:
                what = f"begins an object of over {decoding.LONG >> 20} MB"
                raise UserError(f"{name}:{first}", f"{what}: write one record on each line")
    if depth or arrays:
        raise UserError(f"{name}:{number}", "its brackets do not match: get a complete copy")
