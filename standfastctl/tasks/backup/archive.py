"""A backup's archive: its contents, and how to pack and unpack it."""

from __future__ import annotations

import io
import json
import tarfile
import zlib
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

ABOUT, TREE, SETS, INVENTORY = "backup.json", "zookeeper.json", "sets.json", "inventory/"
FORMAT = 1  # stands in ABOUT; a backup without a number has this format too
MODE = 0o600
DAMAGED = (tarfile.TarError, EOFError, zlib.error, KeyError, TypeError, ValueError, OSError)
DECRYPT = "where it is encrypted, decrypt it first: age --decrypt, or gpg --decrypt"


@dataclass(frozen=True)
class Backup:
    """`about`: the cluster's "name", "at" (Unix seconds), "by" whom. `tree`: ZooKeeper's nodes, by
    path. `sets`: the fingerprint that each link names ("kafka/current"), by machine. `files`: the
    inventory and what it names, by path.
    """

    about: Mapping[str, Any]
    tree: Mapping[str, Any]
    sets: Mapping[str, Mapping[str, str]]
    files: Mapping[str, bytes]


def pack(backup: Backup) -> bytes:
    """The backup as a tar.gz."""
    texts = {ABOUT: {"format": FORMAT, **backup.about}, TREE: backup.tree, SETS: backup.sets}
    parts = {name: json.dumps(of, indent=1).encode() for name, of in texts.items()}
    parts |= {f"{INVENTORY}{path.lstrip('/')}": of for path, of in backup.files.items()}
    return tar_of(parts, backup.about["at"])


def tar_of(parts: Mapping[str, bytes], at: float) -> bytes:
    """Files by name as a tar.gz, for their owner alone; `at` is their time, in Unix seconds."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w:gz") as tar:
        for name, content in parts.items():
            info = tarfile.TarInfo(name)
            info.size, info.mode, info.mtime = len(content), MODE, int(at)
            tar.addfile(info, io.BytesIO(content))
    return buffer.getvalue()


def unpack(content: bytes, place: str) -> Backup:
    """Read what `pack` wrote. Raises OSError, naming `place`, if `content` is no backup or has a
    newer format.
    """
    try:
        with tarfile.open(fileobj=io.BytesIO(content), mode="r:gz") as tar:
            files = {m.name: tar.extractfile(m) for m in tar.getmembers() if m.isfile()}
            parts = {name: file.read() for name, file in files.items() if file}
        about = dict(json.loads(parts.pop(ABOUT)))
        if (version := int(about.pop("format", 1))) <= FORMAT:
            tree, sets = (json.loads(parts.pop(name)) for name in (TREE, SETS))
            inventory = {name.removeprefix(INVENTORY): of for name, of in parts.items()}
            return Backup(about, tree, sets, inventory)
    except DAMAGED as error:
        raise OSError(f"{place}: is no backup, or a damaged one ({error}); {DECRYPT}") from None
    raise OSError(
        f"{place}: has format {version}, this release reads {FORMAT}: update standfastctl"
    )
