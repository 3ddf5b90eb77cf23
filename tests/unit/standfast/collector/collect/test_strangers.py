"""Who is in a collector's group, as a broker answers it on the wire."""

import socket
import struct
import threading
from collections.abc import Callable, Iterator

import pytest

from standfast.collector.collect import strangers
from standfast.common.protocol.answer import CORRELATION

Serve = Callable[..., str]


def text(content: str) -> bytes:
    return struct.pack(">h", len(content)) + content.encode()


@pytest.fixture
def serve() -> Iterator[Serve]:
    """Call it with what a broker answers to one request after the other; it returns the address."""
    server = socket.create_server(("127.0.0.1", 0))
    threads: list[threading.Thread] = []

    def answering(*answers: bytes) -> str:
        def answer() -> None:
            for content in answers:
                with server.accept()[0] as client:
                    client.recv(65536)
                    framed = struct.pack(">i", CORRELATION) + content
                    client.sendall(struct.pack(">i", len(framed)) + framed)

        threads.append(threading.Thread(target=answer, daemon=True))
        threads[-1].start()
        return f"127.0.0.1:{port}"

    port = server.getsockname()[1]
    yield answering
    server.close()


def coordinator(port: int) -> bytes:
    return struct.pack(">hi", 0, 1) + text("127.0.0.1") + struct.pack(">i", port)


def group(*members: tuple[str | None, str], error: int = 0) -> bytes:
    said = struct.pack(">iih", 0, 1, error) + b"".join(
        map(text, ("c", "Stable", "consumer", "range"))
    )
    said += struct.pack(">i", len(members))
    for instance, client in members:
        said += text("member") + (struct.pack(">h", -1) if instance is None else text(instance))
        said += text(client) + text("/10.0.0.9") + 2 * struct.pack(">i3s", 3, b"xyz")
    return said + struct.pack(">i", -(2**31))


def test_the_members_of_a_group_are_named(serve: Serve) -> None:
    port = int(serve().rpartition(":")[2])
    at = serve(coordinator(port), group(("c-kafka1", "standfast"), (None, "other")))
    assert strangers.members(["127.0.0.1:1", at], "c") == [
        ("c-kafka1", "standfast at 10.0.0.9"),
        ("", "other at 10.0.0.9"),
    ]


def test_an_answer_that_is_cut_short_is_no_answer(serve: Serve) -> None:
    port = int(serve().rpartition(":")[2])
    at = serve(coordinator(port), group(("c-kafka1", "standfast"))[:-40])
    with pytest.raises(ConnectionError, match="makes no sense"):
        strangers.members([at], "c")


def test_a_group_that_cannot_be_described_is_not_taken_for_empty(serve: Serve) -> None:
    port = int(serve().rpartition(":")[2])
    at = serve(coordinator(port), group(error=15))
    with pytest.raises(ConnectionError, match="cannot be described: error 15"):
        strangers.members([at], "c")


@pytest.mark.parametrize("instance", ["", "other-kafka1"])
def test_a_stranger_is_an_alarm_and_its_leaving_is_told(
    instance: str, capsys: pytest.CaptureFixture[str]
) -> None:
    told, ours, other = strangers.Strangers("c", "c"), ("c-kafka1", "a"), (instance, "b")
    for found in ([ours], [ours, other], [ours, other], [ours], [ours]):
        told.look(found)
    said = [line.partition(">")[2].split(":")[0] for line in capsys.readouterr().err.splitlines()]
    assert said == ["alarm stranger-c", "over stranger-c"]
