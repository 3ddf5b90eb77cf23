"""Close librdkafka's connections to a broker, for which it has no call. It then asks for the
leaders at once, where it would wait for a dead broker until socket.timeout.ms.
"""

from __future__ import annotations

import os
import socket
from contextlib import suppress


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
