"""The time limit of a handler's calls.

systemd's watchdog waits ten seconds, and a call may take longer. So a thread feeds the watchdog
while a call is within its limit, and ends the process when it is not.
"""

from __future__ import annotations

import json
import os
import sys
import threading
import time
import traceback
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from standfast import textfile
from standfast.collector.handler.function import report, stack_line
from standfast.supervision import Watchdog, say

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    import standfast
    from standfast.collector.sinks.session import Session

LOOK_SECONDS = 0.25
OWN_SECONDS = 20.0  # for Standfast's statements before or after the calls, which have own limits
GRACE_SECONDS = 1.0  # for a statement's time-out to reach the handler, and the handler to return


class Hung(Exception):
    """The process before this one was ended in its call for this record."""


class Guard:
    """Watches the calls, once it is started. `note` is a file that tells the next process of a
    hang, so that it serves the other partitions before it tries that record again.
    """

    def __init__(self, seconds: float, note: Path | None = None) -> None:
        self.seconds, self._note = seconds, note
        self._work: tuple[float, list[standfast.Record], Session | None] | None = None
        self._spared = 0.0  # when the call was last seen waiting for a statement
        self._watchdog, self._thread = Watchdog(), threading.get_ident()
        self._suspects: set[str] = set()  # the ids in the call that hung
        self._hung = ""
        if note:
            with suppress(OSError, ValueError, TypeError):  # mostly there is none
                ids, self._hung = json.loads(note.read_text())
                self._suspects = set(ids)
                note.unlink()

    def start(self) -> Guard:
        """Begin to watch, in a thread."""

        def watch() -> None:
            while True:
                time.sleep(LOOK_SECONDS)
                self.look(time.monotonic())

        threading.Thread(target=watch, daemon=True).start()
        return self

    @contextmanager
    def working(self) -> Iterator[None]:
        """Feed the watchdog during a transaction."""
        self.returned()
        try:
            yield
        finally:
            self._work = None

    def narrowed(self, call: list[standfast.Record]) -> list[standfast.Record]:
        """Return the call, or only its first record if one of them may hang."""
        return call[:1] if self._suspects and any(r.id in self._suspects for r in call) else call

    def calling(self, call: list[standfast.Record], db: Session | None) -> None:
        """Note that a call begins. Raises Hung, once, if it is the one that hung."""
        if self._suspects and self._suspects == {call[0].id}:
            self._suspects = set()
            raise Hung(self._hung)
        self._work = time.monotonic(), call, db

    def returned(self) -> None:
        """Note that no call is under way."""
        self._work = time.monotonic(), [], None

    def look(self, now: float) -> None:
        """Feed the watchdog, or end the process."""
        if (work := self._work) is None:
            return
        since, call, db = work
        if not call:
            if now - since > OWN_SECONDS:
                return
        elif db and 0 < (waiting := db.waiting_since) < since + self.seconds:
            # The server ends a slow statement. If it does not, the server hangs, not the handler.
            self._spared = now
            if now - waiting > self.seconds + GRACE_SECONDS:
                db.cut()
        elif now > max(since + self.seconds, self._spared + GRACE_SECONDS):
            self._end(call)
        self._watchdog.progress()

    def _end(self, call: list[standfast.Record]) -> None:
        stack = traceback.extract_stack(sys._current_frames()[self._thread])
        what = f"did not return within its timeout of {self.seconds:g} s{stack_line(stack)}"
        if self._note:
            with suppress(OSError):
                textfile.write(self._note, json.dumps([[record.id for record in call], what]))
        report("".join(stack.format()))
        place = f"{call[0].topic}/{call[0].partition} offset {call[0].offset}"
        say(f"{place}: the handler {what}; ending this process", priority=3)
        os._exit(1)
