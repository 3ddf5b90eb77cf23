"""Write through a broker that a roll has changed.

Metadata cannot show a leader that its followers do not reach: they stay in the ISR for
replica.lag.time.max.ms, while no write is acknowledged.
"""

from __future__ import annotations

import time

lazy from confluent_kafka import Producer

from standfast.deadlines import stretched
from standfastctl import connect
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.roll import gates
from standfastd.probe.canary import PATIENCE, SETTINGS


def unacknowledged(cluster: Cluster, seen: Snapshot, host: str) -> list[Finding]:
    """Send a canary to a partition that the host's broker leads; return a finding if it is not
    acknowledged. None is sent if it leads no canary partition, or if another broker is ill:
    a failure would then say nothing about this one.
    """
    topic, broker = seen.topics.topics.get(cluster.canary.name), cluster.hosts[host].broker_id
    led = [n for n, p in enumerate(topic.partitions if topic else ()) if p.leader == broker]
    if not led or gates.brokers(cluster, seen, but=cluster.hosts[host]):
        return []
    producer = connect.producer(cluster, SETTINGS)
    if not (found := send(producer, cluster.canary.name, led[0], stretched(PATIENCE))):
        return []
    where = f"journalctl -u kafka.service on {host}, and on its followers"
    return [Finding(f"broker {broker}", "a canary's acknowledgement", found, where)]


def send(producer: Producer, topic: str, partition: int, seconds: float) -> str:
    """Send one canary, and wait `seconds` at most. Return why it is not acknowledged, or ""."""
    errors: list[object] = []
    producer.produce(
        topic,
        key=f"roll-{time.time():.0f}",
        partition=partition,
        on_delivery=lambda error, _: errors.append(error),
    )
    producer.flush(max(0.0, seconds))  # librdkafka waits for ever at -1
    if not errors:
        return f"none within {seconds:.0f} s"
    return "" if errors[0] is None else str(errors[0])
