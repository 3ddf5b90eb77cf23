"""What an output was made from, noted beside it: a second build does only what is due."""

from __future__ import annotations

import fcntl
import hashlib
import json
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from standfast.supervision import turns
from standfastctl.archives import offline
from standfastctl.archives.archive import sha256
from standfastctl.archives.errors import BuildError
from standfastctl.paths import PROJECT

CACHE, OUT = PROJECT / "build/cache", PROJECT / "build/dist"
WAIT_SECONDS = 1800  # for another command's build


def make(out: Path, inputs: str, build: Callable[[], None], **options: str) -> bool:
    """Call `build`, which writes `out`; False where that was up to date. Raises BuildError.

    An installation from a bundle copies `out` from there instead. `options` are those of the
    command `bundle` that put it into one.
    """
    if is_fresh(out, inputs):
        return False
    with building(out):
        if is_fresh(out, inputs):  # the command that we waited for has built it
            return False
        if offline.installed():
            offline.copy(out, inputs, options)
        else:
            print(f"standfast: building {out.name}", file=sys.stderr, flush=True)
            build()
        note(out, inputs)
    return True


@contextmanager
def building(out: Path) -> Iterator[None]:
    """Exclude the project's other builds, of any process or thread. An OSError inside becomes a
    BuildError.
    """
    try:
        CACHE.mkdir(parents=True, exist_ok=True)
        with (CACHE / "lock").open("a") as lock:
            for _ in turns(WAIT_SECONDS, 0.1):
                with suppress(BlockingIOError):
                    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    break
            else:
                what = f"another command has been building for {WAIT_SECONDS} s: end it"
                raise BuildError(lock.name, what)
            yield
    except OSError as error:  # a full disk, a folder that may not be written
        what = f"{error.strerror or error}: correct that, and run again"
        raise BuildError(str(error.filename or out), what) from None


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
    except OSError, ValueError:
        return False


def note(out: Path, inputs: str) -> None:
    """Note what `out` was made from; called last, so that a build cut short is done again."""
    write(_stamp(out), json.dumps({"inputs": inputs, "sha256": sha256(out)}))


def noted(out: Path) -> tuple[str, str]:
    """Return what `out` was made from, and its SHA-256 then. Raises OSError."""
    known = json.loads(_stamp(out).read_text())
    return known["inputs"], known["sha256"]


def write(path: Path, text: str) -> None:
    """Write a file by a rename: a build that is cut short leaves the old one. Raises OSError."""
    part = path.with_name(f"{path.name}.part")
    part.write_text(text)
    part.replace(path)


def _stamp(out: Path) -> Path:
    return out.with_name(f".{out.name}.stamp")
