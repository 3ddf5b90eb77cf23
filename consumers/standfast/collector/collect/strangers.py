"""Who else is in a collector's group: a stranger takes partitions, and nobody stores their records.

Asked over Kafka's own protocol. librdkafka would end the process where a coordinator dies under
this question (its issue 4605).
"""

from __future__ import annotations

import threading
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from standfast.common.protocol import requests
from standfast.common.protocol.answer import Answer
from standfast.common.servers import questions
from standfast.supervision import HOUR, Sparing, alarm, over

if TYPE_CHECKING:
    from collections.abc import Sequence

LOOK_SECONDS = 60.0
ANSWER_SECONDS = 2.0


def watch(bootstrap: Sequence[str], group: str, name: str) -> None:
    """Check the group once a minute, in a thread. Our members are called "NAME-HOST"."""
    told = Strangers(group, name)

    def look() -> None:
        while True:
            time.sleep(LOOK_SECONDS)
            with suppress(OSError):  # no broker answers: other services report that
                told.look(members(bootstrap, group))

    threading.Thread(target=look, daemon=True).start()


class Strangers:
    """Raises an alarm while the group has members that are not of the collector `name`."""

    def __init__(self, group: str, name: str) -> None:
        self._group, self._name, self._hourly = group, name, Sparing(HOUR)

    def look(self, found: list[tuple[str, str]]) -> None:
        """Raise or end the alarm, given the group's members as `members` returns them."""
        cause = f"stranger-{self._name}"
        strangers = [who for instance, who in found if not instance.startswith(f"{self._name}-")]
        if strangers:
            what = f"{', '.join(strangers)} is in the group {self._group}"
            if self._hourly.now(cause, what):
                alarm(cause, f"{what}: the records that it reads are not stored")
        elif self._hourly.over(cause):
            over(cause, f"the group {self._group} has no foreign member any more")


def members(bootstrap: Sequence[str], group: str) -> list[tuple[str, str]]:
    """Return (instance id or "", "CLIENT at ADDRESS") for each member of a group.

    Raises OSError where no broker answers, or none that makes sense.
    """
    seconds = ANSWER_SECONDS * len(bootstrap)
    found = questions.any_answer(bootstrap, requests.find_coordinator(group), seconds)
    error, _node, coordinator = found.number("h"), found.number("i"), found.text()
    if error:
        raise ConnectionError(f"no coordinator: error {error}")
    at = f"{coordinator}:{found.number('i')}"
    found = Answer(questions.kafka_answer(at, requests.describe_groups(group), ANSWER_SECONDS))
    found.number("i"), found.number("i")  # throttled for, and how many groups
    if error := found.number("h"):
        raise ConnectionError(f"the group cannot be described: error {error}")
    for _ in ("group", "state", "kind of protocol", "protocol"):
        found.text()
    return [_member(found) for _ in range(found.number("i"))]


def _member(found: Answer) -> tuple[str, str]:
    _, instance, client, host = (found.text() for _ in range(4))
    for _ in ("what it takes", "what it was given"):
        found.skip(found.number("i"))
    return instance, f"{client} at {host.lstrip('/')}"
