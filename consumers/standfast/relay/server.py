"""The HTTP server, waitress: its limits, a loop that the caller turns, and a graceful stop.

The caller's thread reads requests and THREADS others answer them, so a slow client holds no thread.
Large bodies share BUDGET: one that does not fit is not read yet, so its client waits.
"""

from __future__ import annotations

import json
import logging
import socket
import time
from collections.abc import Callable, Iterable
from functools import partial
from http import HTTPStatus
from operator import attrgetter
from typing import Any

from waitress import utilities, wasyncore
from waitress.channel import HTTPChannel
from waitress.parser import HTTPRequestParser
from waitress.server import BaseWSGIServer, create_server
from waitress.task import WSGITask

from standfast import clients
from standfast.supervision import turns

MAX_BODY = 4 * 2**20  # bytes
MAX_HEAD = 16 * 2**10  # bytes of the request line and the HTTP headers
# A body is read up to this size before it is refused: a client that is cut off while it sends sees
# a reset instead of the 413, and retries.
MAX_READ = 16 * MAX_BODY
BUDGET = 4 * MAX_BODY  # bytes of the large bodies that are being read or answered
SMALL = 2**16  # bytes of a body that are read outside the budget
MAX_CONNECTIONS = 256
IDLE_SECONDS = 120
# While others wait for its place or its bytes, a connection is closed after so long a silence:
SPARE_SECONDS = 1  # between requests
STALLED_SECONDS = 5  # within a request
THREADS = 16  # so many requests can share one sync of the disk
TOO_LARGE = f"is over {MAX_BODY:,} bytes: split the batch"

Response = tuple[str, list[tuple[str, str]], bytes]  # status line, headers, body
Environ = dict[str, Any]  # a WSGI request; HTTP_head has its headers as they were sent


def response(status: int, content: object, *headers: tuple[str, str]) -> Response:
    """A response with a JSON body."""
    body = json.dumps(content).encode() + b"\n"
    own = [("Content-Type", "application/json"), ("Content-Length", str(len(body)))]
    return f"{status} {HTTPStatus(status).phrase}", [*own, *headers], body


def refusal(status: int, place: str, what: str, *headers: tuple[str, str]) -> Response:
    """An error response: where the fault is, what it is, and the remedy."""
    return response(status, {"place": place, "error": what}, *headers)


def _own_refusal(error: utilities.Error) -> Response:
    """One of waitress's own refusals, in the relay's format."""
    if error.code == 413 and "max_body" in error.body:
        return refusal(413, "body", TOO_LARGE)
    if error.code == 431:
        return refusal(431, "request", f"its headers reach {MAX_HEAD:,} bytes: send fewer")
    remedy = "send HTTP/1.1 with a Host, such as localhost, and a Content-Length or chunks"
    return refusal(400, "request", f"{error.body[:200].rstrip('.')}: {remedy}")


class _Answer(utilities.Error):
    """A refusal that waitress sends without asking the application. It closes the connection."""

    def __init__(self, refused: Response) -> None:
        self._refused = refused

    def to_response(self, ident: str | None = None) -> Any:
        return self._refused


class _Dropped:
    """In place of the buffer of a body that is refused."""

    def append(self, data: bytes) -> None:
        pass

    def close(self) -> None:
        pass

    def __len__(self) -> int:
        return 0


class _Request(HTTPRequestParser):
    """One request. If its body is large or not sent yet, its headers are checked first."""

    body_rcv: Any
    headers: dict[str, str]
    checked = False
    refused: Response | None = None
    granted = 0  # its bytes of the budget

    def __init__(self, channel: _Channel) -> None:
        super().__init__(channel.adj)
        self._channel = channel

    def parse_header(self, header_plus: bytes) -> None:
        super().parse_header(header_plus)
        self.headers["head"] = header_plus.decode("latin-1")  # waitress drops names with a _

    def received(self, data: bytes) -> int:
        consumed, body = super().received(data), self.body_rcv
        if body is None or self.error:
            return consumed
        if not self.checked and (self.expect_continue or self.body_bytes_received > SMALL):
            self.checked = True
            task = WSGITask(self._channel, self)  # type: ignore[arg-type]  # the stubs mistype it
            self.refused = self._channel.owner.check(task.get_environment())
        if self.checked and not self.refused and max(self.content_length, len(body)) > MAX_BODY:
            self.refused = refusal(413, "body", TOO_LARGE)
        if self.refused:
            body.buf, self.granted = _Dropped(), 0
            self.completed |= self.expect_continue  # its client waits with the body
        return consumed

    @property
    def wanted(self) -> int:
        """The bytes of the budget for which it waits."""
        if self.granted or self.refused or self.body_bytes_received <= SMALL:
            return 0
        return self.content_length or MAX_BODY


