"""Who is in a consumer group, and which partitions each member was assigned.

Asked over Kafka's own protocol. librdkafka would end the process where a coordinator dies under
this question (its issue 4605).
"""

from __future__ import annotations

import struct
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from standfast.common.protocol import requests
from standfast.common.protocol.answer import CORRELATION, Answer, parsed
from standfast.common.servers import group_offsets, questions

ANSWER_SECONDS = 2.0
UNKNOWN_MEMBER_ID = 25


class Member(NamedTuple):
    """`instance` is a static member's id, or "". `partitions` is empty during a rebalance."""

    instance: str
    client: str
    address: str
    partitions: tuple[tuple[str, int], ...] = ()

    def host(self, group: str, brokers: Mapping[str, str]) -> str:
        """Return its host's name, or else its address. `brokers` has "address:port" by host."""
        named = [name for name in brokers if self.instance == f"{group}-{name}"]
        named += [name for name, at in brokers.items() if at.startswith(f"{self.address}:")]
        return named[0] if named else self.address


def members(bootstrap: Sequence[str], group: str) -> list[Member]:
    """Return a group's members. Raises OSError if no broker gives a valid answer."""
    at = group_offsets.coordinator(group, bootstrap, ANSWER_SECONDS * len(bootstrap))
    found = Answer(questions.kafka_answer(at, requests.describe_groups(group), ANSWER_SECONDS))
    found.number("i"), found.number("i")  # throttled for, and how many groups
    if error := found.number("h"):
        raise ConnectionError(f"the group cannot be described: error {error}")
    for _ in ("group", "state", "kind of protocol", "protocol"):
        found.text()
    return [_member(found) for _ in range(found.number("i"))]


def remove(bootstrap: Sequence[str], group: str, instance: str) -> bool:
    """Remove a static member from its group, and return whether it was in it. Raises OSError."""
    at = group_offsets.coordinator(group, bootstrap, ANSWER_SECONDS * len(bootstrap))
    found = Answer(
        questions.kafka_answer(at, requests.leave_group(group, instance), ANSWER_SECONDS)
    )
    found.number("i")  # throttled for
    if not (error := found.number("h")):
        found.number("i"), found.text(), found.text()  # one member, and its two ids
        error = found.number("h")
    if error not in (0, UNKNOWN_MEMBER_ID):
        raise ConnectionError(f"{instance} cannot be removed from its group: error {error}")
    return not error


def groups(brokers: Sequence[str]) -> list[str]:
    """Return every group's name. Raises OSError unless all `brokers` give a valid answer."""
    names: set[str] = set()
    for at in brokers:
        answer = questions.kafka_answer(at, requests.list_groups(), ANSWER_SECONDS)
        if error := (listed := parsed(answer, group_offsets.LISTED))["error"]:
            raise ConnectionError(f"{at} cannot list its groups: error {error}")
        names |= {group["name"] for group in listed["groups"]}
    return sorted(names)


def assigned(
    name: str, group: Mapping[str, Any], bootstrap: Sequence[str], hosts: Mapping[str, str]
) -> Mapping[str, Any]:
    """Add hosts and "members" to a `group` of ask_kafka.groups, if its coordinator answers."""
    try:
        found = members(bootstrap, name)
    except OSError:
        return group
    owners = {place: one.host(name, hosts) for one in found for place in one.partitions}
    behind = [
        at | {"host": owners.get((at["topic"], at["partition"]), "")} for at in group["behind"]
    ]
    return {**group, "behind": behind, "members": len(found)}


def _member(found: Answer) -> Member:
    _, instance, client, address = (found.text() for _ in range(4))
    _subscription, assignment = (found.take(max(0, found.number("i"))) for _ in range(2))
    return Member(instance, client, address.lstrip("/"), _partitions(assignment))


def _partitions(assignment: bytes) -> tuple[tuple[str, int], ...]:
    """Parse a ConsumerProtocolAssignment. Kafka passes on whatever bytes a client sent."""
    found = Answer(struct.pack(">i", CORRELATION) + assignment)
    try:
        found.number("h")  # all versions begin alike
        topics = [(found.text(), found.numbers()) for _ in range(found.number("i"))]
    except ConnectionError:
        return ()
    return tuple((topic, number) for topic, numbers in topics for number in numbers)
