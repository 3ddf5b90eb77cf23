"""A record on its way to a topic."""

from __future__ import annotations

import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from confluent_kafka import Message

TICKS_PER_MS = 10  # latencies are whole ticks, so that a batch has few distinct ones
FRAME_BYTES = 68  # of a batch that holds one empty record


@dataclass(slots=True)
class Outgoing:
    """A record. `tag` is the caller's own; `options` are further arguments of `produce`."""

    tag: Any
    key: bytes | None
    value: bytes | None
    headers: Sequence[tuple[str, str | bytes | None]]
    options: Mapping[str, Any] | None = None
    held_at: float = 0.0  # time.monotonic() when it first had to wait outside the library
    ticket: int = 0  # its place in the Sender's order, once the library has it

    @property
    def size(self) -> int:
        """The bytes of key and value: less than the record takes in an uncompressed batch."""
        return len(self.key or b"") + len(self.value or b"")

    @property
    def batch_size(self) -> int:
        """The least that a batch of this record alone takes, uncompressed."""
        headers = sum(len(name) + len(value or b"") + 2 for name, value in self.headers)
        return FRAME_BYTES + self.size + headers


class Acknowledged:
    """Records that the brokers acknowledged together, as columns of equal length."""

    def __init__(self, records: list[Outgoing], messages: list[Message]) -> None:
        """`messages` are the library's delivery reports for `records`."""
        self.records = records
        self.at = time.time_ns() // 1_000_000  # Unix ms
        self.tags = [record.tag for record in records]
        self.partitions = [message.partition() or 0 for message in messages]
        # For a retry that it had already, the broker gives no offset.
        self.offsets: list[int] = [
            -1 if (offset := message.offset()) is None or offset < 0 else offset
            for message in messages
        ]
        now, ticks = time.monotonic(), 1000.0 * TICKS_PER_MS
        self.latencies: list[int] = [  # in ticks
            round((now - record.held_at if record.held_at else message.latency() or 0.0) * ticks)
            for record, message in zip(records, messages, strict=True)
        ]


class Unsendable(Exception):
    """Why a record can never be sent. `large`: a smaller one could."""

    def __init__(self, why: str, large: bool = True) -> None:
        super().__init__(why)
        self.large = large
