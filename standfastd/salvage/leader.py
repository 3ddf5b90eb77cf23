"""What a partition's leader holds, as raw batches. Every request is bounded, and raises OSError."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from standfast import deadlines
from standfast.common.formats import place_of
from standfast.common.kraft.leader import Connections
from standfast.common.protocol import requests
from standfast.common.protocol.flexible import (
    BYTES,
    INT16,
    INT32,
    INT64,
    TEXT,
    Array,
    Structure,
    Values,
)
from standfast.common.protocol.responses import by_topic
from standfastd.on_disk.batches import batches

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

OUT_OF_RANGE = 1  # Kafka's error code
MOVED = (3, 5, 6, 74, 75, 78)  # errors: it is not the leader, or has only just become it


_PARTITION: Structure = {"partition": INT32, "error": INT16}
EPOCH_ENDS: Structure = {
    "throttle": INT32,
    "topics": by_topic({"error": INT16, "partition": INT32, "epoch": INT32, "end": INT64}),
}
OFFSETS: Structure = {
    "throttle": INT32,
    "topics": by_topic({**_PARTITION, "timestamp": INT64, "offset": INT64, "epoch": INT32}),
}
FETCHED: Structure = {
    "throttle": INT32, "error": INT16, "session": INT32,
    "topics": by_topic({
        **_PARTITION, "high_watermark": INT64, "stable": INT64, "start": INT64,
        "aborted": Array({"producer": INT64, "first": INT64}), "preferred": INT32, "records": BYTES,
    }),
}  # fmt: skip
PRODUCED: Structure = {
    "topics": by_topic({
        **_PARTITION, "base": INT64, "timestamp": INT64, "start": INT64,
        "errors": Array({"index": INT32, "message": TEXT}), "message": TEXT,
    }),
    "throttle": INT32,
}  # fmt: skip


class Moved(OSError):
    """The broker does not lead that partition, or not yet."""


class Leader:
    """The broker at "host:port". `seconds` bounds each request. A partition is named "trades-0"."""

    def __init__(self, address: str, seconds: float) -> None:
        self._address, self._seconds, self._connections = address, seconds, Connections()

    def close(self) -> None:
        self._connections.close()

    def epoch_ends(self, epochs: Mapping[str, int]) -> dict[str, tuple[int, int]]:
        """Ask as a follower does: return the leader's last epoch up to the given one, and the
        offset at which that ends; (-1, -1) if it has not come so far. Partitions that this broker
        does not lead are left out.
        """
        asked = requests.offset_for_leader_epoch({place_of(n): e for n, e in epochs.items()})
        return {
            f"{topic['name']}-{one['partition']}": (one["epoch"], one["end"])
            for topic in self._ask(asked, EPOCH_ENDS)["topics"]
            for one in topic["partitions"]
            if not one["error"]
        }

    def start(self, partition: str) -> int:
        """The first offset that retention has left."""
        asked = requests.list_offsets({place_of(partition): -1}, first=True, stable=False)
        return int(self._one(partition, asked, OFFSETS)["offset"])

    def require_current(self, partition: str) -> None:
        """Raise Moved while a new leader's high watermark lags behind what was committed. Kafka
        says so only to who asks for the last offset: a fetch just ends early.
        """
        asked = requests.list_offsets({place_of(partition): -1}, first=False, stable=False)
        self._one(partition, asked, OFFSETS)

    def batches(self, partition: str, offset: int, most: int = 1 << 20) -> Iterator[bytes]:
        """Yield the committed batches from the one that holds `offset` on, fetching `most` bytes at
        a time. Ends at the high watermark of the first response. Kafka sends what its disk holds
        unchecked: a damaged batch raises OSError.
        """
        until = None
        while until is None or offset < until:
            asked = requests.fetch_partitions({place_of(partition): (-1, offset)}, most)
            found = self._one(partition, asked, FETCHED, OUT_OF_RANGE)
            until = found["high_watermark"] if until is None else until
            if not (content := found["records"]):
                return
            begin = offset
            for batch in batches(content, check=True):
                # No checksum covers a batch's offset and its length.
                if not offset < batch.end <= found["high_watermark"]:
                    raise OSError(f"the batch at offset {offset} is corrupt")
                yield content[batch.at : batch.after]
                offset = batch.end
            if offset == begin:  # a response has its first batch whole
                raise OSError(f"the batch at offset {offset} is corrupt")

    def append(self, partition: str, batch: bytes) -> None:
        """Return when every in-sync replica has the batch."""
        self._one(partition, requests.produce(*place_of(partition), batch, self._seconds), PRODUCED)

    def _one(
        self, partition: str, request: requests.Request, layout: Structure, harmless: int = 0
    ) -> Values:
        topics = self._ask(request, layout)["topics"]
        found: Values = topics[0]["partitions"][0] if topics else {"error": -1}
        if found["error"] not in (0, harmless):
            why = f"{found.get('message') or 'Kafka declines'} (error {found['error']})"
            kind = Moved if found["error"] in MOVED else OSError
            raise kind(f"{partition} at {self._address}: {why}")
        return found

    def _ask(self, request: requests.Request, layout: Structure) -> Values:
        deadline = time.monotonic() + deadlines.stretched(self._seconds)
        return self._connections.ask(self._address, deadline, (request, layout))[0]
