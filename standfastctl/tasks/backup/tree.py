"""ZooKeeper's tree: read for a backup, written by a restore, and handed over by `secure`."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import PurePosixPath
from typing import Any

lazy from kazoo.client import KazooClient
lazy from kazoo.exceptions import NoNodeError
lazy from kazoo.security import OPEN_ACL_UNSAFE, READ_ACL_UNSAFE, make_acl

from standfast import clients
from standfastctl.cluster.recovery.tree import MOMENTS
from standfastctl.errors import CommandError, RemoteError
from standfastd.servers import registered

ANSWER = 10.0  # seconds for an answer of ZooKeeper's
ANY = -1  # whatever version a node has
MOST, LARGEST = 200, 200_000  # nodes and bytes in a transaction: ZooKeeper's limit is 1 MB
HIDDEN = ("/config/users", "/config/brokers")  # these hold the passwords' hashes
SECRET = re.compile(r"^SCRAM-|(password|jaas\.config|keystore\.key)$")  # names of their settings


def read(servers: Iterable[str]) -> dict[str, Any]:
    """Return every node that outlasts a restart, by path, as ZooKeeper's leader has it. A node's
    content is a JSON object or a text. Raises OSError.
    """
    found: dict[str, Any] = {}
    with session(servers) as client:
        client.sync_async("/").get(timeout=ANSWER)
        folders = ["/"]
        while folders:
            inside = []
            asked = {p: (client.get_async(p), client.get_children_async(p)) for p in folders}
            for path, (content, children) in asked.items():
                try:
                    data, stat = content.get(timeout=ANSWER)
                    names = children.get(timeout=ANSWER)
                except NoNodeError:  # deleted meanwhile
                    continue
                if path != "/" and not stat.ephemeralOwner:
                    found[path] = _content(data or b"")
                inside += [f"{path.rstrip('/')}/{name}" for name in names]
            folders = [path for path in inside if path not in MOMENTS and not _of_copies(path)]
    return found


def without_hashes(nodes: Mapping[str, Any]) -> dict[str, Any]:
    """Return `nodes` without the users' SCRAM credentials and the brokers' encoded passwords."""
    found = dict(nodes)
    for path, node in nodes.items():
        if path.startswith(HIDDEN) and isinstance(node, dict) and "config" in node:
            kept = {name: of for name, of in node["config"].items() if not SECRET.search(name)}
            found[path] = {**node, "config": kept}
    return found


def write(servers: Iterable[str], nodes: Mapping[str, Any], owner: str = "") -> None:
    """Create these nodes, or set their content. With TLS, `owner` is the brokers' subject: only
    they may change the new nodes, and read the HIDDEN ones. Raises OSError.
    """
    contents = {path: _bytes(content) for path, content in nodes.items()}
    folders = {str(folder) for path in nodes for folder in PurePosixPath(path).parents}
    paths = sorted({*folders, *nodes} - {"/"})  # parents before children
    with session(servers) as client:
        own = [make_acl("x509", owner, all=True)] if owner else None
        if own:  # by default the nodes would belong to the operator, who creates them
            client.default_acl = [*own, *READ_ACL_UNSAFE]
        while paths:
            some, size = list[str](), 0
            while paths and len(some) < MOST and size < LARGEST:
                some.append(paths.pop(0))
                size += len(contents.get(some[-1], b""))
            asked = [client.exists_async(path) for path in some]
            transaction = client.transaction()
            for path, answer in zip(some, asked, strict=True):
                if answer.get(timeout=ANSWER) is None:
                    rights = own if path.startswith(HIDDEN) else None
                    transaction.create(path, contents.get(path, b""), acl=rights)
                elif path in contents:
                    transaction.set_data(path, contents[path], ANY)
            for result in transaction.commit_async().get(timeout=ANSWER):
                if isinstance(result, Exception):
                    raise result


def hand_over(servers: Iterable[str], owner: str, without: Iterable[str] = ()) -> None:
    """Give every node the ACLs that `write` gives for `owner`, the brokers' subject; "" opens the
    tree to everybody. The nodes in `without` are deleted first. Raises OSError.
    """
    own = [make_acl("x509", owner, all=True)] if owner else OPEN_ACL_UNSAFE
    with session(servers) as client:
        for path in without:
            with suppress(NoNodeError):
                client.delete_async(path).get(timeout=ANSWER)
        paths = ["/"]
        while paths:
            asked = {}
            for path in paths:
                others = READ_ACL_UNSAFE if owner and not path.startswith(HIDDEN) else []
                asked[path] = (
                    client.set_acls_async(path, [*own, *others]),
                    client.get_children_async(path),
                )
            paths = []
            for path, (given, children) in asked.items():
                with suppress(NoNodeError):  # deleted meanwhile
                    given.get(timeout=ANSWER)
                    paths += [f"{path.rstrip('/')}/{name}" for name in children.get(timeout=ANSWER)]
            paths = [path for path in paths if path != "/zookeeper/config"]  # nobody may change it


@contextmanager
def session(servers: Iterable[str]) -> Iterator[KazooClient]:
    """Yield a connected client. Its errors become RemoteError."""
    client = clients.zookeeper(list(servers), timeout=ANSWER)
    try:
        client.start(timeout=ANSWER)
        yield client
    except CommandError:
        raise
    except registered.errors() as error:
        what = f"cannot query ZooKeeper: {str(error) or type(error).__name__}"
        raise RemoteError(what) from error
    finally:
        client.stop()
        client.close()


def _of_copies(path: str) -> bool:
    """Whether the path holds a topic's in-sync sets, which a restore takes from the disks."""
    return path.startswith("/brokers/topics/") and path.endswith("/partitions")


def _content(data: bytes) -> Any:
    try:
        content = json.loads(data)
    except ValueError:
        content = None
    return content if isinstance(content, dict) else data.decode("latin-1")


def _bytes(content: Any) -> bytes:
    text = json.dumps(content) if isinstance(content, dict) else str(content)
    return text.encode("latin-1")
