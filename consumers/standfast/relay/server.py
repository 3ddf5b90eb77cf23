"""The HTTP server, waitress: its limits, a loop that the caller turns, and a graceful stop.

The caller's thread reads requests and THREADS others answer them, so a slow client holds no thread.
"""

from __future__ import annotations

import json
import logging
import socket
from collections.abc import Callable, Iterable
from http import HTTPStatus
from typing import Any

from waitress import utilities, wasyncore
from waitress.channel import HTTPChannel
from waitress.server import BaseWSGIServer, create_server

from standfast import clients
from standfast.supervision import turns

MAX_BODY = 4 * 2**20  # bytes
MAX_HEAD = 16 * 2**10  # bytes of the request line and the HTTP headers
# A body is read up to this size before it is refused: a client that is cut off while it sends sees
# a reset instead of the 413, and retries.
MAX_READ = 16 * MAX_BODY
MAX_CONNECTIONS = 256
IDLE_SECONDS = 120
THREADS = 16  # so many requests can share one sync of the disk
TOO_LARGE = f"is over {MAX_BODY:,} bytes: split the batch"

Response = tuple[str, list[tuple[str, str]], bytes]  # status line, headers, body


def response(status: int, content: object, *headers: tuple[str, str]) -> Response:
    """A response with a JSON body."""
    body = json.dumps(content).encode() + b"\n"
    own = [("Content-Type", "application/json"), ("Content-Length", str(len(body)))]
    return f"{status} {HTTPStatus(status).phrase}", [*own, *headers], body


def refusal(status: int, place: str, what: str, *headers: tuple[str, str]) -> Response:
    """An error response: where the fault is, what it is, and the remedy."""
    return response(status, {"place": place, "error": what}, *headers)


class _HttpError(utilities.Error):
    """One of waitress's own refusals, in the relay's format."""

    def __init__(self, error: utilities.Error) -> None:
        self.code, self.body = error.code, error.body

    def to_response(self, ident: str | None = None) -> Any:
        if self.code == 413:
            return refusal(413, "body", TOO_LARGE)
        if self.code == 431:
            return refusal(431, "request", f"its headers reach {MAX_HEAD:,} bytes: send fewer")
        what = f"{self.body[:200].rstrip('.')}: send HTTP/1.1, with a Content-Length or chunked"
        return refusal(400, "request", what)


class _Channel(HTTPChannel):
    """One connection."""

    request: Any  # the one that is being read
    requests: Any  # those that are read, and not yet answered

    def send_continue(self) -> None:
        # waitress would ask for the body of a request that has none or is refused, and wait for it.
        if not self.request.completed:
            super().send_continue()

    def service(self) -> None:
        if self.requests[0].error:
            self.requests[0].error = _HttpError(self.requests[0].error)
        super().service()


class Server:
    """Serves `answer(environ)` on a listening socket, for as long as `turn` is called."""

    def __init__(self, sock: socket.socket, answer: Callable[[dict[str, Any]], Response]) -> None:
        def application(environ: dict[str, Any], start: Callable[..., object]) -> Iterable[bytes]:
            status, headers, body = answer(environ)
            start(status, headers)
            return [b"" if environ["REQUEST_METHOD"] == "HEAD" else body]

        logging.getLogger("waitress").handlers = clients.log("relay").handlers
        logging.getLogger("waitress.queue").disabled = True  # a line for each request that waits
        self._sockets: dict[int, Any] = {}
        server = create_server(
            application,
            self._sockets,
            sockets=[sock],
            ident="standfast",
            threads=THREADS,
            connection_limit=MAX_CONNECTIONS + 2,  # it counts the listener and a pipe of its own
            channel_timeout=IDLE_SECONDS,
            cleanup_interval=5,
            max_request_header_size=MAX_HEAD,
            max_request_body_size=MAX_READ,
            inbuf_overflow=MAX_BODY + 1,  # a valid request needs no temporary file
            recv_bytes=2**16,
            log_socket_errors=False,
        )
        assert isinstance(server, BaseWSGIServer)  # as there is one socket
        server.channel_class = _Channel
        self._server: Any = server  # the stubs mistype its active_channels

    def turn(self, seconds: float) -> None:
        """Accept, read and write what is ready, waiting at most `seconds` for anything to be."""
        wasyncore.loop(seconds, use_poll=True, map=self._sockets, count=1)

    def finish(self, seconds: float) -> int:
        """Stop listening and answer the requests under way. Returns how many were not in time."""
        wasyncore.dispatcher.close(self._server)  # its own close() ends the threads' pipe too
        channels = self._server.active_channels
        for _ in turns(seconds, every=0):
            self.turn(0.05)
            for channel in list(channels.values()):
                if not (channel.request or channel.requests or channel.total_outbufs_len):
                    channel.handle_close()
            if not channels:
                break
        return len(channels)
