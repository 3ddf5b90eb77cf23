"""What a controller knows of the quorum, and which controller leads it.

Addresses are "ID@HOST:PORT" or "HOST:PORT". A `deadline` is a time.monotonic(). Errors are OSError.
"""

from __future__ import annotations

import socket
import struct
import threading
import time
from contextlib import suppress
from queue import Empty, SimpleQueue
from types import MappingProxyType
from typing import TYPE_CHECKING, NamedTuple

from standfast import clients
from standfast.common.kraft import schemas
from standfast.common.protocol import requests
from standfast.common.protocol.answer import parsed
from standfast.common.protocol.exchange import exchange
from standfast.common.protocol.flexible import Structure, Values

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from standfast.common.protocol.requests import Request

AGAIN = 0.1  # seconds between two requests to a controller, while no leader is confirmed
NOT_LEADER, NOT_CONTROLLER, FENCED_EPOCH, UNKNOWN_EPOCH = 6, 41, 74, 75
INVALID_UPDATE_VERSION = 95  # of a partition, and with Kafka's own reason of a feature
_ERRORS = {
    NOT_LEADER: "it does not lead the quorum",
    31: "this identity is no super user of the controllers",
    NOT_CONTROLLER: "it is not the active controller",
    FENCED_EPOCH: "there is a newer leader epoch",
    UNKNOWN_EPOCH: "it is in an older epoch",
    77: "the broker has another registration",
    INVALID_UPDATE_VERSION: "the partition has changed",
    107: "a member is fenced, is shutting down, or has restarted",
}


class Declined(OSError):
    """A controller answered with Kafka's error `code`."""

    def __init__(self, code: int, why: str | None = None, about: str = "") -> None:
        if not (why and code == INVALID_UPDATE_VERSION):
            why = _ERRORS.get(code, why) or "no reason"
        super().__init__(f"the controller declines{about and ' ' + about}: {why} (error {code})")
        self.code = code


class QuorumState(NamedTuple):
    """What one controller knows. One that does not lead knows only `leader` and `epoch`, and may
    name a dead leader for as long as there is no other.
    """

    leader: int | None
    epoch: int
    is_leader: bool = False
    high_watermark: int = -1  # until a majority has followed this leader
    voters: Mapping[int, int] = MappingProxyType({})  # log end offsets; -1: not heard from
    observers: Mapping[int, int] = MappingProxyType({})  # the same, of the brokers
    # Seconds since a voter or observer last fetched, and since it last had the whole log. One
    # that never did in this epoch is missing.
    fetched_ago: Mapping[int, float] = MappingProxyType({})
    caught_up_ago: Mapping[int, float] = MappingProxyType({})


class Connections:
    """Connections that stay open, for any number of threads."""

    def __init__(self) -> None:
        self._idle: dict[str, socket.socket] = {}
        self._closed = False
        self._lock = threading.Lock()

    def ask(self, address: str, deadline: float, *asked: tuple[Request, Structure]) -> list[Values]:
        """Send requests, each with the layout of its response, in one round trip."""
        if (left := deadline - time.monotonic()) <= 0:
            raise TimeoutError("timed out")
        sock = self._idle.pop(address, None) or clients.connection(address.rpartition("@")[2], left)
        try:
            answers = exchange(sock, deadline, *(request for request, _ in asked))
        except OSError:
            with suppress(OSError):  # else the kernel still delivers it when the network is back
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            sock.close()
            raise
        with self._lock:
            if self._closed or self._idle.setdefault(address, sock) is not sock:
                sock.close()
        return [parsed(answer, layout) for answer, (_, layout) in zip(answers, asked, strict=True)]

    def describe(self, address: str, deadline: float) -> QuorumState:
        """Only the leader answers DescribeQuorum. But every controller refuses a Fetch in epoch 0
        with the leader and the epoch that it knows.
        """
        asked = (
            (requests.describe_quorum(), schemas.DESCRIBE_QUORUM),
            (requests.fetch(0, 0, 0), schemas.FETCH),
        )
        if address in self._idle:
            with suppress(ConnectionError):  # the controller may have restarted since
                return _state(address, *self.ask(address, deadline, *asked))
        return _state(address, *self.ask(address, deadline, *asked))

    def close(self) -> None:
        with self._lock:
            self._closed, idle, self._idle = True, self._idle, {}
        for sock in list(idle.values()):
            sock.close()


