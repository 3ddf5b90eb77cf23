"""The files of a user's program: what `files` names on the control node, by their names on a host.

A single file lies in the set's own folder. A named folder lies there too, with its tree.
"""

from __future__ import annotations

import hashlib
import re
import stat
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path, PurePosixPath

from standfastctl.cluster.inventory.private_names import is_private
from standfastctl.cluster.model import Handler, Program

LARGEST_TEXT = 2**24  # bytes of a single file whose line endings are converted
# What tools leave in a folder.
LEFT_OUT = re.compile(
    r"__pycache__|\.(git|hg|svn|tox|venv|idea|vscode|DS_Store|\w+_cache)|.*(\.pyc|\.swp|~)|\.#.*"
)
# What Standfast adds to a program's set.
VARIABLES = ".environment"  # its `env`
SECRETS = f"{VARIABLES}.secret"  # its `secrets`
MODES = ".modes"  # those that are not 0644, so that a new mode makes a new set
DIGESTS = ".digests"  # of the files that a look at the host need not read
VERSION = ".version"  # of any consumer: see cluster/files/version.py
MIGRATIONS = ".migrations"  # the folder with a handler's


@dataclass(frozen=True)
class ProgramFile:
    """A file on the control node. A `private` one is closed to others, or is named like a secret.
    A `single` one is named by itself. `changed` is its time, in nanoseconds.
    """

    path: Path
    size: int
    changed: int
    executable: bool
    private: bool
    single: bool

    def text(self) -> str | None:
        """Return a single text file's text, with Unix line endings; else None. Raises OSError."""
        with suppress(UnicodeDecodeError):
            if self.single and self.size <= LARGEST_TEXT:
                text = self.path.read_text("utf-8")
                return None if "\0" in text else text
        return None

    def content(self) -> bytes:
        """Return what a host gets. Raises OSError."""
        text = self.text()
        return self.path.read_bytes() if text is None else text.encode()


@cache  # every host gets the same file
def digest(file: ProgramFile) -> str:
    """Return the SHA-256 of a file's content, hexadecimal. Raises OSError."""
    return hashlib.sha256(file.content()).hexdigest()


def files_of(program: Program, root: Path) -> dict[str, ProgramFile]:
    """Return all files of a program, in the project folder `root`. Raises OSError."""
    found = {name: file for entry in program.files for name, file in below(root, entry)}
    return found | (dict(migrations_of(program, root)) if isinstance(program, Handler) else {})


def migrations_of(handler: Handler, root: Path) -> Iterator[tuple[str, ProgramFile]]:
    """Yield a handler's migrations in order, with their names on a host. Raises OSError."""
    for path in handler.migration_files(root):
        if path.is_dir():
            raise OSError(f"a folder that is named like a migration: {path.relative_to(root)}")
        for name, file in below(root, path.relative_to(root)):
            yield f"{MIGRATIONS}/{name}", file


def below(root: Path, entry: Path) -> Iterator[tuple[str, ProgramFile]]:
    """Yield the files of one entry of `files`, with their names on a host. Raises OSError."""

    def walk(place: Path, above: tuple[Path, ...]) -> Iterator[tuple[str, ProgramFile]]:
        path = root / place
        if not (path.is_file() or path.is_dir()):
            raise OSError(f"no such file in the repository: {place}")
        real, status = path.resolve(), path.stat()
        if not real.is_relative_to(top):
            raise OSError(f"a link that leads out of the repository: {place}")
        if real in above:
            raise OSError(f"a link to a folder that it lies in: {place}")
        if not path.name.isprintable():
            raise OSError(f"a name that is not printable UTF-8: {str(place)!r}")
        if stat.S_ISDIR(status.st_mode):
            for child in sorted(path.iterdir()):
                if not LEFT_OUT.fullmatch(child.name) and not (child / "pyvenv.cfg").is_file():
                    yield from walk(place / child.name, (*above, real))
            return
        folders = real.parents[: len(real.parts) - len(top.parts) - 1]
        private = not status.st_mode & 0o004 or any(not f.stat().st_mode & 0o001 for f in folders)
        private = private or is_private(path.name) or is_private(real.name)
        executable, times = bool(status.st_mode & 0o100), (status.st_size, status.st_mtime_ns)
        file = ProgramFile(path, *times, executable, private, single=place == entry)
        yield str(place.relative_to(entry.parent)), file

    top = root.resolve()
    return walk(entry, ())


def named(word: str) -> str:
    """Return the name in a set that a word of a command stands for: run.sh for ./run.sh."""
    return str(PurePosixPath(word))
