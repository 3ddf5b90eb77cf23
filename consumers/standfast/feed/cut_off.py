"""Get a producer away from a broker that clients reach, and the other brokers do not.

Such a broker acknowledges nothing, and still names itself the leader. librdkafka asks the broker
that it used last, so a producer with no other leader to talk to never hears of the new one. It asks
another broker only when it has no connection, and has no call that closes one. So the socket is
shut down under it. A new producer would do too, but could store the batch in flight twice.
"""

from __future__ import annotations

import os
import socket
import threading
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from standfast import clients
from standfast.common.servers import questions
from standfast.errors import UserError

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

STALL_SECONDS = 5.0  # without an acknowledgement before the brokers are asked, and asked again
ANSWER_SECONDS = 3.0


class CutOff:
    """Watches a producer's progress, and drops the connections to a broker that is cut off."""

    def __init__(self, bootstrap: Sequence[str]) -> None:
        self._bootstrap = bootstrap
        self._since: float | None = None
        self._asking = threading.Thread()

    def look(self, waiting: bool) -> None:
        """Note whether records wait, and none was acknowledged since the last call. Never waits."""
        if not waiting:
            self._since = None
        elif self._since is None:
            self._since = time.monotonic()
        elif time.monotonic() - self._since >= STALL_SECONDS and not self._asking.is_alive():
            self._since = None
            self._asking = threading.Thread(target=self._leave, name="cut-off", daemon=True)
            with suppress(RuntimeError):  # no thread to be had: the sender must go on
                self._asking.start()

    def _leave(self) -> None:
        # No such name just now, an unreadable identity, or Python exits and refuses threads.
        with suppress(OSError, UserError, RuntimeError):
            for broker in disowned(self._bootstrap):
                if drop(broker):
                    what = "no acknowledgements, and another broker counts %s as dead: reconnecting"
                    clients.log("feed").warning(what, broker)


def disowned(bootstrap: Sequence[str]) -> set[str]:
    """Return the brokers ("host:port") that one broker lists as alive, and another does not."""

    def lists(brokers: Collection[str]) -> list[set[str]]:
        answers = questions.each(questions.kafka_metadata, {b: b for b in brokers}, ANSWER_SECONDS)
        # A broker that has just started lists nobody.
        return [set(answer.brokers.values()) for answer in answers.values() if answer.brokers]

    seen = lists(bootstrap)
    seen += lists(set[str]().union(*seen).difference(bootstrap))
    return {broker for one in seen for other in seen for broker in one - other}


def drop(broker: str) -> bool:
    """Shut down this process's connections to "host:port". Returns whether there was one."""
    host, _, port = broker.rpartition(":")
    peers = {found[4][:2] for found in socket.getaddrinfo(host.strip("[]"), port)}
    dropped = False
    for number in os.listdir("/proc/self/fd"):  # noqa: PTH208 - numbers, not paths
        with suppress(OSError):  # no socket, or closed meanwhile
            # Borrowed: closing even a copy of a file's descriptor would release its locks. With
            # SOCK_NONBLOCK, Python leaves the socket's mode alone.
            borrowed = socket.socket(
                type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK, fileno=int(number)
            )
            try:
                if borrowed.getpeername()[:2] in peers:
                    with borrowed.dup() as held:  # the number may be another socket's by now
                        if held.getpeername()[:2] in peers:
                            held.shutdown(socket.SHUT_RDWR)
                            dropped = True
            finally:
                borrowed.detach()
    return dropped
