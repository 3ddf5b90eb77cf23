"""Reads and sets applications' quotas over Kafka's own protocol. librdkafka has no such requests.

Every question takes some brokers ("host:port"), of which any can answer, and raises OSError.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import TYPE_CHECKING

from standfast.servers.answer import complain
from standfast.servers.questions import any_answer, text

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

DESCRIBE, ALTER = 48, 49  # the protocol's numbers of the requests
USER = "User:"


@dataclass(frozen=True, order=True)
class Quota:
    """A quota of `principal` ("User:CN=…") on each broker. `most` is in bytes a second if `what` is
    "producer_byte_rate" or "consumer_byte_rate", in percent of a thread for "request_percentage".
    """

    principal: str
    what: str
    most: int


def there(brokers: Sequence[str], seconds: float) -> list[Quota]:
    """Every quota that is set."""
    every = struct.pack(">i?", 0, False)  # no condition
    read = any_answer(brokers, DESCRIBE, every, seconds)
    read.skip(4)  # how long it was throttled
    complain(read.number("h"), read.text())
    found = []
    for _ in range(read.number("i")):
        entity = [(read.text(), read.text()) for _ in range(read.number("i"))]
        for _ in range(read.number("i")):
            found.append(Quota(_named(entity), read.text(), read.number("d")))
    return sorted(found)


def give(brokers: Sequence[str], quotas: Iterable[Quota], seconds: float) -> None:
    """Set the quotas, within `seconds`."""
    entries = [
        struct.pack(">i", 1) + text("user") + text(quota.principal.removeprefix(USER))
        + struct.pack(">i", 1) + text(quota.what) + struct.pack(">d?", quota.most, False)
        for quota in quotas
    ]  # fmt: skip
    content = struct.pack(">i", len(entries)) + b"".join(entries) + struct.pack(">?", False)
    read = any_answer(brokers, ALTER, content, seconds)
    read.skip(4)
    for _ in range(read.number("i")):
        complain(read.number("h"), read.text())
        for _ in range(read.number("i")):
            read.text(), read.text()


def _named(entity: list[tuple[str, str]]) -> str:
    """Return the principal of a quota. A quota that somebody set for a client id, or as a default,
    gets a name that matches no principal of ours.
    """
    if [kind for kind, _ in entity] == ["user"] and entity[0][1]:
        return USER + entity[0][1]
    return " with ".join(f"{kind} {name}" if name else f"any {kind}" for kind, name in entity)
