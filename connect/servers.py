"""The cluster's servers, over Kafka's and ZooKeeper's protocols; never from pyinfra's process."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.model import Cluster
from connect.ssh import CONNECT_SECONDS
from standfast import clients

if TYPE_CHECKING:
    from confluent_kafka import Consumer, Producer
    from confluent_kafka.admin import AdminClient

    from standfast.servers.topic_log import TopicLog


def zookeeper_answer(address: str, word: str, timeout: float = CONNECT_SECONDS) -> str:
    """Return the answer of the ZooKeeper at "host:port" to a four-letter word. `timeout` is in
    seconds. Raises OSError.
    """
    from standfast.servers import questions

    return questions.zookeeper_answer(address, word, timeout)


def registry(cluster: Cluster, timeout: float = 2 * CONNECT_SECONDS) -> dict[str, Any]:
    """Ask any voter for Kafka's nodes, and return them as standfast.servers.ask.nodes does."""
    from standfast.servers import ask

    return ask.nodes(cluster.zookeeper_connect.split(","), timeout)


def admin(cluster: Cluster) -> AdminClient:
    """An administrative client of the cluster's Kafka."""

    return clients.admin(cluster.bootstrap.split(","))


def producer(cluster: Cluster, settings: dict[str, str]) -> Producer:
    """A producer with `settings`, librdkafka's names."""

    return clients.producer(settings, cluster.bootstrap.split(","))


def consumer(cluster: Cluster, group: str, **more: str) -> Consumer:
    """Return a consumer that only reads and changes nothing (clients.reader)."""

    return clients.reader(group, cluster.bootstrap.split(","), **more)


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
    """
    from standfast.servers.topic_log import TopicLog

    group, ends = "standfast-reading", "true"
    reading = consumer(cluster, group, enable_partition_eof=ends, isolation_level=isolation)
    return TopicLog(reading, topic, seconds, since, until, **more)
