"""A record on its way to a topic."""

from __future__ import annotations

import time
from math import floor
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

TICKS_PER_MS = 10  # latencies are whole ticks, so that a batch has few distinct ones
FRAME_BYTES = 68  # of a batch that holds one empty record


class Outgoing:
    """A record. `tag` is the caller's own; `options` are further arguments of `produce`."""

    __slots__ = ("headers", "held_at", "key", "options", "size", "tag", "ticket", "value")

    def __init__(
        self,
        tag: Any,
        key: bytes | None,
        value: bytes | None,
        headers: Sequence[tuple[str, str | bytes | None]] | dict[str, bytes],
        options: Mapping[str, Any] | None = None,
    ) -> None:
        """`headers` are cheaper as a dict: one object, which the garbage collector skips."""
        self.tag, self.key, self.value = tag, key, value
        self.headers, self.options = headers, options
        self.size = len(key or b"") + len(value or b"")  # less than it takes in a plain batch
        self.held_at = 0.0  # time.monotonic() when it first had to wait outside the library
        self.ticket = 0  # its place in the Sender's order, once the library has it

    @property
    def pairs(self) -> Sequence[tuple[str, str | bytes | None]]:
        """The headers as (name, value)."""
        return list(self.headers.items()) if isinstance(self.headers, dict) else self.headers

    @property
    def batch_size(self) -> int:
        """The least that a batch of this record alone takes, uncompressed."""
        headers = sum(len(name) + len(value or b"") + 2 for name, value in self.pairs)
        return FRAME_BYTES + self.size + headers


class Acknowledged:
    """Records that the brokers acknowledged together, as columns of equal length."""

    def __init__(self, reports: list[Any]) -> None:
        """`reports` is flat: each record, then its partition, offset and latency (s) or None."""
        self.records: list[Outgoing] = reports[0::4]
        self.partitions: list[int] = reports[1::4]
        self.offsets: list[int] = reports[2::4]
        # For a retry that it had already, the broker gives no offset.
        if None in self.offsets or min(self.offsets) < 0:
            self.offsets = [-1 if at is None or at < 0 else at for at in reports[2::4]]
        self.at = time.time_ns() // 1_000_000  # Unix ms
        self.tags = [record.tag for record in self.records]
        now, ticks = time.monotonic(), 1000.0 * TICKS_PER_MS
        self.latencies = [  # in ticks
            floor((now - record.held_at if record.held_at else latency or 0.0) * ticks + 0.5)
            for record, latency in zip(self.records, reports[3::4], strict=True)
        ]


class Unsendable(Exception):
    """Why a record can never be sent. `large`: a smaller one could."""

    def __init__(self, why: str, large: bool = True) -> None:
        super().__init__(why)
        self.large = large
