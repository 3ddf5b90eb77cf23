"""A record on its way to a topic."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

from standfast.records import EVENT_TIME_HEADER, FEED_HEADER, SEQUENCE_HEADER

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from confluent_kafka import KafkaError, Message

    Pairs = Sequence[tuple[str, str | bytes | None]]

TICKS_PER_MS = 10  # latencies are whole ticks, so that a batch has few distinct ones
TICK_NS = 1_000_000 // TICKS_PER_MS
FRAME_BYTES = 68  # of a batch that holds one empty record


class Outgoing:
    """A record. `tag` is the caller's own; `options` are further arguments of `produce`.

    It is its own delivery callback, and the feed's headers are made only when they are read: with
    100,000 records under way, a second object for each costs more than any other bookkeeping.
    """

    __slots__ = (
        "feed", "headers", "key", "options", "report", "since", "size", "stamp", "tag", "ticket",
        "value",
    )  # fmt: skip
    ticket: int  # its place in the Sender's order, once the library has it
    report: Callable[[Outgoing, KafkaError | None, Message], None]  # the Sender's, from then on

    def __init__(
        self,
        tag: Any,
        key: bytes | None,
        value: bytes | None,
        headers: Pairs,
        options: Mapping[str, Any] | None = None,
        feed: bytes = b"",
        stamp: bytes = b"",
    ) -> None:
        """A feed's record has the id of its `feed`, its number as `tag`, and its event time as
        `stamp`. These go behind its `headers`.
        """
        self.tag, self.key, self.value = tag, key, value
        self.headers, self.options = headers, options
        self.feed, self.stamp = feed, stamp
        self.size = len(key or b"") + len(value or b"")  # less than it takes in a plain batch
        self.since = 0  # when the Sender took it, in ticks of the monotonic clock

    def __call__(self, error: KafkaError | None, message: Message) -> None:
        """Take the library's delivery report."""
        self.report(self, error, message)

    def all_headers(self) -> Pairs | dict[str, bytes]:
        """Return the headers for `produce`, which reads a dict faster than pairs."""
        if not self.feed:
            return self.headers
        number = b"%d" % self.tag
        own = {FEED_HEADER: self.feed, SEQUENCE_HEADER: number, EVENT_TIME_HEADER: self.stamp}
        return [*self.headers, *own.items()] if self.headers else own

    @property
    def pairs(self) -> Pairs:
        """All headers as (name, value)."""
        headers = self.all_headers()
        return list(headers.items()) if isinstance(headers, dict) else headers

    @property
    def batch_size(self) -> int:
        """The least that a batch of this record alone takes, uncompressed."""
        headers = sum(len(name) + len(value or b"") + 2 for name, value in self.pairs)
        return FRAME_BYTES + self.size + headers


class Acknowledged:
    """Records that the brokers acknowledged together, as columns of equal length."""

    def __init__(self, reports: list[Any]) -> None:
        """`reports` is flat: each record, then its partition and its offset."""
        self.records: list[Outgoing] = reports[0::3]
        self.partitions: list[int] = reports[1::3]
        self.offsets: list[int] = reports[2::3]
        # For a retry that it had already, the broker gives no offset.
        if None in self.offsets or min(self.offsets) < 0:
            self.offsets = [-1 if at is None or at < 0 else at for at in reports[2::3]]
        self.at = time.time_ns() // 1_000_000  # Unix ms
        self.tags = [record.tag for record in self.records]
        now = time.monotonic_ns() // TICK_NS
        self.latencies = [now - record.since for record in self.records]  # in ticks


class Unsendable(Exception):
    """Why a record can never be sent. `large`: a smaller one could."""

    def __init__(self, why: str, large: bool = True) -> None:
        super().__init__(why)
        self.large = large
