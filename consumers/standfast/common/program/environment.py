"""A consumer's file of variables. As in /proc/PID/environ, each NAME=VALUE ends with a NUL.

systemd's own EnvironmentFile takes only UTF-8, and writes a value that it refuses to the journal.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from standfast.errors import UserError

if TYPE_CHECKING:
    from pathlib import Path


def load(path: Path) -> None:
    """Add the file's variables to this process's environment. Raises UserError."""
    try:
        *entries, rest = path.read_bytes().split(b"\0")
    except OSError as error:
        raise UserError(str(path), f"cannot be read ({error.strerror})") from None
    variables = [entry.partition(b"=") for entry in entries]
    if rest or not all(name and equals for name, equals, _ in variables):
        raise UserError(str(path), "is damaged: run standfastctl deploy")
    os.environb.update({name: value for name, _, value in variables})
