"""Who else is in a collector's group: nobody stores the records that a stranger takes."""

from __future__ import annotations

import threading
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from standfast.common.servers.members import Member, members
from standfast.supervision import HOUR, Sparing, alarm, over

if TYPE_CHECKING:
    from collections.abc import Sequence

LOOK_SECONDS = 60.0


def watch(bootstrap: Sequence[str], group: str, name: str) -> None:
    """Check the group once a minute, in a thread. Our members are called "NAME-HOST"."""
    told = Strangers(group, name)

    def look() -> None:
        while True:
            time.sleep(LOOK_SECONDS)
            with suppress(OSError):  # no broker answers: other services report that
                told.look(members(bootstrap, group))

    threading.Thread(target=look, daemon=True).start()


class Strangers:
    """Raises an alarm while the group has members that are not of the collector `name`."""

    def __init__(self, group: str, name: str) -> None:
        self._group, self._name, self._hourly = group, name, Sparing(HOUR)

    def look(self, found: list[Member]) -> None:
        """Raise or end the alarm, given the group's members as `members` returns them."""
        cause = f"stranger-{self._name}"
        foreign = [one for one in found if not one.instance.startswith(f"{self._name}-")]
        strangers = [f"{one.client} at {one.address}" for one in foreign]
        if strangers:
            what = f"{', '.join(strangers)} is in the group {self._group}"
            if self._hourly.now(cause, what):
                alarm(cause, f"{what}: the records that it reads are not stored")
        elif self._hourly.over(cause):
            over(cause, f"the group {self._group} has no foreign member any more")
