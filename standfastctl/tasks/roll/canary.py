"""Write through a broker that a roll has changed.

Metadata cannot show a leader that its followers do not reach: they stay in the ISR for
replica.lag.time.max.ms, while no write is acknowledged.
"""

from __future__ import annotations

import time

from standfast.deadlines import stretched
from standfast.host.probe.canary import PATIENCE, SETTINGS
from standfastctl import connect
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.roll import gates


def unacknowledged(cluster: Cluster, seen: Snapshot, host: str) -> list[Finding]:
    """Send a canary to a partition that the host's broker leads; return a finding if it is not
    acknowledged. None is sent if it leads no canary partition, or if another broker is ill:
    a failure would then say nothing about this one.
    """
    topic, broker = seen.topics.topics.get(cluster.canary.name), cluster.hosts[host].broker_id
    led = [n for n, p in enumerate(topic.partitions if topic else ()) if p.leader == broker]
    if not led or gates.brokers(cluster, seen, but=cluster.hosts[host]):
        return []
    errors: list[object] = []
    producer, seconds = connect.producer(cluster, SETTINGS), stretched(PATIENCE)
    producer.produce(
        cluster.canary.name,
        key=f"roll-{time.time():.0f}",
        partition=led[0],
        on_delivery=lambda error, _: errors.append(error),
    )
    producer.flush(seconds)
    if errors and errors[0] is None:
        return []
    found = str(errors[0]) if errors else f"none within {seconds:.0f} s"
    where = f"journalctl -u kafka.service on {host}, and on its followers"
    return [Finding(f"broker {broker}", "a canary's acknowledgement", found, where)]
