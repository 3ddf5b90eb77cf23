"""Kafka's flexible encoding, driven by a table: that of newer responses and of metadata records."""

from __future__ import annotations

import struct
from typing import Any, NamedTuple

Values = dict[str, Any]  # a structure's fields by name

INT8, INT16, UINT16, INT32, INT64, FLOAT, BOOL, UUID = "b", "h", "H", "i", "q", "d", "?", "16s"
TEXT, BYTES = "text", "bytes"


class Array(NamedTuple):
    of: Kind


class Field(NamedTuple):
    """`since` is the first version that has the field. A field with a `tag` is optional."""

    kind: Kind
    since: int = 0
    tag: int | None = None


Structure = dict[str, "Kind | Field"]
Kind = str | Array | Structure


class Reader:
    """Each method reads the next value. Raises ConnectionError where the bytes make no sense."""

    def __init__(self, content: bytes, at: int = 0) -> None:
        self._content, self.at = content, at

    def take(self, size: int) -> bytes:
        if not 0 <= size <= len(self._content) - self.at:
            raise ConnectionError("a message that makes no sense: it is cut short")
        self.at += size
        return self._content[self.at - size : self.at]

    def unsigned(self) -> int:
        """A varint."""
        found = 0
        for shift in range(0, 70, 7):
            byte = self.take(1)[0]
            found |= (byte & 127) << shift
            if byte < 128:
                return found
        raise ConnectionError("a message that makes no sense: a number does not end")

    def signed(self) -> int:
        """A varint in zigzag form."""
        found = self.unsigned()
        return found >> 1 ^ -(found & 1)

    def value(self, kind: Kind, version: int = 0) -> Any:
        """A null is None. A structure lacks the tagged fields that were not sent."""
        if isinstance(kind, dict):
            return self._structure(kind, version)
        if isinstance(kind, str) and kind not in (TEXT, BYTES):
            return struct.unpack(f">{kind}", self.take(struct.calcsize(f">{kind}")))[0]
        if (count := self.unsigned() - 1) < 0:
            return None
        if isinstance(kind, Array):
            return [self.value(kind.of, version) for _ in range(count)]
        return self.take(count) if kind == BYTES else self.take(count).decode("utf-8", "replace")

    def _structure(self, structure: Structure, version: int) -> Values:
        plain, tagged = _fields(structure, version)
        found = {name: self.value(kind, version) for name, kind in plain}
        for _ in range(self.unsigned()):
            tag, content = self.unsigned(), self.take(self.unsigned())
            if tag in tagged:  # the protocol lets a reader ignore the others
                name, kind = tagged[tag]
                found[name] = Reader(content).value(kind, version)
        return found


def unsigned(number: int) -> bytes:
    """Write a varint."""
    found = b""
    while number > 127:
        found, number = found + bytes([number & 127 | 128]), number >> 7
    return found + bytes([number])


def signed(number: int) -> bytes:
    """Write a varint in zigzag form."""
    return unsigned(number << 1 ^ number >> 63)


def written(kind: Kind, value: Any, version: int = 0) -> bytes:
    """The reverse of Reader.value."""
    if isinstance(kind, dict):
        plain, tagged = _fields(kind, version)
        parts = [written(of, value[name], version) for name, of in plain]
        sent = {
            tag: written(of, value[n], version) for tag, (n, of) in tagged.items() if n in value
        }
        parts.append(unsigned(len(sent)))
        parts += (unsigned(tag) + unsigned(len(sent[tag])) + sent[tag] for tag in sorted(sent))
        return b"".join(parts)
    if value is None:
        return b"\0"
    if isinstance(kind, Array):
        return unsigned(len(value) + 1) + b"".join(written(kind.of, v, version) for v in value)
    if kind in (TEXT, BYTES):
        content: bytes = value.encode() if kind == TEXT else value
        return unsigned(len(content) + 1) + content
    return struct.pack(f">{kind}", value)


def _fields(
    structure: Structure, version: int
) -> tuple[list[tuple[str, Kind]], dict[int, tuple[str, Kind]]]:
    """The fields of one version: those that are always there, and the others by their tags."""
    plain: list[tuple[str, Kind]] = []
    tagged: dict[int, tuple[str, Kind]] = {}
    for name, field in structure.items():
        if not isinstance(field, Field):
            plain.append((name, field))
        elif field.since <= version and field.tag is None:
            plain.append((name, field.kind))
        elif field.since <= version and field.tag is not None:
            tagged[field.tag] = name, field.kind
    return plain, tagged
