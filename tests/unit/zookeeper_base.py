"""A ZooKeeper in memory: nodes with versions, sessions, transactions that are made whole or not.

Each answer is there at once, and has to be waited for with a limit, as kazoo's have.
"""

from __future__ import annotations

import json
import struct
import threading
import zlib
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError, RolledBackError

ANY = -1
Nodes = dict[str, tuple[bytes, int]]


class Answer:
    """As kazoo's: a value, or an error that it raises."""

    def __init__(self, value: Any) -> None:
        self._value = value

    def get(self, timeout: float) -> Any:
        assert timeout > 0, "every wait has its limit"
        if isinstance(self._value, Exception):
            raise self._value
        return self._value


class Tree:
    """The nodes, by path: content and version. `gone` is listed, and not there."""

    def __init__(self, nodes: dict[str, Any] | None = None) -> None:
        self.nodes: Nodes = {p: (json.dumps(of).encode(), 0) for p, of in (nodes or {}).items()}
        self.lock = threading.Lock()
        self.gone = ""
        self.asked: list[str] = []
        self.acls: dict[str, Any] = {}

    def __getitem__(self, path: str) -> Any:
        """A node's content; None where there is none."""
        return json.loads(self.nodes[path][0]) if path in self.nodes else None

    def put(self, path: str, content: Any) -> None:
        """Set a node, or make it."""
        with self.lock:
            _make(self.nodes, path, json.dumps(content).encode())


class Client:
    """One client's session."""

    connected = True

    def __init__(self, tree: Tree) -> None:
        self.tree = tree
        self._mine: list[str] = []

    def start_async(self) -> None: ...

    def start(self, timeout: float) -> None: ...

    def close(self) -> None: ...

    def stop(self) -> None:
        with self.tree.lock:
            for path in self._mine:
                self.tree.nodes.pop(path, None)

    def sync_async(self, path: str) -> Answer:
        self.tree.asked.append(f"sync {path}")
        return Answer(path)

    def exists_async(self, path: str) -> Answer:
        with self.tree.lock:
            there = any(node == path or node.startswith(f"{path}/") for node in self.tree.nodes)
        return Answer(SimpleNamespace(version=0) if there else None)

    def get_children_async(self, path: str) -> Answer:
        with self.tree.lock:
            folder = f"{path.rstrip('/')}/"
            inside = [node for node in self.tree.nodes if node.startswith(folder) and node != path]
            there = inside or path in self.tree.nodes
        names = sorted({node.removeprefix(folder).split("/")[0] for node in inside})
        return Answer(names if there else NoNodeError())

    def get_async(self, path: str) -> Answer:
        self.tree.asked.append(f"get {path}")
        with self.tree.lock:
            if path not in self.tree.nodes or path == self.tree.gone:
                return Answer(NoNodeError())
            content, version = self.tree.nodes[path]
        return Answer((content, SimpleNamespace(version=version, mtime=5, ephemeralOwner=0)))

    def get_acls_async(self, path: str) -> Answer:
        return Answer((f"as {path}", None) if self.exists_async(path).get(1) else NoNodeError())

    def create_async(
        self, path: str, content: bytes, makepath: bool, ephemeral: bool = False, acl: Any = None
    ) -> Answer:
        self.tree.acls[path] = acl
        assert makepath, "nobody else makes its folder"
        if ephemeral:
            self._mine.append(path)
        alone = self.transaction()
        alone.create(path, content)
        return Answer(alone.commit_async().get(1)[0])

    def set_async(self, path: str, content: bytes, version: int) -> Answer:
        alone = self.transaction()
        alone.set_data(path, content, version)
        return Answer(alone.commit_async().get(1)[0])

    def ensure_path_async(self, path: str) -> Answer:
        return Answer(path)

    def transaction(self) -> Transaction:
        return Transaction(self.tree)


class Transaction:
    """Steps that are made together; the first that cannot be undoes the others."""

    def __init__(self, tree: Tree) -> None:
        self._tree = tree
        self._steps: list[tuple[str, str, bytes, int]] = []

    def check(self, path: str, version: int) -> None:
        self._steps.append(("check", path, b"", version))

    def create(
        self, path: str, value: bytes = b"", acl: object = None, sequence: bool = False
    ) -> None:
        if not sequence:  # what only tells the brokers is not kept
            self._steps.append(("create", path, value, ANY))

    def set_data(self, path: str, value: bytes, version: int) -> None:
        self._steps.append(("set", path, value, version))

    def delete(self, path: str, version: int = ANY) -> None:
        self._steps.append(("delete", path, b"", version))

    def commit_async(self) -> Answer:
        with self._tree.lock:
            nodes = dict(self._tree.nodes)
            for number, (kind, path, value, version) in enumerate(self._steps):
                if error := _wrong(kind, nodes.get(path), version):
                    answers: list[Exception] = [RolledBackError() for _ in self._steps]
                    answers[number] = error
                    return Answer(answers)
                if kind == "delete":
                    del nodes[path]
                elif kind != "check":
                    _make(nodes, path, value)
            self._tree.nodes = nodes
        return Answer([True] * len(self._steps))


def _make(nodes: Nodes, path: str, content: bytes) -> None:
    nodes[path] = (content, nodes[path][1] + 1 if path in nodes else 0)


def _wrong(kind: str, there: tuple[bytes, int] | None, version: int) -> Exception | None:
    if kind == "create":
        return NodeExistsError() if there else None
    if there is None:
        return NoNodeError()
    return None if version in (ANY, there[1]) else BadVersionError()


HEAD = struct.pack(">4siq", b"ZKLG", 2, 0)
ZEROS = bytes(5000)


def transaction(zxid: int, size: int = 100) -> bytes:
    """An entry of the log: a TxnHeader, and what nobody here reads."""
    content = struct.pack(">qiqqi", 7, 1, zxid, 1_700_000_000_000, 5) + b"A tree's Branch." * size
    return struct.pack(">qi", zlib.adler32(content), len(content)) + content + b"B"


def snapshot(folder: Path, zxid: int) -> Path:
    content = b"ZKSN" + b"a tree" * 200
    content += struct.pack(">qi1s", zlib.adler32(content), 1, b"/")
    content += struct.pack(">qi1s", zlib.adler32(content), 1, b"/")
    path = folder / f"snapshot.{zxid:x}"
    path.write_bytes(content)
    return path
