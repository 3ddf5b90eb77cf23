"""Change a running Kafka over its own protocol: dynamic settings, and partition leaders."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

lazy from confluent_kafka import ElectionType, KafkaException, TopicPartition
lazy from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from standfast.deadlines import CONNECT, answering, stretched
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import TopicsSeen
from standfastctl.errors import CommandError
from standfastd.servers.ask_kafka import words


class Declined(CommandError):
    """Kafka did not accept a setting. The message is Kafka's reason."""


def alter(cluster: Cluster, broker_id: int, settings: Mapping[str, str | None]) -> None:
    """Set a running broker's dynamic settings, or take them away (None). Raises Declined."""
    _alter(cluster, "BROKER", str(broker_id), settings)


def alter_topic(cluster: Cluster, topic: str, settings: Mapping[str, str | None]) -> None:
    """Set a topic's own settings, or delete them (None). Raises Declined."""
    _alter(cluster, "TOPIC", topic, settings)


def _alter(cluster: Cluster, kind: str, name: str, settings: Mapping[str, str | None]) -> None:
    entries = [
        ConfigEntry(setting, value, incremental_operation=AlterConfigOpType.SET)
        if value is not None
        else ConfigEntry(setting, "", incremental_operation=AlterConfigOpType.DELETE)
        for setting, value in settings.items()
    ]
    resource = ConfigResource(ConfigResource.Type[kind], name, incremental_configs=entries)
    admin = connect.admin(cluster)
    try:
        asked = admin.incremental_alter_configs([resource], request_timeout=answering())
        asked[resource].result(answering() + 1)
    except (KafkaException, TimeoutError) as error:
        raise Declined(words(error)) from None


def elect_preferred(cluster: Cluster, topics: TopicsSeen) -> None:
    """Elect the preferred leaders that are in sync and do not lead. Errors are ignored: each
    broker's probe does the same within 15 s.
    """
    astray = [
        (topic.name, number)
        for topic in topics.topics.values()
        for number, p in enumerate(topic.partitions)
        if p.replicas and p.leader != p.replicas[0] and p.replicas[0] in p.isr
    ]
    if astray:
        elect(connect.admin(cluster), astray)


def elect(admin: AdminClient, partitions: Iterable[tuple[str, int]]) -> None:
    """As elect_preferred, for these partitions: each a topic and a number."""
    astray = [TopicPartition(topic, number) for topic, number in partitions]
    try:
        # No request_timeout: confluent-kafka 2.16 fails on it with a SystemError.
        admin.elect_leaders(ElectionType.PREFERRED, astray).result(stretched(CONNECT))
    except KafkaException, TimeoutError:
        return
