"""The relay's HTTP server under pressure: its budget for bodies, and its places for connections."""

import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from http.client import HTTPResponse

import pytest

from standfast.relay import server
from tests.unit.kafka_base import until

LARGE = 4 * server.SMALL


class Served:
    """A server with room for one LARGE body and two connections. It holds /held until `go`."""

    def __init__(self, stack):
        self._stack, self.go, self.bodies = stack, threading.Event(), []
        self._sock = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.server = server.Server(self._sock, self._answer, self._check)
        self.pool = stack.enter_context(ThreadPoolExecutor(3))
        stack.callback(self.server._server.close)
        stack.callback(self.server._server.task_dispatcher.shutdown)
        stack.callback(self.server.finish, 5)
        stack.callback(self.go.set)

    def _check(self, request):
        return server.refusal(404, "path", "unknown") if request["PATH_INFO"] == "/no" else None

    def _answer(self, request):
        self.bodies.append(len(request["wsgi.input"].read()))
        assert request["PATH_INFO"] != "/held" or self.go.wait(60)
        return server.response(200, {})

    def until(self, true, what):
        until(lambda: self.server.turn(0.01) or true(), what)

    def done(self, work, *given):
        future = self.pool.submit(work, *given)
        self.until(future.done, "the client")
        return future.result()

    def post(self, length=1, path="/", sent=None, more=""):
        """Connect, and send `sent` bytes of a body; by default all of it."""
        sock = self._stack.enter_context(socket.create_connection(self._sock.getsockname(), 20))
        size = f"Content-Length: {length}" if length else "Transfer-Encoding: chunked"
        head = f"POST {path} HTTP/1.1\r\nHost: localhost\r\n{more}{size}\r\n\r\n".encode()
        self.sending = self.pool.submit(
            sock.sendall, head + bytes(length if sent is None else sent)
        )
        return sock

    def answer(self, sock):
        def read():
            with HTTPResponse(sock) as answer:
                answer.begin()
                answer.read()
                return answer.status, answer.will_close

        return self.done(read)

    def figure(self, name):
        return self.server.figures()[f"relay_{name}"]

    def requests(self):
        return [one.request for one in self.server._channels.values() if one.request]


@pytest.fixture
def served(monkeypatch):
    limits = {"BUDGET": LARGE, "MAX_BODY": LARGE, "MAX_CONNECTIONS": 2}
    for name, value in {**limits, "SPARE_SECONDS": 60, "STALLED_SECONDS": 60}.items():
        monkeypatch.setattr(server, name, value)
    with ExitStack() as stack:
        yield Served(stack)


def test_a_body_beyond_the_budget_waits_unread_while_small_ones_pass(served):
    first = served.post(LARGE, "/held")
    served.until(lambda: served.bodies, "the first body")
    second = served.post(LARGE)
    served.until(lambda: served.figure("waiting_requests"), "the second waits")
    assert served.answer(served.post())[0] == 200
    assert [one.body_bytes_received <= 2 * server.SMALL for one in served.requests()] == [True]
    served.go.set()
    assert [served.answer(sock)[0] for sock in (first, second)] == [200, 200]
    assert served.bodies == [LARGE, 1, LARGE]


def test_a_stalled_body_gives_up_its_bytes_only_when_another_waits(served, monkeypatch):
    stalled = served.post(LARGE, sent=LARGE - 1)
    served.until(lambda: [r for r in served.requests() if r.body_rcv.remain == 1], "the stall")
    with monkeypatch.context() as patch:
        patch.setattr(server, "STALLED_SECONDS", 0)
        served.server.turn(0.01)
        assert served.figure("closed_connections_total") == 0
        second = served.post(LARGE)
        served.until(lambda: served.figure("closed_connections_total"), "the close")
    assert (served.answer(second)[0], stalled.recv(1), served.bodies) == (200, b"", [LARGE])


def test_at_the_limit_the_longest_idle_connection_makes_room(served, monkeypatch):
    held = served.post(path="/held")
    served.until(lambda: served.bodies, "the first request")
    idle = served.post()
    assert served.answer(idle) == (200, False)
    new = served.post(sent=0)
    served.until(served.requests, "the third request")
    monkeypatch.setattr(server, "SPARE_SECONDS", 0)
    served.until(lambda: served.figure("closed_connections_total"), "the close")
    assert (idle.recv(1), served.figure("connections")) == (b"", 2)
    served.go.set()
    new.sendall(b"1")
    assert [served.answer(sock) for sock in (held, new)] == [(200, False)] * 2


def test_beyond_the_limit_an_answer_ends_its_connection(served):
    assert [served.answer(served.post()) for _ in range(4)] == [
        (200, False), (200, False), (200, True), (200, True),
    ]  # fmt: skip


@pytest.mark.parametrize(("length", "path", "status"), [(LARGE, "/no", 404), (LARGE + 1, "/", 413)])
def test_a_refusal_that_the_headers_decide_keeps_no_body(served, length, path, status):
    with served.post(length, path, sent=0, more="Expect: 100-continue\r\n") as sock:
        assert served.answer(sock) == (status, True)
    sock = served.post(length, path, sent=length - 1)
    served.until(lambda: [r for r in served.requests() if r.body_rcv.remain == 1], "the body")
    assert [(len(one.body_rcv), one.granted) for one in served.requests()] == [(0, 0)]
    sock.sendall(b"1")
    assert (served.answer(sock)[0], served.bodies) == (status, [])


@pytest.mark.parametrize(
    ("chunks", "status"),
    [
        (b"%x\r\n%b\r\n0\r\n\r\n" % (LARGE, bytes(LARGE)), 200),
        (b"%x\r\n%b\r\n0\r\n\r\n" % (LARGE + 1, bytes(LARGE + 1)), 413),
        (b"1" * (server.MAX_HEAD + 1), 400),
    ],
    ids=["largest", "too large", "not in chunks"],
)
def test_a_chunked_body_has_the_same_limit(served, chunks, status):
    sock = served.post(0)
    served.sending.result()
    served.done(sock.sendall, chunks)
    assert served.answer(sock)[0] == status


def test_a_request_behind_another_is_asked_for_its_body(served):
    sock = served.post(path="/held")
    served.sending.result()
    sock.sendall(b"POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n")
    served.until(lambda: served.bodies and served.requests(), "the second head")
    served.go.set()
    said = b""
    while b" 100 Continue" not in said:
        said += (more := served.done(sock.recv, 1000))
        assert more
    sock.sendall(b"{}")
    assert (served.answer(sock)[0], served.bodies) == (200, [1, 2])
