"""When the log stored single records."""

from __future__ import annotations

from collections.abc import Sequence

from standfastctl import connect
from standfastctl.cluster.model import Cluster


def stored_at(cluster: Cluster, topic: str, number: int, offsets: Sequence[int]) -> dict[int, int]:
    """Return the records' timestamps (Unix ms) by offset, without those that cannot be read."""
    from confluent_kafka import KafkaException, TopicPartition

    if not offsets:
        return {}
    found: dict[int, int] = {}
    consumer = connect.consumer(cluster, "standfast-audit")
    try:
        for offset in offsets:
            consumer.assign([TopicPartition(topic, number, offset)])
            for message in consumer.consume(1, 5.0):
                if message.error() is None and message.offset() == offset:
                    found[offset] = message.timestamp()[1]
    except KafkaException:
        return found
    finally:
        consumer.close()
    return found
