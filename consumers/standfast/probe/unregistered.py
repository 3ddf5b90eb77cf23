"""A KRaft broker that runs without a registration, and is killed so that it gets one.

UnregisterBroker names no epoch, so a late request can hit a live broker. Such a broker never
registers again, and would wait minutes for a controlled shutdown: it gets SIGKILL. Only the active
controller's word counts. A fenced broker is registered, and comes back by itself.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from standfast.probe import process
from standfast.probe.turns import Turns
from standfast.protocol import requests
from standfast.servers import questions
from standfast.supervision import alarm, over

if TYPE_CHECKING:
    from standfast.kraft.image import Image
    from standfast.probe.decide import Process
    from standfast.servers.local import Server

EVERY = 2.0  # seconds between two checks
ANSWER = 3.0  # seconds for one answer
# Seconds for which the registration must be missing. A broker that has served was registered; one
# that has not registers within seconds of its start, before it recovers any log.
SERVED, STARTING = 4.0, 300.0


def admitted(broker: Server, image: Callable[[float], Image]) -> bool:
    """Whether there is an active controller in reach, and it has not fenced the broker."""
    try:
        return any(
            n == broker.broker_id and not of.fenced for n, of in image(ANSWER).brokers.items()
        )
    except OSError:
        return False


class Unregistered(Turns):
    """Checks that the broker is registered. `running` returns its process while the unit is
    active, and whether that has served; `image` reads the metadata within so many seconds.
    """

    def __init__(
        self,
        server: Server,
        running: Callable[[], tuple[Process | None, bool]],
        image: Callable[[float], Image],
        end: Callable[[Process], str] = process.end,
    ) -> None:
        super().__init__("the registration", EVERY)
        self._server, self._running, self._image, self._end = server, running, image, end
        self._connection = questions.Kept()
        self._missing: tuple[tuple[Process, bool], float] | None = None  # of what, since when
        self._told = False

    def turn(self, now: float) -> None:
        """One check; `now` is monotonic."""
        (main, served), unit = self._running(), self._server.unit
        before, self._missing = self._missing, None
        if main is None:
            return
        if served and self._lists_itself():
            if self._told:
                over("unregistered", f"{unit} is registered again")
            self._told = False
            return
        if not self._absent():
            return
        since = before[1] if before and before[0] == (main, served) else now
        if now - since < (SERVED if served else STARTING):
            self._missing = (main, served), since
            return
        what = f"{unit} runs without a registration, and would never register again"
        alarm("unregistered", f"{what}: {self._end(main)}")
        self._told = True

    def _lists_itself(self) -> bool:
        """The broker's own view, which spares the controllers a request while all is well."""
        try:
            answer = self._connection.kafka_answer(
                self._server.address, requests.metadata(False), ANSWER
            )
            return self._server.broker_id in questions.parse_metadata(answer)[0].brokers
        except OSError:
            return False

    def _absent(self) -> bool:
        try:
            return self._server.broker_id not in self._image(ANSWER).brokers
        except OSError:
            return False  # no quorum, or this machine is cut off: a restart would not help
