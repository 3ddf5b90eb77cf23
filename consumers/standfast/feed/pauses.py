"""How long acknowledgements stood still, and how long single ones took. Memory is flat."""

from __future__ import annotations

import math
import time
from collections import Counter

from standfast.feed.outgoing import TICKS_PER_MS, Acknowledged

STEP = 1.05  # the buckets of latencies grow by 5 %: that is how exact a percentile is
PER_E = 1 / math.log(STEP)  # so many buckets where the latency grows e-fold


class Pauses:
    """Measures one feed as it runs. Times in seconds unless a name says ms."""

    def __init__(self) -> None:
        self._began: float | None = None
        self._last: float | None = None
        self._by_partition: dict[int, float] = {}
        self._buckets: dict[int, int] = {}
        self._count = 0
        self.longest = 0.0
        self.longest_by_partition: dict[int, float] = {}
        self.slowest = 0.0

    def sent(self) -> None:
        """Note that a record was sent. The time to connect counts in `slowest`, not as a pause."""
        if self._began is None:
            self._began = time.monotonic()

    def acknowledged(self, batch: Acknowledged) -> None:
        """Note that these records were acknowledged just now."""
        now = time.monotonic()
        if self._last is not None and now - self._last > self.longest:
            self.longest = now - self._last
        self._last = now
        for partition in set(batch.partitions):
            pause = now - self._by_partition.get(partition, now)
            if pause > self.longest_by_partition.get(partition, 0.0):
                self.longest_by_partition[partition] = pause
            self._by_partition[partition] = now
        latencies = Counter(batch.latencies)
        self.slowest = max(self.slowest, max(latencies) / TICKS_PER_MS / 1000.0)
        for ticks, count in latencies.items():
            bucket = math.ceil(math.log(max(ticks / TICKS_PER_MS, 0.01)) * PER_E)
            self._buckets[bucket] = self._buckets.get(bucket, 0) + count
        self._count += len(batch.latencies)

    def end(self, outstanding: int) -> None:
        """Note the feed's end. With records outstanding, the pause up to now counts."""
        since = self._last or self._began
        if outstanding and since is not None:
            self.longest = max(self.longest, time.monotonic() - since)

    def percentile(self, share: float) -> float:
        """The latency in ms that `share` (0 to 1) of the records stayed under, within 5 %."""
        wanted = share * self._count
        seen = 0
        for bucket in sorted(self._buckets):
            seen += self._buckets[bucket]
            if seen >= wanted:
                return min(STEP**bucket, self.slowest * 1000.0)  # a bucket's upper bound
        return 0.0

    def summary(self) -> dict[str, object]:
        """For --summary: seconds, and milliseconds where the name says so."""
        return {
            "longest_pause_s": round(self.longest, 3),
            "longest_pause_by_partition_s": {
                str(p): round(s, 3) for p, s in sorted(self.longest_by_partition.items())
            },
            "slowest_acknowledgement_s": round(self.slowest, 3),
            "latency_p50_ms": round(self.percentile(0.50), 1),
            "latency_p99_ms": round(self.percentile(0.99), 1),
        }
