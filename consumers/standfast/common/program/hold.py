"""Keep a deployed consumer from reading while it is paused, or its version was rolled back.

Its process waits, and stays active for systemd. So nothing that starts or restarts the unit can
end a pause, and a host that has missed the resume goes on by itself.
"""

from __future__ import annotations

import threading
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from standfast import clients
from standfast.common.servers import controls
from standfast.supervision import Stop, notify, one_line, say

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

VERSION = ".version"  # in a consumer's set
ANSWER_SECONDS = 4.0  # for each of two requests; the watchdog allows 10 s
RETRY_SECONDS, POLL_SECONDS, WATCH_SECONDS = 0.5, 5.0, 15.0
UNKNOWN = "Kafka does not say whether it is paused"


class Hold:
    """The hold on the consumer `name`, whose set is `folder`. Outside a set there is none."""

    def __init__(self, name: str, brokers: Sequence[str], folder: Path) -> None:
        self._name, self._brokers, path = name, brokers, folder / VERSION
        self._version = clients.read_properties(path)["version"] if path.exists() else ""

    def reason(self) -> str:
        """Return why it must not read, or "". Raises OSError."""
        note = controls.read(self._name, self._brokers, ANSWER_SECONDS)
        if note.get("paused_by"):
            return f"paused by {note['paused_by']}"
        rejected = self._version in note.get("rejected", ())
        return f"version {self._version} was rolled back" if rejected else ""

    def wait(self) -> None:
        """Return once Kafka says that it may read. This wait has no deadline: a pause has none."""
        said = ""
        while self._version:
            try:
                why, details, seconds = self.reason(), "", POLL_SECONDS
            except OSError as error:
                why, details, seconds = UNKNOWN, f": {error}", RETRY_SECONDS
            if not why:
                break
            if why != said:
                say(f"on hold: {why}{details}", 5)
            said = why
            notify(f"READY=1\nWATCHDOG=1\nSTATUS=on hold: {one_line(why)}")
            time.sleep(seconds)
            notify("WATCHDOG=1")
        if said:
            say("no longer on hold", 5)
            notify("WATCHDOG=1\nSTATUS=")

    def watch(self, stop: Stop) -> None:
        """Ask for a stop once there is a hold: the command may not have reached this host."""

        def look() -> None:
            while not stop:
                time.sleep(WATCH_SECONDS)
                with suppress(OSError):  # no broker answers: other services report that
                    if why := self.reason():
                        say(f"stopping: {why}", 5)
                        stop.asked = True

        if self._version:
            threading.Thread(target=look, daemon=True).start()
