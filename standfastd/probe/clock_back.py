"""A controller whose clock was set back, and which is killed once the quorum needs an election.

KRaft times out by the wall clock, and Kafka's Timer keeps the latest time that it has seen. Until
the clock is there again, a follower waits for a dead leader, and refuses to vote for another.
"""

from __future__ import annotations

import time
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from standfast import textfile
from standfast.errors import UserError
from standfastd.on_disk.layout import RUN
from standfastd.probe import process
from standfastd.probe.stuck_controller import StuckController

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from standfastd.probe.decide import Process

BEHIND = 10.0  # seconds: the clock catches up with less before a restart would be over
LEADERLESS = 3.0  # seconds: longer than an election
ANSWER = 2.0  # seconds to find the active controller


@dataclass(frozen=True)
class Latest:
    """The process that began at `start` (see Process) has seen this `clock`, in Unix seconds."""

    start: int = 0
    clock: float = 0.0


class ClockBack(StuckController):
    """`quorum` raises OSError unless it finds the active controller within so many seconds. A step
    of the clock is noted in `path`, for the next probe.
    """

    def __init__(
        self, unit: str, ready: Callable[[], Process | None], quorum: Callable[[float], object],
        end: Callable[[Process], str] = process.end, path: Path = RUN / "probe/clock.toml",
    ) -> None:  # fmt: skip
        super().__init__("the controller's clock", unit, ready, end)
        self._quorum, self._path = quorum, path
        self._latest = self._noted = Latest()
        with suppress(UserError):
            self._latest = self._noted = textfile.read(path, Latest)
        self._leaderless_since: float | None = None

    def _stuck(self, main: Process | None, now: float) -> str:
        since, self._leaderless_since = self._leaderless_since, None
        if main is None or (behind := self._behind(main)) < BEHIND:
            return ""
        with suppress(OSError):
            self._quorum(ANSWER)
            return ""
        self._leaderless_since = now if since is None else since
        if time.monotonic() - self._leaderless_since < LEADERLESS:
            return ""
        return f"cannot elect a leader, because the clock was set back by over {behind:.0f} s"

    def _behind(self, main: Process) -> float:
        """Return by how many seconds the clock is behind the latest that this process has seen."""
        clock, latest = time.time(), self._latest
        if main.start != latest.start or clock >= latest.clock:
            self._latest = Latest(main.start, clock)
        elif latest != self._noted:
            with suppress(OSError):
                textfile.write(self._path, f"start = {latest.start}\nclock = {latest.clock}\n")
                self._noted = latest
        return self._latest.clock - clock