class _Channel(HTTPChannel):
    """One connection."""

    request: Any  # the one that is being read
    requests: Any  # those that are read, and not yet answered

    def __init__(self, owner: Server, *given: Any, **more: Any) -> None:
        self.owner = owner
        super().__init__(*given, **more)

    def parser_class(self, _: object) -> _Request:  # type: ignore[override]
        return _Request(self)

    @property
    def waits(self) -> bool:
        """Whether its request waits for the budget."""
        return self.request is not None and self.request.wanted > 0

    def readable(self) -> bool:
        return super().readable() and not self.waits

    def silent(self) -> bool:
        """Whether the relay has waited for this client for so long that another may go first."""
        seconds = STALLED_SECONDS if self.request or self.total_outbufs_len else SPARE_SECONDS
        return not (self.requests or self.waits) and time.time() - self.last_activity > seconds

    def service(self) -> None:
        request = self.requests[0]
        if request.refused or request.error:
            request.error = _Answer(request.refused or _own_refusal(request.error))
        if self.owner.crowded:  # else clients that are never idle would keep the others out
            request.headers["CONNECTION"] = "close"
        super().service()


class Server:
    """Serves `answer(environ)` on a listening socket, for as long as `turn` is called.

    `check(environ)` returns the refusal that follows from a request's headers, or None.
    """

    def __init__(
        self,
        sock: socket.socket,
        answer: Callable[[Environ], Response],
        check: Callable[[Environ], Response | None],
    ) -> None:
        def application(environ: Environ, start: Callable[..., object]) -> Iterable[bytes]:
            status, headers, body = answer(environ)
            start(status, headers)
            return [b"" if environ["REQUEST_METHOD"] == "HEAD" else body]

        logging.getLogger("waitress").handlers = clients.log("relay").handlers
        logging.getLogger("waitress.queue").disabled = True  # a line for each request that waits
        logging.getLogger("waitress").addFilter(
            lambda line: "connection limit" not in str(line.msg)
        )
        self.check = check
        self._closed = 0  # connections, to make room for others
        self._sockets: dict[int, Any] = {}
        server = create_server(
            application,
            self._sockets,
            sockets=[sock],
            ident="standfast",
            threads=THREADS,
            # It counts the listener and a pipe. One more shows that a client wants a place.
            connection_limit=MAX_CONNECTIONS + 3,
            channel_timeout=IDLE_SECONDS,
            cleanup_interval=5,
            max_request_header_size=MAX_HEAD,
            max_request_body_size=MAX_READ,
            inbuf_overflow=MAX_READ,  # never a temporary file
            recv_bytes=2**16,
            log_socket_errors=False,
        )
        assert isinstance(server, BaseWSGIServer)  # as there is one socket
        server.channel_class = partial(_Channel, self)  # type: ignore[assignment]
        self._server: Any = server
        self._channels: dict[int, _Channel] = server.active_channels  # type: ignore[assignment]

    @property
    def crowded(self) -> bool:
        """Whether there are more connections than the limit, so that no other is accepted."""
        return len(self._channels) > MAX_CONNECTIONS

    def figures(self) -> dict[str, float]:
        """The server's metrics, by name."""
        return {
            "relay_connections": len(self._channels),
            "relay_closed_connections_total": self._closed,
            "relay_waiting_requests": sum(one.waits for one in self._channels.values()),
        }

    def turn(self, seconds: float) -> None:
        """Accept, read and write what is ready, waiting at most `seconds` for anything to be."""
        wasyncore.loop(seconds, use_poll=True, map=self._sockets, count=1)
        channels = list(self._channels.values())
        if self.crowded:
            self._close_silent(channels)
        if waiting := [channel for channel in channels if channel.waits]:
            self._grant(waiting, channels)

    def _grant(self, waiting: list[_Channel], channels: list[_Channel]) -> None:
        """Share out what is left of the budget, to those first that have waited longest."""
        requests = [one for c in channels for one in (*c.requests, c.request) if one]
        left = BUDGET - sum(request.granted for request in requests)
        for channel in sorted(waiting, key=attrgetter("last_activity")):
            if (wanted := channel.request.wanted) > left:
                self._close_silent([c for c in channels if c.request and c.request.granted])
                return
            channel.request.granted, channel.last_activity = wanted, time.time()
            left -= wanted

    def _close_silent(self, channels: list[_Channel]) -> None:
        """Close the one that has been silent longest, if any. It has no complete request."""
        if silent := [channel for channel in channels if channel.connected and channel.silent()]:
            min(silent, key=attrgetter("last_activity")).handle_close()
            self._closed += 1

    def finish(self, seconds: float) -> int:
        """Stop listening and answer the requests under way. Returns how many were not in time."""
        wasyncore.dispatcher.close(self._server)  # its own close() ends the threads' pipe too
        channels = self._channels
        for _ in turns(seconds, every=0):
            self.turn(0.05)
            for channel in list(channels.values()):
                if not (channel.request or channel.requests or channel.total_outbufs_len):
                    channel.handle_close()
            if not channels:
                break
        return len(channels)
