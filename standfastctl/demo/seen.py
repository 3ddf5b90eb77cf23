"""Brokers, leaders and groups, as a drill watches them.

A drill asks several times a second, so its clients stay connected. It reads and judges the answers
as `standfastctl status` and the roll's gates do: by cluster.observed and cluster.health.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

lazy from confluent_kafka import Consumer, KafkaException, TopicPartition

from standfast.common.servers import questions
from standfastctl import connect
from standfastctl.cluster.health import servers as health
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed import snapshot
from standfastctl.cluster.observed.seen import TopicsSeen
from standfastctl.cluster.words import Places, listed
from standfastctl.demo.voters import voters_of
from standfastd.servers.ask_kafka import placed, words

QUICK = 3.0  # seconds that one question may take
OFFSETS = "__consumer_offsets"


def java_hash(text: str) -> int:
    """Java's String.hashCode without its sign, by which Kafka places a group's offsets."""
    value = 0
    for character in text:
        value = (31 * value + ord(character)) & 0xFFFFFFFF
    return abs(value - 2**32 if value >= 2**31 else value)


@dataclass(frozen=True)
class Brokers:
    """One answer to a Metadata request; machines by name. `ids` has every broker's number."""

    ids: Mapping[str, int] = field(default_factory=dict)
    alive: tuple[str, ...] = ()
    topics: TopicsSeen = field(default_factory=TopicsSeen)

    def leads(self, host: str) -> int:
        """How many partitions a host leads."""
        return _count(health.partitions(self.topics, lambda _, p: p.leader == self.ids[host]))

    def lagging(self, host: str) -> int:
        """How many of a host's replicas are not in sync."""
        return _count(health.partitions(self.topics, lambda _, p: self.ids[host] in p.behind))

    def lacks(self, but: str = "") -> list[str]:
        """Return the missing brokers and lagging replicas as sentences, leaving out host `but`."""
        missing = [f"no broker on {host}" for host in self.ids if host not in (*self.alive, but)]
        return missing + [str(f) for f in health.whole(self.topics, [self.ids[but]] if but else [])]


def _count(found: Places) -> int:
    return sum(map(len, found.values()))


def dissent(cluster: Cluster) -> list[str]:
    """Ask every broker for replicas that are out of sync. `Seen.brokers` asks any one, and one that
    was cut off still shows the ISR from before the cut.
    """
    views = questions.each(questions.kafka_partitions, cluster.brokers, QUICK)
    return [
        f"{host} says that {name} is not in sync"
        for host, view in views.items()
        for name, partition in view.items()
        if set(partition.replicas) - set(partition.isr)
    ]


class Seen:
    """Asks the cluster. Every answer raises OSError where it does not come within a few seconds."""

    def __init__(self, cluster: Cluster, log: Path) -> None:
        """`log` gets what the client library says, such as that a broker does not answer."""
        logger = logging.getLogger("standfast.kafka")
        if not logger.handlers:
            logger.addHandler(logging.FileHandler(log))
            logger.propagate = False
        self._cluster, self.voters = cluster, voters_of(cluster)
        self._names = {host.broker_id: name for name, host in cluster.hosts.items()}
        self._admin = connect.admin(cluster)
        self._groups: dict[str, Consumer] = {}

    def brokers(self) -> Brokers:
        """Return the live brokers, and each partition's leader and replicas."""
        try:
            found = self._admin.list_topics(timeout=QUICK)
        except KafkaException as error:
            raise OSError(f"kafka: {words(error)}") from None
        topics = snapshot.topics({"topics": placed(found.topics)})
        # A broker that has just started may not know all topics yet.
        if unknown := {*self._cluster.topics, OFFSETS}.difference(found.topics):
            topics = replace(topics, complaint=f"not known yet: {listed(sorted(unknown))}")
        ids = {name: number for number, name in self._names.items()}
        alive = tuple(name for name, number in ids.items() if number in found.brokers)
        return Brokers(ids, alive, topics)

    def controller(self) -> str:
        """Return the machine of Kafka's controller; "" if there is none."""
        return self.voters.controller(self._admin)

    def coordinator(self, group: str) -> str:
        """The machine that coordinates a group; "" where its partition has no leader."""
        offsets = self.brokers().topics.topics.get(OFFSETS)
        if offsets is None:
            return ""
        leader = offsets.partitions[java_hash(group) % len(offsets.partitions)].leader
        return self._names.get(leader, "")

    def positions(self, consumer: str, topic: str) -> dict[int, int]:
        """Return a consumer's committed offsets by partition: all below them is in its sink. With
        SQLite these are the least among the hosts whose brokers are alive.
        """
        if consumer in self._cluster.on_each_host:
            groups = self._cluster.groups_of(consumer)
            each = [self._committed(groups[host], topic) for host in self.brokers().alive]
            if any(each):  # else the hosts run an earlier release, and share one group
                begun = set.intersection(*map(set, each))
                return {number: min(of[number] for of in each) for number in begun}
        return self._committed(consumer, topic)

    def _committed(self, group: str, topic: str) -> dict[int, int]:
        if group not in self._groups:
            # Never subscribed, so it never joins the group whose positions it reads. The admin
            # client has a call for this, and aborts the process if the coordinator dies under it
            # (librdkafka issue 4605).
            self._groups[group] = connect.consumer(self._cluster, group)
        partitions = self._cluster.topics[topic].partitions
        wanted = [TopicPartition(topic, number) for number in range(partitions)]
        try:
            answer = self._groups[group].committed(wanted, timeout=QUICK)
        except KafkaException as error:
            raise OSError(f"kafka: positions of {group}: {words(error)}") from None
        for p in answer:
            if p.error is not None:
                raise OSError(f"kafka: position of {group} in {topic}/{p.partition}: {p.error}")
        return {p.partition: p.offset for p in answer if p.offset >= 0}
