"""A server whose clock was set back, and which is killed once that keeps it from its work.

Kafka times by the wall clock. Until that shows the latest time again that the process has seen, a
controller waits for a dead leader and refuses to vote for another, and a broker does not reconnect
to a controller that it lost meanwhile. In both modes, a broker may stop fetching a partition.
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
from standfastd.probe.stuck_server import StuckServer
from standfastd.probe.unfetched import Unfetched

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from standfastd.kraft.image import Image
    from standfastd.probe.decide import Process
    from standfastd.probe.turns import Watched
    from standfastd.servers.local import Server

BEHIND = 10.0  # seconds: the clock catches up with less before a restart would be over
PATIENCE = 3.0  # seconds: longer than an election
ANSWER = 2.0  # seconds for the active controller's answer


@dataclass(frozen=True)
class Latest:
    """The process that began at `start` (see Process) has seen this `clock`, in Unix seconds."""

    start: int = 0
    clock: float = 0.0


def leaderless(quorum: Callable[[float], object]) -> str:
    """A controller's symptom. `quorum` raises OSError unless it finds the active controller."""
    with suppress(OSError):
        quorum(ANSWER)
        return ""
    return "cannot elect a leader"


def fenced(broker: Server, image: Callable[[float], Image]) -> str:
    """A broker's symptom. Without an active controller it could not start again."""
    with suppress(OSError):
        if any(n == broker.broker_id and of.fenced for n, of in image(ANSWER).brokers.items()):
            return "stays fenced"
    return ""


class ClockBack(StuckServer):
    """`symptom` says what is wrong just now, or "". A step of the clock is noted in `folder`, for
    the next probe.
    """

    def __init__(
        self, server: Server, ready: Callable[[], Process | None], symptom: Callable[[], str],
        end: Callable[[Process], str] = process.end, folder: Path = RUN / "probe",
    ) -> None:  # fmt: skip
        super().__init__(f"the clock of {server.unit}", server, ready, end)
        self._symptom, self._path = symptom, folder / f"clock-{server.kind}.toml"
        self._latest = self._noted = Latest()
        with suppress(UserError):
            self._latest = self._noted = textfile.read(self._path, Latest)
        self._since: float | None = None  # when the symptom began

    def _stuck(self, main: Process | None, now: float) -> str:
        since, self._since = self._since, None
        if main is None or (behind := self._behind(main)) < BEHIND:
            self._not_checked()
            return ""
        if not (what := self._symptom()):
            return ""
        self._since = now if since is None else since
        if time.monotonic() - self._since < PATIENCE:
            return ""
        return f"{what} after the clock was set back by over {behind:.0f} s"

    def _not_checked(self) -> None:
        """Called in each turn that does not ask for the symptom."""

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


class BrokerClockBack(ClockBack):
    """Checks both symptoms of a broker. `quorum` raises OSError unless it could start again."""

    def __init__(
        self, broker: Watched, quorum: Callable[[], object], fenced: Callable[[], str] = lambda: ""
    ) -> None:
        super().__init__(broker.server, broker.ready, self._either)
        self.unfetched, self._fenced = Unfetched(broker.server, quorum), fenced

    def _either(self) -> str:
        if what := self._fenced():
            self._not_checked()  # no write waits for a fenced broker
        return what or self.unfetched()

    def _not_checked(self) -> None:
        self.unfetched.forget()


def on_kraft(broker: Watched, image: Callable[[float], Image]) -> BrokerClockBack:
    """Return the check of a broker on KRaft."""
    return BrokerClockBack(broker, lambda: image(ANSWER), lambda: fenced(broker.server, image))


def in_migration(
    broker: Watched, image: Callable[[float], Image], zookeeper: Callable[[], object]
) -> BrokerClockBack:
    """As `on_kraft`, for a broker that may also need ZooKeeper to start again."""

    def of_both(seconds: float) -> Image:
        zookeeper()
        return image(seconds)

    return on_kraft(broker, of_both)
