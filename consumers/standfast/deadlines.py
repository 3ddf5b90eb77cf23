"""How long to wait for a machine or a server: the one policy, for every command.

Dead: a machine's kernel accepts or refuses a connection at once, however busy the machine is. One
that does neither within `connecting()` is off or cut off.
Slow: whatever accepted the connection gets `answering()` for each answer.
Hung: among requests that run at once, one that takes far longer than all the others (`Deadline`).

Every allowance grows with the round trip that was observed. Only the control node observes it: on
a host, `stretched` changes nothing.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable, Collection
    from concurrent.futures import Future

CONNECT = 3.0  # seconds for a kernel's answer: two lost SYNs
ANSWER = 15.0  # seconds for an answer of a program that may be busy
LONGEST = 120.0  # seconds for a whole snapshot, unless the operator says otherwise
MARGIN = 0.5  # seconds in which a request reports its own timeout
TRIPS = 10  # round trips of one exchange: connect, handshake, log in, request
CHAIN = 40  # round trips of the longest chain of exchanges in a snapshot
SLOWER = 3  # a request that takes this many times as long as all others hangs
A_PARTITION = 0.001  # seconds that each partition adds to a snapshot
TICK = 0.05  # seconds between two checks of a deadline that may move
MIN_RTT = slice(148, 152)  # tcpi_min_rtt in Linux's struct tcp_info, in microseconds

_round_trips: dict[str, float] = {}  # seconds, by peer


def observe(peer: str, sock: socket.socket, began: float) -> None:
    """Note the round trip of a new connection. Linux measures it, so a busy process does not.
    Elsewhere it is the time since the connect `began`, a time.monotonic().
    """
    import socket
    import sys

    if not hasattr(socket, "TCP_INFO"):
        note(peer, time.monotonic() - began)
        return
    info = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, MIN_RTT.stop)
    if 0 < (microseconds := int.from_bytes(info[MIN_RTT], sys.byteorder)) < 2**32 - 1:
        note(peer, microseconds / 1e6)


def note(peer: str, seconds: float) -> None:
    """Note a round trip. The shortest to each peer counts: the others include waiting."""
    _round_trips[peer] = min(seconds, _round_trips.get(peer, seconds))


def round_trip() -> float:
    """Seconds to the farthest peer and back; 0 if none was observed."""
    return max(_round_trips.copy().values(), default=0.0)


def stretched(seconds: float, trips: int = TRIPS) -> float:
    """Return a timeout that suits a fast link, lengthened by `trips` of this link's round trips."""
    return seconds + trips * round_trip()


def connecting() -> float:
    """Seconds after which a machine whose kernel is silent counts as dead."""
    return stretched(CONNECT, 4)


def answering() -> float:
    """Seconds for one exchange with a program on a machine that is alive."""
    return stretched(ANSWER)


class Deadline:
    """The end of the wait for requests that run at once. It moves while answers arrive, but never
    beyond `limit` seconds. `partitions` is the size of the cluster.

    The owner may set `healthy`, which says whether every server has answered.
    """

    def __init__(self, limit: float = LONGEST, partitions: int = 0) -> None:
        self.began, self.limit = time.monotonic(), limit
        self.healthy: Callable[[], bool] = lambda: False
        self._work = A_PARTITION * partitions
        self._latest: float | None = None  # seconds from the start to the latest answer
        self._answered: set[str] = set()
        self._expected: list[tuple[Future[Any], Callable[[], bool]]] = []

    def heard(self, machine: str) -> None:
        """Note an answer from a machine or from one of its servers."""
        self._answered.add(machine)
        self._latest = self.elapsed()

    def heard_from(self, machine: str) -> bool:
        return machine in self._answered

    def expect(self, answer: Future[Any], alive: Callable[[], bool] = lambda: True) -> None:
        """Stay open for an `answer`, if its source is known to be `alive`. That request must have a
        timeout of its own.
        """
        self._expected.append((answer, alive))

    def elapsed(self) -> float:
        return time.monotonic() - self.began

    def remaining(self) -> float:
        """Seconds until the limit."""
        return max(TICK, self.limit - self.elapsed())

    def left(self) -> float:
        """The timeout for a request about the whole cluster that begins now. It is short only if a
        server is missing, for which the request might wait in vain.
        """
        left = self._end() - self.elapsed()
        if self.healthy():
            left = max(left, answering() + self._work)
        return min(max(TICK, left), self.remaining())

    def wait(self, answers: Collection[Future[Any]], any_one: bool = False) -> bool:
        """Wait for all `answers`, or for `any_one`. Returns False if the deadline passed first."""
        from concurrent.futures import ALL_COMPLETED, FIRST_COMPLETED, wait

        while True:
            done, pending = wait(answers, TICK, FIRST_COMPLETED if any_one else ALL_COMPLETED)
            if not pending or (any_one and done):
                return True
            if self.elapsed() >= self.limit + MARGIN or not self._open():
                return False

    def conclusive(self) -> bool:
        """Whether silence up to now means a fault: others answered, and far sooner."""
        return self._latest is not None and not self._open() and self._end() <= self.limit

    def _open(self) -> bool:
        busy = any(not answer.done() and alive() for answer, alive in self._expected)
        return busy or self.elapsed() < self._end()

    def _end(self) -> float:
        if self._latest is None:  # nothing to compare with: the control node may be the slow one
            return stretched(ANSWER, CHAIN)
        return max(stretched(CONNECT + MARGIN, CHAIN) + self._work, SLOWER * self._latest)
