"""Kafka's own reassignment of partitions, over its protocol: begin, look, take back; and what each
copy takes on its broker's disk. librdkafka has no such questions.

Kafka adds the new copies first, and takes the old ones away when all of the new are in sync. So a
partition never has fewer in-sync copies than before. Every question takes some brokers
("host:port"), finds the controller by them, and raises OSError with one sentence. On KRaft they
name any live broker as the controller, and that one forwards the request.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from standfast.common.protocol import requests
from standfast.common.protocol.answer import complain, parsed
from standfast.common.protocol.flexible import (
    BOOL,
    INT16,
    INT32,
    INT64,
    TEXT,
    Array,
    Structure,
    Values,
)
from standfast.common.protocol.responses import by_topic
from standfast.common.servers import questions

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

DONE_ALREADY = 85  # NO_REASSIGNMENT_IN_PROGRESS: nothing is left to cancel
SECONDS = 10.0  # for an answer

Place = tuple[str, int]  # a partition: its topic and number

ALTERED: Structure = {"number": INT32, "error": INT16, "message": TEXT}
LISTS = ("replicas", "adding", "removing")
LISTED: Structure = {"number": INT32, **dict.fromkeys(LISTS, Array(INT32))}
STORED: Structure = {"number": INT32, "size": INT64, "lag": INT64, "is_future": BOOL}


@dataclass(frozen=True)
class Reassignment:
    """A move in progress, as broker ids: all `replicas` now, the ones it is `adding`, and the ones
    it is `removing` once the new ones are in sync.
    """

    replicas: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]


@dataclass(frozen=True)
class Disk:
    """A broker's disk, in bytes: its size, what is free, and each copy on it."""

    size: int
    free: int
    copies: Mapping[Place, int]


def begin(brokers: Sequence[str], wanted: Mapping[Place, Sequence[int] | None]) -> None:
    """Move partitions to the `wanted` replicas, the preferred leader first. None cancels a
    partition's move. Returns when the controller has noted the request.
    """
    request = requests.alter_partition_reassignments(wanted, SECONDS)
    for (topic, number), result in _controller(brokers, request, ALTERED).items():
        error = result["error"]
        if error and not (error == DONE_ALREADY and wanted[topic, number] is None):
            why = result["message"] or f"error {error}"
            raise OSError(f"Kafka refused to move {topic} {number}: {why}")


def under_way(brokers: Sequence[str]) -> dict[Place, Reassignment]:
    """Every partition that is being moved."""
    found = _controller(brokers, requests.list_partition_reassignments(SECONDS), LISTED)
    return {place: Reassignment(*(tuple(of[key]) for key in LISTS)) for place, of in found.items()}


def disk(broker: str, seconds: float = SECONDS, replicas: bool = True) -> Disk:
    """What lies on one broker's disk; copies that are being filled count with what they have."""
    answer = questions.kafka_answer(broker, requests.describe_log_dirs(replicas), seconds)
    folder: Structure = {
        "error": INT16,
        "path": TEXT,
        "topics": by_topic(STORED),
        "size": INT64,
        "free": INT64,
    }
    found = parsed(answer, {"throttle": INT32, "error": INT16, "folders": Array(folder)})
    complain(found["error"], "")
    size, free, copies = 0, 0, dict[Place, int]()
    for one in found["folders"]:
        complain(one["error"], one["path"])
        copies |= {place: of["size"] for place, of in _by_place(one["topics"]).items()}
        size, free = size + one["size"], free + one["free"]
    return Disk(size, free, copies)


def sizes(broker: str) -> dict[Place, int]:
    """The bytes of each copy on one broker, which may be too old to report its disk."""
    answer = questions.kafka_answer(broker, requests.describe_log_dirs(version=2), SECONDS)
    folder: Structure = {"error": INT16, "path": TEXT, "topics": by_topic(STORED)}
    found = parsed(answer, {"throttle": INT32, "folders": Array(folder)})["folders"]
    return {place: of["size"] for one in found for place, of in _by_place(one["topics"]).items()}


def free_share(broker: str, seconds: float) -> float:
    """The share of one broker's disk that is free."""
    found = disk(broker, seconds, replicas=False)
    if found.size <= 0:
        raise ConnectionError(f"{broker} does not know the size of its disk")
    return found.free / found.size


def _controller(
    brokers: Sequence[str], request: requests.Request, partition: Structure
) -> dict[Place, Values]:
    """Return the controller's answer for each partition. Raises OSError."""
    layout: Structure = {"throttle": INT32, "error": INT16, "message": TEXT}
    why = "no broker was named"
    for broker in brokers:
        try:
            found = questions.kafka_metadata(broker, SECONDS)
        except OSError as error:
            why = f"{broker} is unreachable ({error})"
            continue
        if found.controller in found.brokers:
            at = found.brokers[found.controller]
            answer = questions.kafka_answer(at, request, 2 * SECONDS)
            said = parsed(answer, {**layout, "topics": by_topic(partition)})
            complain(said["error"], said["message"])
            return _by_place(said["topics"])
        why = "there is no active controller"
    raise ConnectionError(why)


def _by_place(topics: list[Values]) -> dict[Place, Values]:
    return {(topic["name"], of["number"]): of for topic in topics for of in topic["partitions"]}
