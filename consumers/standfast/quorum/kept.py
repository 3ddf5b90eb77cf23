"""What a KRaft host keeps on its own disk for elections, and the lock that guards one."""

from __future__ import annotations

import fcntl
import json
import os
import zlib
from contextlib import contextmanager
from typing import TYPE_CHECKING

from standfast import textfile
from standfast.kraft.image import Image
from standfast.supervision import turns

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from pathlib import Path

CHECKPOINT = "metadata.json"  # in the guardian's state directory
INTACT = "standfast-intact.json"  # in the broker's data directory, so that it is lost with the data


def checkpoint(home: Path) -> Image | None:
    """Return the image that the guardian saved last; None if it is missing or damaged."""
    try:
        return Image.load(_read(home / CHECKPOINT))
    except OSError:
        return None


def save(home: Path, image: Image) -> None:
    """Save an image, whose history a snapshot would not have. Raises OSError."""
    _write(home / CHECKPOINT, image.dump())


def doubts(data: Path) -> dict[str, int] | None:
    """Return, by partition, the metadata offset at which the gate last found the replica damaged or
    missing. None if the file is missing or damaged: then nothing vouches for any replica.
    """
    try:
        return dict(json.loads(_read(data / INTACT)))
    except OSError:
        return None


def vouch(data: Path, doubted: Mapping[str, int]) -> None:
    """Write what `doubts` reads. On a full disk the file is removed instead. Raises OSError."""
    try:
        _write(data / INTACT, json.dumps(doubted, sort_keys=True))
    except OSError:
        (data / INTACT).unlink(missing_ok=True)
        textfile.sync_folder(data)


@contextmanager
def lock(home: Path, seconds: float) -> Iterator[None]:
    """Exclude an election of this host's broker and the end of its session from each other: Kafka
    would elect the next replica. Raises OSError, such as TimeoutError after `seconds`.
    """
    if not home.is_dir():  # no guardian ever ran here
        yield
        return
    folder = os.open(home, os.O_RDONLY | os.O_DIRECTORY)
    try:
        if not any(_locked(folder) for _ in turns(seconds, 0.01)):
            raise TimeoutError(f"another process holds the lock on {home}")
        yield
    finally:
        os.close(folder)


def _locked(folder: int) -> bool:
    try:
        fcntl.flock(folder, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _write(path: Path, content: str) -> None:
    textfile.write(path, f'{{"crc32": {zlib.crc32(content.encode())}, "content":\n{content}\n}}\n')


def _read(path: Path) -> str:
    head, _, rest = path.read_bytes().partition(b"\n")
    content = rest.removesuffix(b"\n}\n")
    if head != b'{"crc32": %d, "content":' % zlib.crc32(content):
        raise OSError(f"{path} is damaged")
    return content.decode()
