"""Records that Kafka will never take, each as a JSON file in the spool's folder `set-aside`."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from standfast import textfile
from standfast.records import readable

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

FOLDER = "set-aside"


def describe(
    number: int,
    key: bytes | None,
    value: bytes | None,
    headers: Sequence[tuple[str, str | bytes | None]],
    reason: str,
) -> str:
    """Return a record as one line of JSON. Bytes that are no UTF-8 become {"base64": …}."""
    record = {"sequence": number, "reason": reason, "key": _text(key), "value": _text(value)}
    return json.dumps(record | {"headers": [[name, _text(data)] for name, data in headers]})


def keep(folder: Path, number: int, line: str) -> None:
    """Write a described record, and sync it. Raises OSError."""
    textfile.write(folder / FOLDER / f"{number:020d}.json", f"{line}\n")
    textfile.sync_folder(folder)


def files(folder: Path) -> list[Path]:
    """Return the files of the records that are set aside, oldest first."""
    return sorted((folder / FOLDER).glob("[0-9]*.json"))


def _text(data: str | bytes | None) -> object:
    return data if isinstance(data, str) else readable(data)
