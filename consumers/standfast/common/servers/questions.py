"""Bounded questions to one server, over its own protocol: does it answer, and what does it say?

Each question opens a connection of its own, so that the server's acceptor is asked as well; only
those of Kept share one. Each ends within its time-out, whatever the server does. An answer that
does not come, or makes no sense, raises OSError (TimeoutError where the time ran out). Callers give
the time-out for a fast link; standfast.deadlines adds the round trips of a slow one.
"""

from __future__ import annotations

import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

from standfast import clients, deadlines
from standfast.common.protocol import requests
from standfast.common.protocol.answer import Answer
from standfast.common.protocol.exchange import exchange, received
from standfast.common.protocol.requests import Request

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable, Iterator, Mapping, Sequence

# Kafka (LogManager.loadLogs) and ZooKeeper look at the directories in their data directories,
# never at a plain file beside them.
DISK_FILE = ".standfast-probe"

SERVING = ("leader", "follower", "standalone")
NOT_SERVING = "not currently serving requests"

K = TypeVar("K")
T = TypeVar("T")


@dataclass(frozen=True)
class Metadata:
    """What a broker knows of its cluster: brokers by id as "host:port", the controller's id."""

    brokers: dict[int, str]
    controller: int | None


@dataclass(frozen=True)
class Partition:
    """A partition's leader (-1: none), replicas and in-sync replicas, as broker ids."""

    leader: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]


def zookeeper_mode(address: str, timeout: float) -> str:
    """The mode in which the ZooKeeper at "host:port" serves: leader, follower or standalone.

    "" means that it answers but does not serve: it looks for a leader, or catches up with one.
    `timeout` in seconds.
    """
    text = zookeeper_answer(address, "srvr", timeout)
    for line in text.splitlines():
        if line.startswith("Mode: "):
            mode = line.removeprefix("Mode: ").strip()
            return mode if mode in SERVING else ""
    if NOT_SERVING in text:
        return ""
    seen = text.strip().splitlines()
    # "srvr is not executed because it is not in the whitelist" comes this way too.
    raise ConnectionError(f"an invalid response to srvr: {(seen or ['nothing'])[0]!r}")


def zookeeper_members(address: str, timeout: float) -> frozenset[int]:
    """The voters, by number, of the ensemble in which the ZooKeeper at "host:port" serves; none
    where it serves nobody. `timeout` in seconds.
    """
    lines = zookeeper_answer(address, "conf", timeout).splitlines()
    names = (line.partition("=")[0].removeprefix("server.") for line in lines if "server." in line)
    return frozenset(int(name) for name in names if name.isdigit())


def each(
    question: Callable[[str, float], T], servers: Mapping[K, str], timeout: float
) -> dict[K, T]:
    """Ask several servers ("host:port") at once. Returns the answers by the servers' keys; one that
    does not answer within `timeout` seconds is left out.
    """

    def ask(address: str) -> tuple[T] | None:
        try:
            return (question(address, timeout),)
        except OSError:
            return None

    with ThreadPoolExecutor(max(1, len(servers))) as pool:
        found = zip(servers, pool.map(ask, servers.values()), strict=True)
        return {key: answer[0] for key, answer in found if answer is not None}


def machines_that_answer(addresses: Sequence[str], timeout: float) -> list[str]:
    """Return the `addresses` whose machine accepts or refuses within `timeout` seconds."""

    def connect(address: str, timeout: float) -> None:
        with suppress(ConnectionError):
            clients.connection(address, deadlines.stretched(timeout, 2)).close()

    return list(each(connect, {address: address for address in addresses}, timeout))


def zookeeper_answer(address: str, word: str, timeout: float) -> str:
    """What the ZooKeeper at "host:port" answers to a four-letter word; `timeout` in seconds."""
    with _asked(address, timeout) as (sock, deadline):
        sock.sendall(word.encode())
        answer = b""
        while chunk := received(sock, 65536, deadline):
            answer += chunk
    return answer.decode("utf-8", "replace")


def kafka_metadata(address: str, timeout: float) -> Metadata:
    """What the broker at "host:port" answers to a Metadata request for no topic.

    The request passes through the broker's network threads, its queue and its request handlers,
    so an answer says that all three move. `timeout` in seconds.
    """
    return parse_metadata(kafka_answer(address, requests.metadata(False), timeout))[0]


