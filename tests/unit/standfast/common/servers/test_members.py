"""Who is in a consumer group, as a broker answers it on the wire."""

import socket
import struct
import threading
from collections.abc import Callable, Iterator

import pytest

from standfast.common.protocol.answer import CORRELATION
from standfast.common.servers.members import Member, assigned, members, remove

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


def group(*members: tuple, error: int = 0) -> bytes:
    said = struct.pack(">iih", 0, 1, error) + b"".join(
        map(text, ("c", "Stable", "consumer", "range"))
    )
    said += struct.pack(">i", len(members))
    for instance, client, *given in members:
        said += text("member") + (struct.pack(">h", -1) if instance is None else text(instance))
        said += text(client) + text("/10.0.0.9")
        for content in (b"xyz", *(given or [b"xyz"])):
            said += struct.pack(">i", len(content)) + content
    return said + struct.pack(">i", -(2**31))


def test_the_members_of_a_group_are_named(serve: Serve) -> None:
    port = int(serve().rpartition(":")[2])
    at = serve(coordinator(port), group(("c-kafka1", "standfast"), (None, "other")))
    assert members(["127.0.0.1:1", at], "c") == [
        Member("c-kafka1", "standfast", "10.0.0.9"),
        Member("", "other", "10.0.0.9"),
    ]


def test_a_removal_is_judged_by_the_members_own_error(serve: Serve) -> None:
    port = int(serve().rpartition(":")[2])

    def removed(error: int) -> bool:
        left = struct.pack(">ihi", 0, 0, 1) + text("") + text("c-kafka1") + struct.pack(">h", error)
        return remove([serve(coordinator(port), left)], "c", "c-kafka1")

    assert removed(0)
    assert not removed(25)  # another host was faster
    with pytest.raises(ConnectionError, match=r"c-kafka1 cannot be removed .* error 82"):
        removed(82)


def test_an_answer_that_is_cut_short_is_no_answer(serve: Serve) -> None:
    port = int(serve().rpartition(":")[2])
    at = serve(coordinator(port), group(("c-kafka1", "standfast"))[:-40])
    with pytest.raises(ConnectionError, match="makes no sense"):
        members([at], "c")


def test_a_group_that_cannot_be_described_is_not_taken_for_empty(serve: Serve) -> None:
    port = int(serve().rpartition(":")[2])
    at = serve(coordinator(port), group(error=15))
    with pytest.raises(ConnectionError, match="cannot be described: error 15"):
        members([at], "c")


def test_a_partition_that_is_behind_gets_the_host_of_its_member(serve):
    """By its instance id, or else by its address: a script need not be a static member."""

    def assignment(*numbers):
        topic = text("trades") + struct.pack(f">i{len(numbers)}i", len(numbers), *numbers)
        return struct.pack(">hi", 0, 1) + topic + struct.pack(">i", -1)

    port = int(serve().rpartition(":")[2])
    found = group(("c-kafka3", "a", assignment(4, 5)), (None, "b", assignment(0)))
    at = serve(*[coordinator(port), found] * 2, coordinator(port), group(error=15))
    asked = {"behind": [{"topic": "trades", "partition": n, "host": ""} for n in (0, 1, 5)]}

    def hosts(kafka1):
        found = assigned("c", asked, [at], {"kafka1": kafka1, "kafka3": "10.0.0.3:9092"})
        return [one["host"] for one in found["behind"]], found.get("members")

    assert hosts("10.0.0.9:9092") == (["kafka1", "", "kafka3"], 2)
    assert hosts("10.0.0.91:9092") == (["10.0.0.9", "", "kafka3"], 2)
    assert hosts("10.0.0.9:9092") == (["", "", ""], None)
