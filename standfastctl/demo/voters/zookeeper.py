"""ZooKeeper's servers: their modes, Kafka's nodes, and whether their trees are equal."""

from __future__ import annotations

import hashlib
import json
import shlex
import time
from collections.abc import Mapping

lazy from confluent_kafka import KafkaException
lazy from confluent_kafka.admin import AdminClient
lazy from kazoo.client import KazooClient
lazy from kazoo.exceptions import NoNodeError

from standfast import clients
from standfast.common.servers import questions
from standfastctl import connect
from standfastctl.cluster.files.layout import STANDFAST
from standfastctl.cluster.observed.snapshot import LAST_STAND
from standfastctl.demo.voters.base import PATIENCE, TRIES, Registered, Vote, Voters
from standfastd.servers import registered

MOST = 5  # paths that are named


class ZooKeeper(Voters):
    """Kafka's controller is one of the brokers."""

    controlling = "kafka"
    leading = "zookeeper leader"
    session = ("kafka", "zookeeper.session.timeout.ms")
    _client: KazooClient | None = None

    def vote(self, address: str, timeout: float) -> Vote:
        said = questions.zookeeper_answer(address, "srvr", timeout)
        lines = dict(line.partition(": ")[::2] for line in said.splitlines() if ": " in line)
        return Vote(lines.get("Mode", ""), *divmod(int(lines.get("Zxid", "0"), 16), 2**32))

    def controller(self, admin: AdminClient) -> str:
        try:
            number = admin.list_topics(timeout=3 * PATIENCE).controller_id
        except KafkaException as error:
            raise OSError(f"kafka: {error}") from None
        return next((n for n, host in self.cluster.hosts.items() if host.broker_id == number), "")

    def last_stand(self) -> bool:
        return LAST_STAND in connect.registry(self.cluster)

    def registered(self) -> Registered:
        if self._client is None:
            addresses = list(self.cluster.voter_addresses.values())
            self._client = clients.zookeeper(addresses, 3.0, steadfast=True)
            self._client.start_async()
        if not self._client.connected:
            raise ConnectionError("ZooKeeper does not serve")
        try:
            return _registered(self._client)
        except registered.errors() as error:
            raise OSError(f"{type(error).__name__} {error}".strip()) from None

    def unregister(self, host: str) -> None:
        self.as_broker(host, f"delete('/brokers/ids/{self.cluster.hosts[host].broker_id}')")

    def as_broker(self, host: str, call: str) -> None:
        """Call a method of ZooKeeper's client on a host, with the rights of its broker."""
        servers = list(self.cluster.voter_addresses.values())
        code = f"from standfast.clients import *; z = zookeeper({servers}); z.start(); z.{call}"
        python = f"env PYTHONPATH={STANDFAST.removesuffix('bin/standfast')}lib python3"
        connect.run(self.cluster, host, f"runuser -u kafka -- {python} -c {shlex.quote(code)}", 30)

    def close(self) -> None:
        if self._client:
            self._client.stop()

    def compare(self) -> tuple[dict[str, str], list[str]]:
        for _ in range(TRIES):
            trees = {name: tree(at) for name, at in self.cluster.voter_addresses.items()}
            unlike = unequal(trees)
            if not unlike:
                break
            time.sleep(2)
        digests = {
            name: hashlib.sha256(json.dumps(sorted(found.items())).encode()).hexdigest()
            for name, found in trees.items()
        }
        return digests, unlike


def _registered(client: KazooClient) -> Registered:
    # Sync first: a lagging voter's answer may be older than the ledger it is judged against.
    client.sync_async("/brokers").get(timeout=PATIENCE)
    ids = client.get_children_async("/brokers/ids")
    controller = client.get_async("/controller")
    stand = client.exists_async(LAST_STAND)
    states = registered.states(client, PATIENCE)
    configs = {name: client.get_async(f"/config/topics/{name}") for name in states}
    try:
        number = json.loads(controller.get(timeout=PATIENCE)[0])["brokerid"]
    except NoNodeError:
        number = None
    return Registered(
        sorted(map(int, ids.get(timeout=PATIENCE))),
        number,
        stand.get(timeout=PATIENCE) is not None,
        {
            f"{topic}/{n}": {"leader": at.leader, "isr": list(at.isr), "version": at.version}
            for topic, of in states.items()
            for n, at in of.items()
        },
        {
            name: json.loads(answer.get(timeout=PATIENCE)[0]).get("config", {})
            for name, answer in configs.items()
        },
    )


def tree(address: str) -> dict[str, str]:
    """Return {path: data digest and version} of a voter's persistent nodes. Raises OSError."""
    client = clients.zookeeper([address], timeout=10)
    found: dict[str, str] = {}
    try:
        client.start(timeout=10)
        client.sync("/")
        level = ["/"]
        while level:
            asked = [
                (path, client.get_async(path), client.get_children_async(path)) for path in level
            ]
            level = []
            for path, node, children in asked:
                try:
                    data, stat = node.get(timeout=10)
                    names = children.get(timeout=10)
                except NoNodeError:
                    continue
                if stat.ephemeralOwner == 0:
                    found[path] = f"{hashlib.sha256(data or b'').hexdigest()} {stat.version}"
                level += [f"{path.rstrip('/')}/{name}" for name in names]
    except registered.errors() as error:
        raise OSError(f"{address}: its tree cannot be read: {error!r}") from None
    finally:
        client.stop()
        client.close()
    return found


def unequal(trees: Mapping[str, Mapping[str, str]]) -> list[str]:
    """Where the voters' trees differ, as sentences."""
    paths = sorted({path for tree in trees.values() for path in tree})
    found = []
    for path in paths:
        values = {name: tree.get(path) for name, tree in trees.items()}
        if len(set(values.values())) > 1:
            without = [name for name, value in values.items() if value is None]
            how = f"missing on {', '.join(without)}" if without else "other data"
            found.append(f"{path}: {how}")
    more = [f"and {len(found) - MOST} paths more"] if len(found) > MOST else []
    return found[:MOST] + more
