"""Hold a partition's records back until the producer's first record there is acknowledged.

A broker accepts any sequence number from a producer that it has no state for. So if it refuses the
first batch, it stores the next one, which librdkafka may have ready. Once it has stored a record,
it refuses whatever follows a gap.
"""

from __future__ import annotations

import time
from collections import deque
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Container

    from standfast.feed.outgoing import Outgoing

ANY = -1  # in place of a partition that is chosen at random, or not known yet
# A broker forgets a producer that is idle in a partition (producer.id.expiration.ms: one day).
TRUST_SECONDS = 3600.0


class Holdback:
    """The records that wait, by partition, each under its ticket. Not thread-safe."""

    def __init__(self, partitioner: str) -> None:
        """`partitioner` is librdkafka's setting."""
        import confluent_kafka

        name, _, self._random = partitioner.partition("_")
        self._hash: Callable[[bytes, int], int] | None = getattr(confluent_kafka, name, None)
        self.partitions = 0  # of the topic; until it is known, every record waits
        self.count = self.size = 0  # of the waiting records, and their bytes
        self.all_pass = False  # a shortcut of `passes`: nothing waits, and every partition is open
        self.first: dict[int, int] = {}  # by partition: the ticket of the one record in flight
        self._waiting: dict[int, deque[tuple[int, Outgoing]]] = {}
        self._open: set[int] = set()
        self._since = time.monotonic()

    def passes(self, record: Outgoing) -> bool:
        """Whether the record need not wait."""
        partition = self._partition(record)
        return partition in self._open and partition not in self._waiting

    def add(self, ticket: int, record: Outgoing) -> None:
        """Let a record wait behind the others of its partition."""
        self._waiting.setdefault(self._partition(record), deque()).append((ticket, record))
        self.count, self.size, self.all_pass = self.count + 1, self.size + record.size, False

    def put_back(self, records: dict[int, Outgoing]) -> None:
        """Add records that were not stored, and sort all that wait by partition and ticket."""
        self.first = {p: ticket for p, ticket in self.first.items() if ticket not in records}
        waiting = records | {t: record for queue in self._waiting.values() for t, record in queue}
        self._waiting, self.count, self.size = {}, 0, 0
        for ticket in sorted(waiting):
            self.add(ticket, waiting[ticket])

    def forget(self) -> None:
        """Start each partition with a single record again, as a new producer must."""
        self.first, self._open, self._since = {}, set(), time.monotonic()
        self.all_pass = False

    @property
    def due(self) -> bool:
        """Whether `release` may have work."""
        return bool(self.count or self.first) or time.monotonic() - self._since > TRUST_SECONDS

    def release(self, flying: Container[int], hand_over: Callable[[int, Outgoing], bool]) -> None:
        """Offer each record that may go to `hand_over`, which returns False if it must wait on.

        A first record that is not `flying` counts as acknowledged: `put_back` failed ones before.
        """
        if time.monotonic() - self._since > TRUST_SECONDS:
            self._open, self._since = set(), time.monotonic()
        self._open |= {p for p, ticket in self.first.items() if ticket not in flying}
        self.first = {p: ticket for p, ticket in self.first.items() if ticket in flying}
        for partition, queue in list(self._waiting.items() if self.partitions else ()):
            while queue and partition not in self.first and hand_over(*queue[0]):
                ticket, record = queue.popleft()
                self.count, self.size = self.count - 1, self.size - record.size
                if partition not in self._open and ticket in flying:  # else it was refused
                    self.first[partition] = ticket
            if not queue:
                del self._waiting[partition]
        self.all_pass = not self.count and 0 < self.partitions <= len(self._open - {ANY})

    def _partition(self, record: Outgoing) -> int:
        if record.options and "partition" in record.options:
            return int(record.options["partition"])
        if self.partitions == 1:
            return 0
        if not self.partitions or not self._hash or (record.key is None and self._random):
            return ANY
        key = record.key or b""
        return self._hash(key.encode() if isinstance(key, str) else key, self.partitions)
