"""The quorum as a ZooKeeper ensemble. registry.py has the guardian's part."""

from __future__ import annotations

import json
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cached_property
from typing import TYPE_CHECKING, Any

from standfast import clients
from standfast.supervision import say, turns
from standfastd.on_disk.stamp import NODES, Stamp, parsed
from standfastd.quorum.interface import Action, Seen, Sight, Unknown
from standfastd.quorum.registry import Registry
from standfastd.servers import deregister, registered

if TYPE_CHECKING:
    from kazoo.client import KazooClient

GATES = "/standfast/gates"  # a node for each waiting gate, listing its damaged partitions
SLOW = 5.0  # seconds for one answer to a gate or a rescue: a busy machine's may take three


class ZooKeeperQuorum:
    """See host.quorum.interface.Quorum. Its session, of `session` seconds, opens at first use
    and again whenever it is lost.
    """

    title = "ZooKeeper"

    def __init__(self, servers: Sequence[str], session: float) -> None:
        self._servers, self._session = list(servers), session
        self._seen = Seen()

    @cached_property
    def client(self) -> KazooClient:
        """The session."""
        client = clients.zookeeper(self._servers, timeout=self._session, steadfast=True)
        client.start_async()
        return client

    @cached_property
    def _registry(self) -> Registry:
        return Registry(self.client)

    def close(self) -> None:
        if "client" in vars(self):
            self.client.stop()
            self.client.close()

    def unclaimed(self, version: int) -> None:
        """From now on `apply` fails unless the controller's epoch still has this version."""
        self._registry.epoch = version

    def look(self) -> Sight:
        return self._registry.look()

    def whole(self, seen: Sight) -> Sight:
        return self._registry.whole(seen)

    def apply(self, action: Action) -> None:
        self._registry.apply(action)

    def fence_early(self, broker: int, lasting: bool) -> bool:
        """Never: a live broker whose registration is deleted does not renew it."""
        return False

    def elect(self) -> Action | None:
        """No ISR shrinks before a broker runs, so the start gates have seen to it."""
        return None

    def partitions(self, flush: bool) -> Seen:
        with self._asking() as client:
            self._seen = _look(client, flush)
        return self._seen

    def brokers(self) -> set[int]:
        """Return the ids of the registered brokers. Raises Unknown."""
        with self._asking() as client:
            client.sync_async("/brokers/ids").get(timeout=SLOW)
            return set(map(int, client.get_children_async("/brokers/ids").get(timeout=SLOW)))

    def cut(self, me: int, name: str, state: registered.State, to: Collection[int]) -> bool:
        with self._asking() as client:
            return registered.cut(client, me, name, state, to, SLOW)

    def tell(self, me: int, damaged: Collection[str]) -> None:
        content = json.dumps(sorted(damaged)).encode()
        with self._asking() as client:
            asked = client.create_async(f"{GATES}/{me}", content, ephemeral=True, makepath=True)
            asked.get(timeout=SLOW)

    def stamps(self) -> dict[int, Stamp]:
        with self._asking() as client:
            client.sync_async(NODES).get(timeout=SLOW)
            return _stamps(client)

    def put_stamp(self, me: int, stamp: Stamp) -> None:
        from kazoo.exceptions import NoNodeError

        path, content = f"{NODES}/{me}", json.dumps({"stamp": str(stamp)}).encode()
        with self._asking() as client:
            try:
                client.set_async(path, content, -1).get(timeout=SLOW)
            except NoNodeError:
                # The probe has the operator's identity, and the brokers must own what it creates.
                acl = None
                with suppress(NoNodeError):  # no broker ever started, so this is a gate
                    acl = client.get_acls_async("/brokers/ids").get(timeout=SLOW)[0]
                client.create_async(path, content, acl=acl, makepath=True).get(timeout=SLOW)

    def copy(self) -> dict[str, bytes]:
        return {}

    def make_room(self, me: int, address: str, intact: bool) -> str:
        """A restarted ensemble renews each old session, and a broker that finds its own
        registration exits with NodeExists.

        Acts only while the machine of each registered broker is up, and no broker listens yet: a
        controller would take this whole copy out of the in-sync sets first, and might keep a dead
        one.
        """
        try:
            if intact and me in self._seen.brokers:
                brokers = map(_address, _nodes(self.client, "/brokers/ids").values())
                if not any(map(deregister.may_live, brokers)):
                    return deregister.remove(self.client, me, address, time.time())[1]
        except registered.errors() as error:
            say(f"gate: broker {me} stays registered until its session ends: {error!r}", 4)
        return ""

    def deregister(
        self, broker: int, address: str, began: float, deadline: float
    ) -> tuple[bool, str]:
        return deregister.deregister(self._servers, broker, address, began, deadline)

    def choose(self, topic: str, number: int, broker: int, held: bool) -> int | None:
        """Write the replica into ZooKeeper as the only in-sync one. The controller reads that
        before it elects. The write is by version: an earlier one wins.
        """
        path = f"/brokers/topics/{topic}/partitions/{number}/state"
        with self._asking() as client:
            data, stat = client.get_async(path).get(timeout=SLOW)
            state = json.loads(data)
            named = broker in state["isr"]  # by a command that was interrupted
            alive = set(map(int, client.get_children_async("/brokers/ids").get(timeout=SLOW)))
            if better := alive & {state["leader"], *(() if named else state["isr"])}:
                return min(better)
            if broker not in alive and not held:
                return broker  # Kafka would elect a shorter one
            after = {**state, "isr": [broker], **({registered.RESCUED: True} if held else {})}
            if after != state:
                client.set_async(path, json.dumps(after).encode(), stat.version).get(timeout=SLOW)
        return None

    @contextmanager
    def _asking(self) -> Iterator[KazooClient]:
        """Yield the client once it is connected, and turn its errors into Unknown."""
        if not any(self.client.connected for _ in turns(SLOW, 0.01)):
            raise Unknown("not connected to any server that is serving")
        try:
            yield self.client
        except registered.errors() as error:
            raise Unknown(str(error) or type(error).__name__) from error


