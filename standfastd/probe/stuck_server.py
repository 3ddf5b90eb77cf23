"""A server that answers, but no longer does its part, and is killed."""

from __future__ import annotations

from abc import abstractmethod
from typing import TYPE_CHECKING

from standfast.supervision import alarm, over
from standfastd.probe.turns import Turns

if TYPE_CHECKING:
    from collections.abc import Callable

    from standfastd.probe.decide import Process
    from standfastd.servers.local import Server

EVERY = 2.0  # seconds between two checks


class StuckServer(Turns):
    """`ready` returns the server's process while it serves. Each process is killed once."""

    def __init__(
        self, name: str, server: Server, ready: Callable[[], Process | None],
        end: Callable[[Process], str],
    ) -> None:  # fmt: skip
        super().__init__(name, EVERY)
        self._unit, self._cause = server.unit, f"hang-{server.kind}"
        self._ready, self._end = ready, end
        self._killed: Process | None = None

    def turn(self, now: float) -> None:
        """One check."""
        main = self._ready()
        if main and self._killed not in (None, main):
            over(self._cause, f"{self._unit} is responding again")
            self._killed = None
        if (why := self._stuck(None if self._killed else main, now)) and main:
            alarm(self._cause, f"{self._unit} {why}: {self._end(main)}")
            self._killed = main

    @abstractmethod
    def _stuck(self, main: Process | None, now: float) -> str:
        """Return why the process must be killed, or "". `main` is None if none could be."""
