"""Requests and their answers on an open connection. `deadline` is a time.monotonic()."""

from __future__ import annotations

import struct
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import socket

    from standfast.common.protocol.requests import Request

LARGEST = 1 << 26  # bytes: of an answer about some hundred thousand partitions


def exchange(sock: socket.socket, deadline: float, *requests: Request) -> list[bytes]:
    """Send the requests in one round trip. Return their answers, from the correlation id on."""
    send(sock, deadline, *requests)
    return answers(sock, deadline, len(requests))


def send(sock: socket.socket, deadline: float, *requests: Request) -> None:
    """The first half of `exchange`."""
    sock.settimeout(max(0.001, deadline - time.monotonic()))
    sock.sendall(b"".join(request.framed() for request in requests))


def answers(sock: socket.socket, deadline: float, count: int) -> list[bytes]:
    """The second half."""
    found = []
    for _ in range(count):
        (size,) = struct.unpack(">i", _exactly(sock, 4, deadline))
        if not 4 <= size <= LARGEST:
            raise ConnectionError(f"an answer of {size} bytes: not Kafka's protocol")
        found.append(_exactly(sock, size, deadline))
    return found


def received(sock: socket.socket, most: int, deadline: float) -> bytes:
    """The next bytes; none if the other side has closed the connection."""
    left = deadline - time.monotonic()
    if left <= 0:
        raise TimeoutError("timed out")
    sock.settimeout(left)
    return sock.recv(min(most, 1 << 16))  # it allocates that much, and TLS returns 16 KB


def _exactly(sock: socket.socket, size: int, deadline: float) -> bytes:
    found = bytearray()
    while len(found) < size:
        chunk = received(sock, size - len(found), deadline)
        if not chunk:
            raise ConnectionError("the connection was closed before the answer came")
        found += chunk
    return bytes(found)
