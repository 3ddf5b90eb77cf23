"""The control node's errors, by cause, and the one way in which a command ends on them.

The base is the hosts' `StandfastError(place, what)`; `exit_code` is 1, or 2 for wrong usage.
RemoteError, RefusedError and ToolError are OSErrors too: `connect.each`, retries and users' checks
catch OSError. Any other CommandError passes through those, which `Held` and `Stopped` rely on.
"""

from __future__ import annotations

import os
import select
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from standfast.errors import StandfastError
from standfastctl.paths import with_manual_paths

__all__ = [
    "INTERRUPTED", "CommandError", "RefusedError", "RemoteError", "StandfastError", "ToolError",
    "Unreachable", "UsageError", "ending", "reader_gone",
]  # fmt: skip
INTERRUPTED = 130


class CommandError(StandfastError):
    """An error whose message is complete. `next`, given as `then`, is its own next step; "" is
    none, and None leaves it to `ending`.
    """

    next: str | None = None
    names_command = True  # whether the command's name precedes the message

    def __init__(self, message: str, then: str | None = None) -> None:
        Exception.__init__(self, message)
        self.place, self.what, self.next = "", message, then or self.next

    def __str__(self) -> str:
        return self.what

    def report(self) -> str:
        """Return what is printed if this error ends the command."""
        return self.what


class RemoteError(CommandError, OSError):
    """A machine or a server failed at a request, or did not get ready in time."""


class Unreachable(RemoteError):
    """SSH to a machine failed or timed out. A command that was sent may have run."""


class RefusedError(CommandError, OSError):
    """A precondition does not hold, so the command does not go on. The message is the reason."""

    nothing_changed = False  # the runner knows

    def report(self) -> str:
        return f"refused{', and nothing was changed' * self.nothing_changed}: {self.what}"


class UsageError(CommandError):
    """The command line is wrong, or does not fit the inventory."""

    exit_code = 2


class ToolError(CommandError, OSError):
    """A program that the control node runs is missing, or failed."""


@contextmanager
def ending(command: str, again: str | Callable[[], str] = "", closed: int = 1) -> Iterator[None]:
    """End `command` with a message and an exit code on an error, Ctrl-C or a closed stdout.

    `again` is the command line that resumes it. `closed` is the exit code if stdout's reader has
    gone. An error's notes (`add_note`) say what it leaves behind. The innermost ending decides.
    """
    try:
        try:
            yield
        except SystemExit as end:
            if not end.code:
                _flush()
            raise
        _flush()
    except (StandfastError, OSError, KeyboardInterrupt) as error:
        gone = isinstance(error, BrokenPipeError) and reader_gone()
        try:
            _flush()
        except OSError:  # Python's own flush at exit would fail too, and exit with 120
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        if gone:
            sys.exit(closed)
        what, code = _explained(error)
        what = "; ".join([what, *getattr(error, "__notes__", ())])
        then = error.next if isinstance(error, CommandError) else None
        if then is None and code != 2 and (line := again() if callable(again) else again):
            then = f"run {line} to resume"
        named = bool(command) and getattr(error, "names_command", True)
        message = f"{command}: " * named + what + (f"\nnext: {then}" if then else "")
        for line in with_manual_paths(message).splitlines():
            print(f"standfast: {line}", file=sys.stderr)
        sys.exit(code)


def _flush() -> None:
    if sys.stdout:  # None if it was closed
        sys.stdout.flush()


def _explained(error: BaseException) -> tuple[str, int]:
    if isinstance(error, StandfastError):
        return error.report() if isinstance(error, CommandError) else str(error), error.exit_code
    if isinstance(error, OSError) and error.strerror:
        place = f"{error.filename}: " if error.filename else ""
        return f"system error on the control node: {place}{error.strerror}", 1
    return ("interrupted", INTERRUPTED) if isinstance(error, KeyboardInterrupt) else (str(error), 1)


def reader_gone() -> bool:
    """Whether stdout is a pipe without a reader. A socket raises BrokenPipeError too."""
    poll = select.poll()
    try:
        poll.register(sys.stdout, 0)
    except OSError, TypeError, ValueError:  # it is no file
        return False
    return bool(poll.poll(0))
