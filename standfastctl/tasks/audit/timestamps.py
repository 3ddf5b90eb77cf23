"""When the log stored single records."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from itertools import zip_longest

lazy from confluent_kafka import KafkaException

from standfast.common.servers.stretches import Stretches
from standfast.records import Place
from standfastctl import connect
from standfastctl.cluster.model import Cluster

SILENCE = 5.0  # seconds: the times only illustrate a finding


def stored_at(
    cluster: Cluster, offsets: Mapping[Place, Sequence[int]]
) -> dict[tuple[Place, int | None], int]:
    """Return the records' timestamps (Unix ms) by partition and offset, without those that cannot
    be read.
    """
    found: dict[tuple[Place, int | None], int] = {}
    if not offsets:
        return found
    consumer = connect.consumer(cluster, "standfast-audit", enable_partition_eof="true")
    with closing(consumer), suppress(KafkaException):
        for turn in zip_longest(*offsets.values()):  # an offset of each partition
            spans = {p: (n, n + 1) for p, n in zip(offsets, turn, strict=True) if n is not None}
            for place, (message, *_) in Stretches(consumer, spans, SILENCE).runs():
                found[place, message.offset()] = message.timestamp()[1]
    return found
