"""How much each broker gives an application, over Kafka's own protocol: what it was told of it, and
how it is told more. librdkafka has no such questions.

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
    """`principal` ("User:CN=…") gets so much of each broker at `most`: bytes a second for `what`
    "producer_byte_rate" and "consumer_byte_rate", percent of a thread for "request_percentage".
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
    """Set them."""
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
    """Whose quota it is. Somebody else may have set one for a client's id, or a default for all:
    these get names that match no principal of ours.
    """
    if [kind for kind, _ in entity] == ["user"] and entity[0][1]:
        return USER + entity[0][1]
    return " with ".join(f"{kind} {name}" if name else f"any {kind}" for kind, name in entity)