def _look(client: KazooClient, flush: bool) -> Seen:
    """Return what ZooKeeper says of partitions and brokers. `flush` is the default for a topic.
    Raises registered.errors(), also if a topic is deleted meanwhile: ask again.
    """
    from kazoo.exceptions import NoNodeError

    client.sync_async("/brokers").get(timeout=SLOW)
    cluster = _cluster(client)
    if client.exists_async("/brokers/topics").get(timeout=SLOW) is None:
        return Seen(cluster=cluster)  # no broker ever started here
    brokers = {n: _address(content) for n, content in _nodes(client, "/brokers/ids").items()}
    told = {n: frozenset(content) for n, content in _nodes(client, GATES).items()}
    seen = Seen(brokers=brokers, told=told, cluster=cluster, stamps=_stamps(client))
    try:
        return _partitions(client, flush, seen)
    except NoNodeError as error:
        raise NoNodeError("a topic was deleted while it was read") from error


def _partitions(client: KazooClient, flush: bool, seen: Seen) -> Seen:
    states = registered.states(client, SLOW)
    asked = {name: client.get_async(f"/config/topics/{name}") for name in states}
    for topic, of in states.items():
        own = json.loads(asked[topic].get(timeout=SLOW)[0]).get("config", {})
        for number, state in of.items():
            name = f"{topic}-{number}"
            seen.states[name] = state
            seen.compacted[name] = "compact" in own.get("cleanup.policy", "delete")
            seen.flushed[name] = own["flush.messages"] == "1" if "flush.messages" in own else flush
    return seen


def _nodes(client: KazooClient, folder: str) -> dict[int, Any]:
    """The contents of the nodes in `folder` that are named by a broker's number."""
    from kazoo.exceptions import NoNodeError

    found = {}
    try:
        names = client.get_children_async(folder).get(timeout=SLOW)
    except NoNodeError:
        return {}
    for name, asked in {n: client.get_async(f"{folder}/{n}") for n in names}.items():
        with suppress(NoNodeError):  # it went meanwhile
            found[int(name)] = json.loads(asked.get(timeout=SLOW)[0])
    return found


def _stamps(client: KazooClient) -> dict[int, Stamp]:
    return parsed({str(n): content["stamp"] for n, content in _nodes(client, NODES).items()})


def _address(broker: Mapping[str, Any]) -> str:
    return str(broker["endpoints"][0]).partition("://")[2]


def _cluster(client: KazooClient) -> str:
    """The id of Kafka's cluster, "" where no broker ever started."""
    from kazoo.exceptions import NoNodeError

    try:
        return str(json.loads(client.get_async("/cluster/id").get(timeout=SLOW)[0])["id"])
    except NoNodeError:
        return ""
