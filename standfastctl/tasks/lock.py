"""The cluster's lock: one command at a time holds it, on every machine, in an SSH session.

The lock depends on no service of the cluster, because a roll may have to cure those services. The
holder sends a heartbeat every few seconds. A machine that hears none releases the lock, so a dead
controller or network leaves no lock behind. Each machine's system log says who held the lock, what
for, and with which version and revision.

A prompt can stay open for hours, so each one ends with `confirm`.
"""

from __future__ import annotations

import getpass
import os
import platform
import shlex
import subprocess
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cache

lazy from paramiko import Channel

from standfast.deadlines import answering
from standfastctl import __version__, connect
from standfastctl.cluster.files.layout import LOCK, RUN
from standfastctl.cluster.model import Cluster
from standfastctl.errors import CommandError, Unreachable
from standfastctl.paths import HOME, PROJECT

BEAT = 3.0  # seconds between two heartbeats
SILENCE = 15  # seconds without a heartbeat, after which a machine releases the lock
ANSWER = 8.0  # seconds for a machine to say whether it is locked
LOCKED = "locked"
SCRIPT = f"""
umask 022; mkdir -p {RUN}; exec 9>>{LOCK}
if ! flock -n 9; then echo "held $(cat {RUN}/roll.holder 2>/dev/null)"; exit 1; fi
printf '%s\\n' "$1" > {RUN}/roll.holder; echo {LOCKED}
say() {{ logger -t standfast -p authpriv.notice -- "$1" 2>/dev/null; }}
say "begins: $1, as $SUDO_USER, $2"
while read -r -t {SILENCE} asked; do [ -z "$asked" ] || echo {LOCKED}; done
exec 9>&-; say "ends: $1"
"""


class Held(CommandError):
    """The lock cannot be had: one sentence that says who holds it and what for, or why not."""

    next = ""


_entered: list[Lock] = []  # the locks that this process is inside


def is_held() -> bool:
    """Whether this process holds the cluster's lock."""
    return bool(_entered)


def confirm() -> None:
    """After a prompt: raise Held unless this process has held its lock, if it has one, all along.
    Otherwise another command may have changed the cluster, and the answer was given to a stale
    question.
    """
    for lock in _entered:
        if not lock.unbroken():
            why = "the lock was lost while waiting for your answer, so the answer is ignored"
            raise Held(why, "run the same command again")


def me() -> str:
    """Identify this process for other operators: user, machine, process id and time."""
    return f"{operator()}, process {os.getpid()}, {time.strftime('%F %T')}"


def operator() -> str:
    """Return user@machine of this control node."""
    return f"{getpass.getuser()}@{platform.node()}"


@cache
def revision() -> str:
    """Return Standfast's version, and the project's commit where git knows one: "-dirty" if files
    differ from it. A checkout is its own project.
    """
    command, commit = ["git", "describe", "--always", "--dirty", "--abbrev=12"], ""
    with suppress(OSError, subprocess.TimeoutExpired):
        done = subprocess.run(command, cwd=PROJECT, capture_output=True, text=True, timeout=ANSWER)
        commit = done.stdout.strip()
    whose = "revision" if PROJECT == HOME else "project revision"
    return f"Standfast {__version__}" + (f", {whose} {commit}" if commit else "")


def announce(cluster: Cluster, doing: str) -> None:
    """Log who begins what on each machine that answers, as the lock does. This is for a change that
    takes no lock, because it must not wait for a roll.
    """

    def log(name: str) -> None:
        line = f"begins: {doing} by {me()}, as {connect.user(cluster, name)}, {revision()}"
        command = f"logger -t standfast -p authpriv.notice -- {shlex.quote(line)}"
        connect.run(cluster, name, command, ANSWER)

    connect.each(cluster.present, log)


