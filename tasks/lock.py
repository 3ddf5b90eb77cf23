"""One command at a time changes the cluster: it holds a lock on every machine, in an SSH session.

No service of the cluster holds it: a roll may be what cures them. The session is told every few
seconds that its holder still lives; a machine that hears nothing gives the lock free by itself, so
the death of the controller, or of its network, leaves no lock behind. Each machine's system log
says who held it, what for, and with which revision.
"""

from __future__ import annotations

import getpass
import os
import platform
import shlex
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from typing import TYPE_CHECKING

import connect
from cluster.files.layout import RUN
from cluster.model import Cluster
from tasks import run_on

if TYPE_CHECKING:
    from paramiko import Channel

BEAT = 3.0  # seconds between two signs of life
SILENCE = 15  # seconds without one, after which a machine gives the lock free
ANSWER = 8.0  # seconds for a machine to say whether it is locked
LOCKED = "locked"
# Set for what the holder starts: a deploy, which needs no lock of its own.
HELD = "STANDFAST_LOCKED"
SCRIPT = f"""
umask 022; mkdir -p {RUN}; exec 9>>{RUN}/roll.lock
if ! flock -n 9; then echo "held $(cat {RUN}/roll.holder 2>/dev/null)"; exit 1; fi
printf '%s\\n' "$1" > {RUN}/roll.holder; echo {LOCKED}
say() {{ logger -t standfast -p authpriv.notice -- "$1" 2>/dev/null; }}
say "begins: $1, as $SUDO_USER, revision $2"
while read -r -t {SILENCE} _; do :; done
exec 9>&-; say "ends: $1"
"""


class Held(Exception):
    """Somebody else holds the lock: one sentence that says who, and what for."""


@contextmanager
def ending(task: str, again: str) -> Iterator[None]:
    """End a task that cannot go on with a sentence and an exit code: 1, or 130 for Ctrl-C. `again`
    is the command that takes it up.
    """
    try:
        yield
    except Held as error:
        connect.die(f"{task}: {error}")
    except OSError as error:
        connect.die(f"{task}: {error}\nnext: {again} goes on from here")
    except KeyboardInterrupt:
        connect.die(f"{task}: interrupted\nnext: {again} goes on from here", code=130)


def me() -> str:
    """Who is at work, for whoever else would be: user, machine, since when."""
    return f"{getpass.getuser()}@{platform.node()}, process {os.getpid()}, {time.strftime('%F %T')}"


@cache
def revision() -> str:
    """This checkout's commit, with "-dirty" where files differ from it; "unknown" without git."""
    command = ["git", "describe", "--always", "--dirty", "--abbrev=12"]
    try:
        done = subprocess.run(
            command, cwd=connect.ROOT, capture_output=True, text=True, timeout=ANSWER
        )
    except (OSError, subprocess.TimeoutExpired):
        return "unknown"
    return done.stdout.strip() or "unknown"


def announce(cluster: Cluster, doing: str) -> None:
    """Say who begins what in the system log of each machine that answers, as the lock does. For a
    change that takes no lock: it must not wait for a roll.
    """
    line = f"begins: {doing} by {me()}, as {cluster.ssh.user}, revision {revision()}"
    command = f"logger -t standfast -p authpriv.notice -- {shlex.quote(line)}"
    run_on(cluster, cluster.present, command, ANSWER)


class Lock:
    """The lock on every machine that answers. Raises Held where somebody else has it. `doing` is
    what it is held for: "a roll". `lost` is called where this process stood still for so long that
    the machines gave it free: for a holder that does not `keep` it before each step.
    """

    def __init__(
        self,
        cluster: Cluster,
        machines: Iterable[str],
        doing: str = "a change",
        lost: Callable[[], object] = lambda: None,
    ) -> None:
        self._lost = lost
        self._cluster, self._machines, self._doing = cluster, list(machines), doing
        self._channels: dict[str, Channel] = {}
        self._end = threading.Event()
        self._beating = threading.Thread(target=self._beat, daemon=True)

    def __enter__(self) -> Lock:
        try:
            self.keep()
        except Held:
            self._release()
            raise
        self._beating.start()
        os.environ[HELD] = self._doing
        return self

    def __exit__(self, *_: object) -> None:
        os.environ.pop(HELD, None)
        self._end.set()
        self._release()

    def keep(self) -> None:
        """Lock whatever machine is not (it was away, or this process slept). Raises Held.

        Of two that begin at once, one gets the first machine that answers: the others are locked
        after that, all at the same time. What is away cannot be rolled either.
        """
        left = [name for name in self._machines if not self._has(name)]
        while left and not any(map(self._has, self._machines)):
            self._take(left.pop(0))
        connect.each(left, self._take)

    def _has(self, name: str) -> bool:
        channel = self._channels.get(name)
        return not (channel is None or channel.closed or channel.exit_status_ready())

    def _take(self, name: str) -> None:
        self._channels.pop(name, None)
        with suppress(OSError):
            self._channels[name] = _lock(self._cluster, name, self._doing)

    def _beat(self) -> None:
        last = time.time()  # which goes on while a laptop sleeps
        while not self._end.wait(BEAT):
            if time.time() - last >= SILENCE:
                self._lost()
            last = time.time()
            for channel in list(self._channels.values()):
                try:
                    channel.sendall(b"\n")
                except (OSError, EOFError):
                    continue  # keep() takes it again, or says who has it

    def _release(self) -> None:
        for channel in self._channels.values():
            channel.close()


def _lock(cluster: Cluster, name: str, doing: str) -> Channel:
    channel = connect.session(cluster, name)
    channel.settimeout(ANSWER)
    holder = shlex.quote(f"{doing} by {me()}")
    channel.exec_command(
        f"sudo -n bash -c {shlex.quote(SCRIPT)} lock {holder} {shlex.quote(revision())}"
    )
    answer = b""
    while b"\n" not in answer:
        chunk = channel.recv(4096)
        if not chunk:
            raise OSError(f"{name}: the lock's session ended")
        answer += chunk
    word, _, holder = answer.decode("utf-8", "replace").strip().partition(" ")
    if word == LOCKED:
        return channel
    channel.close()
    raise Held(f"{holder or 'somebody'} is at work, says {name}")