def find(
    connections: Connections, addresses: Sequence[str], deadline: float
) -> tuple[str, QuorumState]:
    """Return the address and state of a controller that no other had replaced when the call began.

    A leader that was cut off or paused still calls itself the leader for seconds, so its word is
    not enough: see `confirmed`. All are asked at once, and a silent minority delays nothing. Raises
    ConnectionError as soon as all have answered or refused and none leads, or else TimeoutError.
    """
    heard: SimpleQueue[tuple[str, QuorumState | Exception]] = SimpleQueue()
    done = threading.Event()

    def keep_asking(address: str) -> None:
        while not done.is_set():
            try:
                heard.put((address, connections.describe(address, deadline)))
            except Exception as error:  # noqa: BLE001 - the caller's thread raises it
                heard.put((address, error))
            done.wait(AGAIN)

    states: dict[str, QuorumState] = {}
    first: dict[tuple[str, int], QuorumState] = {}  # a leader's first answer in an epoch
    said = dict.fromkeys(addresses, "")
    for address in said:
        threading.Thread(target=keep_asking, args=(address,), daemon=True).start()
    try:
        while (left := deadline - time.monotonic()) > 0:
            with suppress(Empty):
                address, answer = heard.get(timeout=left)
                states.pop(address, None)
                if isinstance(answer, QuorumState):
                    states[address] = answer
                elif not isinstance(answer, OSError):
                    raise answer
                if not isinstance(answer, TimeoutError):
                    said[address] = _in_words(answer)
                for address, state in states.items():
                    if state.is_leader:
                        earlier = first.setdefault((address, state.epoch), state)
                        if confirmed(state, earlier, states):
                            return address, state
                if all(said.values()) and not any(state.is_leader for state in states.values()):
                    break
    finally:
        done.set()
    why = "; ".join(f"{address} {what or 'does not answer'}" for address, what in said.items())
    raise (ConnectionError if left > 0 else TimeoutError)(f"no active controller: {why}")


def confirmed(state: QuorumState, earlier: QuorumState, states: Mapping[str, QuorumState]) -> bool:
    """Whether a leader's `state` is current. `earlier` is its first answer, and `states` has the
    answers of all by address: none of them from before the question arose.

    A later leader needs a majority in a later epoch. There was none if a majority is still in this
    epoch, or if it has since fetched a record that was written after `earlier`. The second serves
    a client that reaches only the leader, which writes a record once a second. No clock is used.
    """
    if state.leader is None or state.high_watermark < 0:
        return False
    following = [
        address
        for address, other in states.items()
        if (other.leader, other.epoch) == (state.leader, state.epoch)
        and ("@" not in address or int(address.partition("@")[0]) in state.voters)
    ]
    written_since = state.high_watermark > max(earlier.voters.values())
    return 2 * len(following) > len(state.voters) or written_since


def only_partition(response: Values) -> Values:
    """The metadata log's part of a response."""
    if response["error"]:
        raise Declined(response["error"])
    try:
        found: Values = response["topics"][0]["partitions"][0]
    except (IndexError, TypeError) as error:
        raise ConnectionError("an answer that makes no sense: it has no partition") from error
    return found


def _state(address: str, described: Values, fetched: Values) -> QuorumState:
    quorum = only_partition(described)
    if quorum["error"] == NOT_LEADER:
        known = only_partition(fetched).get("leader", {"id": -1, "epoch": 0})
        resigned = address.startswith(f"{known['id']}@")  # it still names itself
        return QuorumState(None if resigned or known["id"] < 0 else known["id"], known["epoch"])
    if quorum["error"]:
        raise Declined(quorum["error"])
    # A broker with a new disk is listed twice for a while: its later fetch counts.
    replicas = sorted(quorum["voters"] + quorum["observers"], key=lambda of: of["fetched"])
    now = replicas[-1]["fetched"]  # the leader gives its clock as its own last fetch
    return QuorumState(
        quorum["leader"],
        quorum["epoch"],
        True,
        quorum["high_watermark"],
        {of["id"]: of["end"] for of in quorum["voters"]},
        {of["id"]: of["end"] for of in quorum["observers"]},
        {of["id"]: (now - of["fetched"]) / 1000 for of in replicas if of["fetched"] >= 0},
        {of["id"]: (now - of["caught_up"]) / 1000 for of in replicas if of["caught_up"] >= 0},
    )


def _in_words(answer: QuorumState | Exception) -> str:
    if not isinstance(answer, QuorumState):
        return f"fails ({getattr(answer, 'strerror', None) or answer})"
    if answer.is_leader:
        return "leads, but no majority confirms it"
    return "knows no leader" if answer.leader is None else f"follows {answer.leader}"