class Lock:
    """The lock on every machine that answers. Raises Held if somebody else has it, or no machine
    answers. `doing` is its purpose: "a roll". `lost` is called if this process stalled so long that
    the machines released the lock; it serves holders that do not call `keep` before each step.
    An `optional` lock is content if no machine answers.
    """

    def __init__(
        self,
        cluster: Cluster,
        machines: Iterable[str],
        doing: str = "a change",
        lost: Callable[[], object] = lambda: None,
        optional: bool = False,
    ) -> None:
        self._lost, self._optional = lost, optional
        self._cluster, self._machines, self._doing = cluster, list(machines), doing
        self._channels: dict[str, Channel] = {}
        self._why: dict[str, str] = {}  # by machine, why it could not be locked
        self._end = threading.Event()
        self._beating = threading.Thread(target=self._beat, daemon=True)

    def __enter__(self) -> Lock:
        try:
            self.keep()
        except Held:
            self._release()
            raise
        self._beating.start()
        _entered.append(self)
        return self

    def __exit__(self, *_: object) -> None:
        _entered.remove(self)
        self._end.set()
        self._release()

    def keep(self) -> None:
        """Lock every machine that is not locked (it was away, or this process slept). Raises Held.

        The first machine that answers decides between two commands that begin at once. The others
        are then locked in parallel. An absent machine stays unlocked: it cannot be rolled either.
        """
        left = [name for name in self._machines if not self._has(name)]
        while left and not any(map(self._has, self._machines)):
            self._take(left.pop(0))
            if self._optional:  # all may be away, and each would take its time
                break
        connect.each(left, self._take)
        if self._machines and not (self._optional or any(map(self._has, self._machines))):
            why = self._why.get(self._machines[0], "its session ended")
            raise Held(f"no machine could be locked ({why})\nnext: standfastctl status")

    def require(self, cluster: Cluster) -> None:
        """Lock the machines of `cluster` from now on, of which one must answer. Raises Held."""
        self._cluster, self._machines, self._optional = cluster, list(cluster.present), False
        self.keep()

    def unbroken(self) -> bool:
        """Whether a machine answers that it still holds the lock. One is enough: any other command
        would have been refused there. A session can look open long after it ended, hence the
        round trip.
        """

        def holds(name: str) -> bool:
            with suppress(OSError, EOFError):
                self._channels[name].sendall(b"?\n")
                return _line(self._channels[name], name) == LOCKED
            return False

        if self._optional and not self._channels:
            return True
        return not self._machines or any(connect.each(list(self._channels), holds).values())

    def _has(self, name: str) -> bool:
        channel = self._channels.get(name)
        return not (channel is None or channel.closed or channel.exit_status_ready())

    def _take(self, name: str) -> None:
        self._channels.pop(name, None)
        try:
            self._channels[name] = _lock(self._cluster, name, self._doing)
        except OSError as error:
            self._why[name] = str(error)

    def _beat(self) -> None:
        last = time.time()  # the wall clock runs on while a laptop sleeps
        while not self._end.wait(BEAT):
            if time.time() - last >= SILENCE:
                self._lost()
            last = time.time()
            for channel in list(self._channels.values()):
                try:
                    channel.sendall(b"\n")
                except OSError, EOFError:
                    continue  # keep() takes it again, or says who has it

    def _release(self) -> None:
        for channel in self._channels.values():
            channel.close()


def _lock(cluster: Cluster, name: str, doing: str) -> Channel:
    channel = connect.session(cluster, name)
    channel.settimeout(answering())
    holder = shlex.quote(f"{doing} by {me()}")
    channel.exec_command(
        f"sudo -n bash -c {shlex.quote(SCRIPT)} lock {holder} {shlex.quote(revision())}"
    )
    word, _, holder = _line(channel, name).partition(" ")
    if word == LOCKED:
        return channel
    channel.close()
    then = f"run this again when it has ended; if it has died, its lock is free within {SILENCE} s"
    raise Held(f"{holder or 'another command'} holds the cluster's lock on {name}", then)


def _line(channel: Channel, name: str) -> str:
    answer = b""
    while b"\n" not in answer:
        chunk = channel.recv(4096)
        if not chunk:
            raise Unreachable(f"{name}: the lock's session ended")
        answer += chunk
    return answer.decode("utf-8", "replace").strip()
