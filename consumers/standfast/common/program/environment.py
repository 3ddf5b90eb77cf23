"""A consumer's variables: FILE has its `env`, and FILE.secret its `secrets`, if it has any.

Each NAME=VALUE ends with a line break or, as in /proc/PID/environ, with a NUL. systemd's own
EnvironmentFile takes only UTF-8, and writes a value that it refuses to the journal.
"""

from __future__ import annotations

import os
import time
from typing import TYPE_CHECKING

from standfast.errors import UserError

if TYPE_CHECKING:
    from pathlib import Path


def load(path: Path) -> dict[str, str]:
    """Add a consumer's variables to this process's environment, and return the secret ones. Raises
    UserError.
    """
    secret, secrets = path.with_name(f"{path.name}.secret"), {}
    for file in (path, secret) if secret.exists() else (path,):
        try:
            content = file.read_bytes()
        except OSError as error:
            raise UserError(str(file), f"cannot be read ({error.strerror})") from None
        *entries, rest = content.split(b"\0" if b"\0" in content else b"\n")
        variables = [entry.partition(b"=") for entry in entries]
        if rest or not all(name and equals for name, equals, _ in variables):
            raise UserError(str(file), "is damaged: run standfastctl deploy")
        os.environb.update({name: value for name, _, value in variables})
        if file == secret:
            secrets = {os.fsdecode(name): os.fsdecode(value) for name, _, value in variables}
    time.tzset()  # TZ may be among them
    return secrets
