"""The cluster's servers, over Kafka's and ZooKeeper's protocols; never from pyinfra's process."""

from __future__ import annotations

import socket
import threading
import time
from collections.abc import Collection
from contextlib import suppress
from typing import TYPE_CHECKING, Any

lazy from confluent_kafka import Consumer, Producer
lazy from confluent_kafka.admin import AdminClient

from standfast import clients, deadlines
from standfastctl.cluster.model import Cluster
from standfastctl.errors import RemoteError

if TYPE_CHECKING:
    from standfast.common.servers.topic_log import TopicLog


def measure(cluster: Cluster) -> None:
    """Observe the round trip to the first broker that takes a connection, unless it is known. A
    client's timeouts are fixed when it is made.
    """
    if deadlines.round_trip():
        return
    ended = threading.Semaphore(0)

    def connect(name: str, address: str) -> None:
        place, began = (address, cluster.ports.kafka), time.monotonic()
        with suppress(OSError), socket.create_connection(place, deadlines.CONNECT) as sock:
            deadlines.observe(name, sock, began)
        ended.release()

    hosts = cluster.there(cluster.hosts)
    for name, host in hosts.items():
        threading.Thread(target=connect, args=(name, host.address), daemon=True).start()
    for _ in hosts:
        if not ended.acquire(timeout=deadlines.CONNECT) or deadlines.round_trip():
            return


def _brokers(cluster: Cluster) -> list[str]:
    measure(cluster)
    return cluster.bootstrap.split(",")


def registry(cluster: Cluster, timeout: float = 2 * deadlines.CONNECT) -> dict[str, Any]:
    """Ask any voter for Kafka's nodes, and return them as ask_zookeeper.nodes does."""
    from standfastd.servers import ask_zookeeper

    measure(cluster)
    return ask_zookeeper.nodes(cluster.zookeeper_connect.split(","), deadlines.stretched(timeout))


def admin(cluster: Cluster) -> AdminClient:
    """An administrative client of the cluster's Kafka."""

    return clients.admin(_brokers(cluster))


def producer(cluster: Cluster, settings: dict[str, str]) -> Producer:
    """A producer with `settings`, librdkafka's names."""

    return clients.producer(settings, _brokers(cluster))


def consumer(cluster: Cluster, group: str, **more: str) -> Consumer:
    """Return a consumer that only reads and changes nothing (clients.reader)."""

    return clients.reader(group, _brokers(cluster), **more)


def topic_log(
    cluster: Cluster,
    topic: str,
    seconds: float,
    since: int | None = None,
    until: int | None = None,
    isolation: str = "read_committed",
    **more: Any,
) -> TopicLog:
    """Return a topic's records, to be read once; `more` are further fields of TopicLog. With
    "read_uncommitted" they include open and aborted transactions, and the records behind them.
    Raises RemoteError if the brokers disagree on a leader.
    """
    from standfast.common.servers.topic_log import TopicLog

    agree_on_leaders(cluster, [topic])
    group, ends = "standfast-reading", "true"
    reading = consumer(cluster, group, enable_partition_eof=ends, isolation_level=isolation)
    return TopicLog(reading, topic, seconds, since, until, **more)


def agree_on_leaders(cluster: Cluster, topics: Collection[str]) -> None:
    """Wait until the brokers that answer name the same leaders, or raise RemoteError. The control
    node may reach both sides of a cut that no host sees across.
    """
    from standfast.common.servers import leaders

    brokers = {name: cluster.brokers[name] for name in cluster.there(cluster.hosts)}
    if what := leaders.dispute(brokers, topics):
        raise RemoteError(f"kafka: {what}", leaders.REMEDY)
