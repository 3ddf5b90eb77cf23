"""How a process answers to systemd, waits with a deadline, and writes to the journal.

Without systemd (no NOTIFY_SOCKET) the notices go nowhere and everything else works the same.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
import socket
import sys
import time
from functools import partial
from typing import TYPE_CHECKING, Any

from standfast import textfile
from standfast.common.formats import few

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from pathlib import Path


def notify(state: str) -> bool:
    """Send `state` ("READY=1", "WATCHDOG=1", "STATUS=…") to systemd; False where there is none."""
    address = os.environ.get("NOTIFY_SOCKET")
    if not address:
        return False
    if address.startswith("@"):  # an abstract socket
        address = "\0" + address[1:]
    # A notice that cannot be delivered is no reason to stop the work: the watchdog will tell.
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
        sock.connect(address)
        sock.sendall(state.encode())
        return True
    return False


class Watchdog:
    """Tells systemd of progress, at most once a second, with the status line of the moment."""

    def __init__(self) -> None:
        self._last = -1.0
        self._ready = False

    def ready(self) -> None:
        """Say READY=1, the first time."""
        if not self._ready:
            self._ready = True
            notify("READY=1")

    def progress(self, status: Callable[[], str] | None = None) -> None:
        """Feed the watchdog, after something was completed: a poll, a batch, a bounded attempt."""
        now = time.monotonic()
        if now - self._last >= 1.0:
            self._last = now
            notify("WATCHDOG=1" + (f"\nSTATUS={one_line(status())}" if status else ""))


class Stop:
    """Becomes true at the first SIGTERM or SIGINT; the loop finishes what it has in hand."""

    def __init__(self) -> None:
        self.asked = False
        self.failed = False

    def fail(self, why: str) -> None:
        """Ask for a stop from within, because the process cannot go on."""
        say(why, priority=3)
        self.asked = self.failed = True

    def install(self) -> Stop:
        """Take the two signals over; a second SIGINT interrupts as ever."""
        signal.signal(signal.SIGTERM, self._ask)
        signal.signal(signal.SIGINT, self._ask)
        return self

    def not_in_children(self) -> None:
        """Give forked children the default handling of both signals. They are blocked during the
        fork, or one that comes at once would be lost.
        """
        both = signal.SIGTERM, signal.SIGINT

        def unblock() -> None:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, both)

        def in_child() -> None:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
            signal.signal(signal.SIGINT, signal.default_int_handler)
            unblock()

        block = partial(signal.pthread_sigmask, signal.SIG_BLOCK, both)
        os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=in_child)

    def _ask(self, number: int, _frame: object) -> None:
        self.asked = True
        signal.signal(signal.SIGINT, signal.default_int_handler)

    def __bool__(self) -> bool:
        return self.asked

    def wait(self, seconds: float, watchdog: Watchdog, status: str = "") -> None:
        """Wait, feeding the watchdog, until the time is over or a stop is asked for."""
        deadline = time.monotonic() + seconds
        while not self.asked and (left := deadline - time.monotonic()) > 0:
            watchdog.progress(lambda: status)
            time.sleep(min(0.2, left))


def turns(seconds: float, every: float) -> Iterator[None]:
    """The one loop of a wait: yields at once, and again after each pause of `every` seconds.

    It ends after the first turn that finishes `seconds` or more after the start. So there is always
    one turn, and the caller says after the loop, in its own words, what did not come:

        if not any(serves() for _ in turns(60, every=0.5)):
            raise Failure(host, "did not serve within 60 s")
    """
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() < deadline:
        time.sleep(every)
        yield


class Starts:
    """Counts starts without progress, in a file: the crash-loop rule.

    A static member keeps its partitions through its restarts. A crash-looping member would keep
    them from the others for ever, so after three starts without progress it stays away for longer
    than the group waits for it.
    """

    LIMIT = 3

    def __init__(self, path: Path) -> None:
        self._path = path
        self._noted = False

    def begin(self) -> int:
        """Note a start. Returns how many starts before it ended without progress."""
        try:
            before = int(json.loads(self._path.read_text())["starts_without_progress"])
        except (OSError, ValueError, KeyError, TypeError):
            before = 0  # none yet, or unreadable: a count of crashes is no reason to crash
        self._write(before + 1)
        return before

    def progress(self) -> None:
        """Forget the crashes, since progress was made. Cheap after the first call."""
        if not self._noted:
            self._write(0)
            self._noted = True

    def _write(self, count: int) -> None:
        try:
            textfile.write(self._path, json.dumps({"starts_without_progress": count}))
        except OSError as error:  # a full disk must not stop what may still work
            say(f"{self._path}: cannot note a start: {error}")


class Unread:
    """A consumer's `stats_cb`: it stops the process when an assigned partition is never read.

    librdkafka gives up on an assignment whose committed offsets it could not fetch, as when the
    coordinator moves at that moment (its issue 5586). The heartbeats go on, so no other member
    takes over. Only a new assignment cures it, and one by a restart cannot skip a record.
    """

    REPORT_MS = 2000  # between two of the library's statistics
    REPORTS = 5  # in a row: longer than the session, whose end also ends the assignment
    NOT_STARTED = ("none", "stopped")  # fetch states; a paused or leaderless partition has another

    def __init__(self, stop: Stop, assignment: Callable[[], Iterable[Any]]) -> None:
        self._stop, self._assignment = stop, assignment
        self._reports: dict[str, int] = {}  # in how many in a row each partition was unread

    def __call__(self, statistics: str) -> None:
        unread = [
            f"{name}/{number}"
            for name, topic in json.loads(statistics)["topics"].items()
            for number, partition in topic["partitions"].items()
            if partition["desired"] and partition["fetch_state"] in self.NOT_STARTED
        ]
        self._reports = {place: self._reports.get(place, 0) + 1 for place in unread}
        late = sorted(place for place in unread if self._reports[place] == self.REPORTS)
        if late:  # a partition that was given back may still be "desired"
            ours = {f"{one.topic}/{one.partition}" for one in self._assignment()}
            for place in set(late) - ours:
                del self._reports[place]
            late = [place for place in late if place in ours]
        if late:
            self._stop.fail(f"{few(late)}: assigned, and never read: stopping, to be restarted")


HOUR = 3600.0  # seconds after which the alarm of a lasting state is repeated


class Sparing:
    """Decides whether a line that repeats is news: once per change, then now and then."""

    def __init__(self, again: float) -> None:
        """`again`: seconds after which the same is worth saying once more."""
        self._again = again
        self._said: dict[str, tuple[str, float]] = {}

    def now(self, subject: str, state: str) -> bool:
        """Whether to say now that `subject` is in `state`."""
        before, at = self._said.get(subject, ("", -self._again))
        now = time.monotonic()
        if state == before and now - at < self._again:
            return False
        self._said[subject] = (state, now)
        return True

    def over(self, subject: str) -> bool:
        """Note that the subject is well again. Returns whether anything was said of it."""
        return self._said.pop(subject, None) is not None


def alarm(cause: str, sentence: str) -> None:
    """An alarm: one line at priority crit. A state that lasts is repeated, once an hour.

    `cause` is a short key of what is wrong ("last-stand", "gate-kafka"): the same one is the same
    alarm, whatever the sentence. Each has a row in cluster/alarms.yml.
    """
    say(f"alarm {cause}: {sentence}", 2)


def over(cause: str, sentence: str) -> None:
    """End the alarm of `cause`: whoever got the alarm is told that it is over."""
    say(f"over {cause}: {sentence}", 2)


def say(line: str, priority: int = 6) -> None:
    """One line to the journal. `priority` as in syslog: 2 critical, 3 error, 4 warning, 6 info.

    The prefix is what journald reads off; on a terminal it is left out. `line` may hold anybody's
    text: see `one_line`.
    """
    prefix = "" if sys.stderr.isatty() else f"<{priority}>"
    # One write, so that another thread's line cannot land between the text and its end.
    print(f"{prefix}{one_line(line)}\n", end="", file=sys.stderr, flush=True)


LONGEST = 8000  # characters, so 32 kB at most: journald splits a line at 48 kB (LineMax)


def one_line(text: object) -> str:
    """Return `text` as a single journal line: control characters escaped, and cut at LONGEST.

    journald reads a priority off the start of every line, so text that could begin a second line
    could raise or end an alarm.
    """
    line = "".join(c if c.isprintable() else ascii(c)[1:-1] for c in str(text)[: LONGEST + 1])
    return line if len(line) <= LONGEST else f"{line[: LONGEST - 1]}…"
