"""Records as text that cannot disturb a terminal, and such text as bytes again. Pure."""

from __future__ import annotations

import base64
import os
import re
from collections.abc import Mapping
from datetime import datetime
from typing import Any

ESCAPE = re.compile(
    rb"\\(?:x[0-9a-fA-F]{2}|u(?!d[89a-f])[0-9a-f]{4}|U00(?:0[0-9a-f]|10)[0-9a-f]{4}|[nrt])"
)


def text(of: Mapping[str, Any]) -> str:
    """Format a record's JSON: place, time and key; headers; the value."""
    head = f"{of['topic']}/{of['partition']}:{of['offset']}  {local_time(of['timestamp'])}"
    headers = [f"{safe(name)}: {safe(value)}" for name, value in of["headers"] or ()]
    unreadable = ["(its headers cannot be read)"] * (of["headers"] is None)
    return "\n  ".join([f"{head}  key {safe(of['key'])}", *headers, *unreadable, safe(of["value"])])


def fate(of: Mapping[str, Any]) -> str:
    """Format what a consumer has done with a record."""
    hosts = f" on {', '.join(of['hosts'])}" if of["hosts"] else ""
    return safe(f"{of['name']}: {of['state']}{hosts}" + f" ({of['detail']})" * bool(of["detail"]))


def safe(value: str | dict[str, str] | None) -> str:
    """Escape what is not printable. \\xNN is always one byte."""
    if value is None:
        return "(null)"
    if isinstance(value, dict):
        value = base64.b64decode(value["base64"]).decode(errors="backslashreplace")
    if value.isprintable():
        return value
    return "".join(c if c.isprintable() else _escaped(c) for c in value)


def _escaped(character: str) -> str:
    return f"\\u{ord(character):04x}" if "\x80" <= character <= "\xff" else ascii(character)[1:-1]


def spellings(typed: str) -> set[bytes]:
    """Return the bytes that an option may mean: as they are, or with the escapes of `safe`."""

    def unescaped(found: re.Match[bytes]) -> bytes:
        is_byte = found[0].startswith(b"\\x")
        return found[0].decode("unicode_escape").encode("latin-1" if is_byte else "utf-8")

    return {(raw := os.fsencode(typed)), ESCAPE.sub(unescaped, raw)}


def local_time(at: int | None, unit: str = "milliseconds") -> str:
    """Format a timestamp (Unix ms) in this machine's time zone."""
    try:
        return datetime.fromtimestamp(at / 1000).isoformat(" ", unit) if at else "-"
    except OSError, OverflowError, ValueError:  # a producer may set any number
        return f"{at} ms"
