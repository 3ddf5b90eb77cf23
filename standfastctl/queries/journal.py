"""Read one unit's journal on one machine over SSH, and resume where the reading broke off."""

from __future__ import annotations

import json
import shlex
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

lazy import paramiko
lazy from paramiko import Channel

from standfast import deadlines
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.snapshot import MISSHAPEN, NONSENSE
from standfastctl.errors import RemoteError, Unreachable

TICK = 0.2  # seconds without output, after which a follower is told so
BEAT = 2.0  # seconds between two heartbeats
# Seconds without a heartbeat after which the machine ends its journalctl, by whether that follows.
# One that does not follow ends by itself, and may have to wait for a pager.
SILENCE = {True: 60, False: 86_400}
OPTIONS = (
    "--quiet", "--no-pager", "--all", "--output=json",
    "--output-fields=MESSAGE,PRIORITY,_PID,SYSLOG_IDENTIFIER",
)  # fmt: skip
# Without a terminal, sshd signals nothing when a session ends, and a quiet journalctl would stay.
# So it is killed when the heartbeats end. Each is answered on stderr, which shows that the machine
# is alive.
SCRIPT = """
journalctl "${@:2}" & reader=$!
{ trap '' PIPE; while read -r -t "$1" _; do echo >&2; done; kill -KILL $reader; } <&0 >&- &
wait $reader 2>&-; code=$?
kill $! 2>&-
exit $code
"""


@dataclass(frozen=True)
class Entry:
    """A journal entry. `at` is in Unix microseconds, `priority` is syslog's, and `source` is the
    name of the program that logged it: "systemd" for what systemd says about the unit.
    """

    at: int
    host: str
    priority: int
    source: str
    pid: str
    message: str


class Journal:
    """A unit's journal on `host`, from `since` (Unix seconds) on.

    It resumes by time, not by cursor: after a power cut journald reuses the lost entries' numbers.
    """

    def __init__(self, cluster: Cluster, host: str, unit: str, since: float) -> None:
        self.cluster, self.host, self.unit = cluster, host, unit
        self._at = round(since * 1e6)
        self._read: set[str] = set()  # the cursors of the entries that were read at that time
        self._channel: Channel | None = None

    def entries(self, follow: bool) -> Iterator[Entry | None]:
        """Yield the entries that were not read yet. With `follow`, go on with new ones, and yield
        None during a pause. That covers the current boot alone (systemd 251 and later), so read
        without `follow` first. Raises OSError with one sentence.
        """
        options = [*OPTIONS, f"--unit={self.unit}", f"--since=@{self._at // 10**6}"]
        options += ["--follow", "--no-tail"] if follow else []
        command = ["sudo", "-n", "bash", "-c", SCRIPT, "logs", str(SILENCE[follow]), *options]
        skipping = True  # only at first: a clock may be set back later
        for line in self._lines(shlex.join(command)):
            if line is None:
                yield from [None] if follow else []
                continue
            try:
                cursor, entry = _parsed(self.host, json.loads(line))
            except MISSHAPEN:
                raise RemoteError(f"{self.host}: journalctl gave {NONSENSE}") from None
            if skipping := skipping and (entry.at < self._at or cursor in self._read):
                continue
            self._read = {cursor, *(self._read if entry.at == self._at else ())}
            self._at = entry.at
            yield entry

    def close(self) -> None:
        """End the machine's journalctl. Any thread may call this."""
        if self._channel is not None:
            with suppress(OSError, EOFError):
                self._channel.close()

    def _lines(self, command: str) -> Iterator[bytes | None]:
        """Yield a command's lines, and None after each TICK without any."""
        self._channel = channel = connect.session(self.cluster, self.host)
        rest, errors, silent, beat = b"", b"", 0.0, time.monotonic()
        try:
            channel.exec_command(command)
            channel.settimeout(TICK)
            while silent < deadlines.answering():
                if time.monotonic() - beat > BEAT:
                    beat = time.monotonic()
                    with suppress(OSError):  # it has ended: the rest of its output follows
                        channel.sendall(b"\n")
                if channel.recv_stderr_ready():
                    errors, silent = (errors + channel.recv_stderr(1 << 16)).rstrip() + b"\n", 0.0
                try:
                    if not (chunk := channel.recv(1 << 16)):
                        break
                except TimeoutError:
                    silent += TICK
                    yield None
                    continue
                (*lines, rest), silent = (rest + chunk).split(b"\n"), 0.0
                yield from lines
            else:
                raise Unreachable(f"{self.host}: no response over SSH for {silent:.0f} s")
            self._ended(channel, errors)
        except (EOFError, paramiko.SSHException) as error:
            raise Unreachable(f"{self.host}: unreachable over SSH: {error}") from error
        finally:
            self.close()

    def _ended(self, channel: Channel, errors: bytes) -> None:
        """Raise OSError unless the command whose output has ended exits with 0."""
        channel.status_event.wait(deadlines.answering())
        if channel.exit_status == -1:  # paramiko's word for no exit code
            raise Unreachable(f"{self.host}: the connection was lost")
        if channel.exit_status:
            errors += channel.recv_stderr(1 << 16) if channel.recv_stderr_ready() else b""
            said = errors.decode(errors="replace").strip()
            why = f"journalctl exited with {channel.exit_status}: {said.rpartition(chr(10))[2]}"
            why = connect.sudo_refused(self.cluster, self.host, said) or why.removesuffix(": ")
            raise RemoteError(f"{self.host}: {why}")


def _parsed(host: str, fields: dict[str, Any]) -> tuple[str, Entry]:
    """Return the cursor and the entry in a line of journalctl's. Raises one of MISSHAPEN."""
    priority, source, pid, message = (
        _text(fields.get(name)) for name in ("PRIORITY", "SYSLOG_IDENTIFIER", "_PID", "MESSAGE")
    )
    level = int(priority) if priority.isdecimal() else 6
    at = int(fields["__REALTIME_TIMESTAMP"])
    return fields["__CURSOR"], Entry(at, host, level, source, pid, message)


def _text(field: Any) -> str:
    """Decode a field: it has bytes as a list of numbers, and several values as a list."""
    if not isinstance(field, list):
        return field or ""
    if all(isinstance(part, int) for part in field):
        return bytes(field).decode("utf-8", "backslashreplace")
    return "\n".join(map(_text, field))