def kafka_partitions(address: str, timeout: float) -> dict[str, Partition]:
    """Every partition ("trades-0") as the broker at "host:port" knows it; `timeout` in seconds."""
    return parse_metadata(kafka_answer(address, requests.metadata(True), timeout))[1]


def kafka_answer(address: str, request: Request, timeout: float, anybody: bool = False) -> bytes:
    """Send a request to the broker at "host:port"; return its answer from the correlation id on.
    `timeout` in seconds; `anybody` as for clients.connection.
    """
    with _asked(address, timeout, anybody) as (sock, deadline):
        return exchange(sock, deadline, request)[0]


def any_answer(brokers: Sequence[str], request: Request, seconds: float) -> Answer:
    """Send a request to `brokers` ("host:port") in turn, and return the first answer. A
    dead broker uses only its share of the `seconds`. Raises ConnectionError if none answers.
    """
    why, until = "no broker was named", time.monotonic() + seconds
    for left, broker in zip(range(len(brokers), 0, -1), brokers, strict=True):
        share = max(0.05, until - time.monotonic()) / min(left, 3)  # enough among many
        try:
            return Answer(kafka_answer(broker, request, share))
        except OSError as error:
            why = f"{broker} is unreachable ({error})"
    raise ConnectionError(why)


class Kept:
    """Questions to the same brokers again and again, over connections that stay open: with TLS a
    new one is a lot of work for both sides. For one thread.
    """

    def __init__(self) -> None:
        self._open: dict[str, socket.socket] = {}

    def kafka_answer(self, address: str, request: Request, timeout: float) -> bytes:
        """As the module's kafka_answer. After an error the next question connects anew."""
        deadline = time.monotonic() + timeout
        sock = self._open.pop(address, None) or clients.connection(address, timeout)
        try:
            (answer,) = exchange(sock, deadline, request)
        except OSError:
            sock.close()
            raise
        self._open[address] = sock
        return answer

    def close(self) -> None:
        """Close the idle connections. Any thread may call this."""
        with suppress(KeyError):
            while True:
                self._open.popitem()[1].close()


def parse_metadata(answer: bytes) -> tuple[Metadata, dict[str, Partition]]:
    """Parse a Metadata response (version 1, without its leading size) into the cluster's metadata
    and the partitions by name. Raises ConnectionError if it is malformed.
    """
    read = Answer(answer)
    brokers: dict[int, str] = {}
    for _ in range(read.number("i")):
        number, host, port = read.number("i"), read.text(), read.number("i")
        read.text()  # the rack
        brokers[number] = f"{host}:{port}"
    controller = read.number("i")
    found: dict[str, Partition] = {}
    for _ in range(read.number("i")):
        read.number("h")  # an error: it has no partitions then
        topic = read.text()
        read.take(1)  # whether it is internal
        for _ in range(read.number("i")):
            read.number("h")  # an error: its leader is -1 then
            number, leader = read.number("i"), read.number("i")
            found[f"{topic}-{number}"] = Partition(leader, read.numbers(), read.numbers())
    return Metadata(brokers, controller if controller >= 0 else None), found


def disk_write(directory: str) -> None:
    """Write and fsync a few bytes in `directory`; returns when the disk has them.

    Not bounded (the kernel does not let go of a process that waits for a disk): ask from a
    thread, and look at how long it has been asking.
    """
    # Root writes where another user may: never through a link that was put there.
    flags = os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC
    file = os.open(Path(directory) / DISK_FILE, flags, 0o644)
    try:
        os.write(file, f"{time.time():020.6f}\n".encode())
        os.fsync(file)
    finally:
        os.close(file)


@contextmanager
def _asked(
    address: str, timeout: float, anybody: bool = False
) -> Iterator[tuple[socket.socket, float]]:
    began, timeout = time.monotonic(), deadlines.stretched(timeout)
    deadline = began + timeout
    try:
        with clients.connection(address, timeout, anybody) as sock:
            yield sock, deadline
    except TimeoutError as error:
        raise TimeoutError(f"no answer within {round(time.monotonic() - began, 1):g} s") from error
    except OSError as error:
        # Without "[Errno 111]": these words end up in sentences for people.
        raise ConnectionError(error.strerror or str(error)) from error
