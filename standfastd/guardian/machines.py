"""Which brokers' machines are silent: their kernels neither accept nor refuse a connection.

A kernel answers however busy its machine is, and while a JVM on it pauses. So silence tells a dead
or disconnected machine from a slow broker, which Kafka's session timeout cannot.
"""

from __future__ import annotations

import threading
import time
from contextlib import contextmanager
from itertools import cycle
from typing import TYPE_CHECKING

from standfast.common.servers import questions

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

CONNECT_SECONDS = 0.3
ATTEMPTS = 2  # in a row without an answer make a machine silent: one packet may be lost
LASTING = 8  # that many are no dropout of the network
REST_SECONDS = 1.0  # after an answer


class Machines:
    """Connects again and again to the machines of suspected brokers, in a thread for each."""

    def __init__(self, brokers: Mapping[int, str], voters: Sequence[str]) -> None:
        """A machine's voter is tried too: the backlog of a hung broker's port may be full."""
        at = [voter.rpartition("@")[2] for voter in voters]
        self._addresses = {
            number: [broker, *(of for of in at if _host(of) == _host(broker))]
            for number, broker in brokers.items()
        }
        self._watches: dict[int, _Watch] = {}

    def watch(self, suspects: Collection[int]) -> None:
        """Watch these brokers' machines from now on, and no others. Never waits."""
        for number in self._watches.keys() - suspects:
            self._watches.pop(number).ended.set()
        for number in (self._addresses.keys() & suspects) - self._watches.keys():
            self._watches[number] = _Watch(self._addresses[number])

    @contextmanager
    def watched_if_slow(self, brokers: Collection[int]) -> Iterator[None]:
        """Watch these brokers if the block takes long, as a look does during an election."""
        timer = threading.Timer(CONNECT_SECONDS, self.watch, (brokers,))
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()

    def silent(self, attempts: int = ATTEMPTS) -> frozenset[int]:
        """Return the watched brokers whose machines ignored that many attempts in a row."""
        return frozenset(n for n, watch in self._watches.items() if watch.misses >= attempts)

    def answering(self) -> frozenset[int]:
        """Return the watched brokers whose machines answered the last attempt."""
        return frozenset(n for n, watch in self._watches.items() if watch.answered)


class _Watch:
    def __init__(self, addresses: Sequence[str]) -> None:
        self.misses, self.answered, self.ended = 0, False, threading.Event()
        threading.Thread(target=self._run, args=(addresses,), daemon=True).start()

    def _run(self, addresses: Sequence[str]) -> None:
        try:
            for address in cycle(addresses):
                began = time.monotonic()
                self.answered = bool(questions.machines_that_answer([address], CONNECT_SECONDS))
                self.misses = 0 if self.answered else self.misses + 1
                pause = REST_SECONDS if self.answered else CONNECT_SECONDS  # no route fails at once
                if self.ended.wait(began + pause - time.monotonic()):
                    return
        finally:
            self.misses = 0  # a thread that failed knows nothing


def _host(address: str) -> str:
    return address.rpartition(":")[0]
