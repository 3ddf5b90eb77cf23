"""Move records from a spool to a sender, and call back those who asked."""

from __future__ import annotations

import time
from collections import deque
from typing import TYPE_CHECKING

from standfast import clients
from standfast.feed.outgoing import Outgoing
from standfast.spool.frames import unpack_headers

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from standfast.feed.outgoing import Acknowledged
    from standfast.feed.sender import Sender
    from standfast.spool.spool import Spool

    Callback = Callable[[int], object]

BUSY_SECONDS, IDLE_SECONDS = 0.005, 0.05  # one turn's wait, with and without records under way
BURST = 10_000  # records of a backlog are read, then sent: larger batches spare the brokers


class Callbacks:
    """Callbacks by sequence number. Any thread may add some; the feed's thread calls them."""

    def __init__(self) -> None:
        self.unspooled: deque[tuple[int, Callback | None, Callback | None]] = deque()
        self.unacknowledged: dict[int, Callback] = {}

    def spooled(self, spool: Spool) -> None:
        """Call those whose records have been synced."""
        while self.unspooled and self.unspooled[0][0] <= spool.last_spooled:
            number, on_spooled, on_acknowledged = self.unspooled.popleft()
            _call(on_spooled, number)
            if on_acknowledged and spool.acknowledged(number):
                _call(on_acknowledged, number)
            elif on_acknowledged:
                self.unacknowledged[number] = on_acknowledged

    def acknowledged(self, numbers: Iterable[int]) -> None:
        """Call those of these records."""
        if self.unacknowledged:
            for number in numbers:
                _call(self.unacknowledged.pop(number, None), number)


def _call(callback: Callback | None, number: int) -> None:
    try:
        if callback:
            callback(number)
    except (Exception, SystemExit):  # noqa: BLE001 - it must not stop the feed
        clients.log("feed").exception("the callback for record %d failed", number)


class Pump:
    """For the feed's thread alone."""

    def __init__(self, spool: Spool, sender: Sender) -> None:
        self._spool, self._sender = spool, sender
        self._offered: list[Outgoing] = []  # read, and not taken by the sender yet

    def turn(self) -> Acknowledged | None:
        """Send the next records, and return what was acknowledged. Waits if there is no work."""
        spool, sender = self._spool, self._sender
        if sender.due:
            sender.resend()
        spool.synced.clear()
        records = self._offered
        while len(records) < BURST and (more := self._read()):
            records += more
        taken = sender.send_many(records) if records else 0
        self._offered = records[taken:]
        if taken and spool.unread:
            return sender.serve(0)
        if sender.flying:
            return sender.serve(BUSY_SECONDS)
        if spool.busy:  # to wake at each sync would take the GIL from the caller that waits for it
            time.sleep(BUSY_SECONDS)
        else:
            spool.synced.wait(IDLE_SECONDS)
        return sender.serve(0)

    def _read(self) -> list[Outgoing]:
        records, frames = [], self._spool.take()
        # They are of one segment, and so of one opening.
        feed = self._spool.id_of(frames[0][1]).encode() if frames else b""
        stamped, stamp = None, b""
        for _, number, _, when, key, value, packed, _ in frames:
            if when != stamped:
                stamped, stamp = when, b"%d" % when
            headers = unpack_headers(packed) if packed else ()
            records.append(Outgoing(number, key, value, headers, None, feed, stamp))
        return records
