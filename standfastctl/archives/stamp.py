"""What an output was made from, noted beside it: a second build does only what is due."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable
from pathlib import Path

from standfastctl.archives.archive import sha256


def digest(parts: Iterable[str | bytes | Path]) -> str:
    """One SHA-256, in hex, over texts, bytes and the contents of files."""
    total = hashlib.sha256()
    for part in parts:
        data = part.read_bytes() if isinstance(part, Path) else part
        data = data.encode() if isinstance(data, str) else data
        total.update(hashlib.sha256(data).digest())  # so that a border between two parts counts
    return total.hexdigest()


def is_fresh(out: Path, inputs: str) -> bool:
    """Whether `out` is, byte for byte, the file that was made from these inputs."""
    try:
        known = json.loads(_stamp(out).read_text())
        return bool(known == {"inputs": inputs, "sha256": sha256(out)})
    except (OSError, ValueError):
        return False


def note(out: Path, inputs: str) -> None:
    """Note what `out` was made from; called last, so that a build cut short is done again."""
    write(_stamp(out), json.dumps({"inputs": inputs, "sha256": sha256(out)}))


def write(path: Path, text: str) -> None:
    """Write a file by a rename: a build that is cut short leaves the old one. Raises OSError."""
    part = path.with_name(f"{path.name}.part")
    part.write_text(text)
    part.replace(path)


def _stamp(out: Path) -> Path:
    return out.with_name(f".{out.name}.stamp")
