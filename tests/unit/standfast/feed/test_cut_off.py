"""A producer leaves a broker that the others count as dead, and nothing else is touched."""

import fcntl
import os
import socket
import subprocess
import sys

import pytest

from standfast import clients
from standfast.common.servers import questions
from standfast.feed import Feed, cut_off
from tests.unit.kafka_base import Kafka


def listing(monkeypatch, lists):
    """Let each broker answer with its list of live brokers. The others do not answer."""

    def answer(address, _timeout):
        if address not in lists:
            raise ConnectionRefusedError
        return questions.Metadata(dict(enumerate(lists[address])), None)

    monkeypatch.setattr(questions, "kafka_metadata", answer)


@pytest.mark.parametrize(
    ("bootstrap", "lists", "found"),
    [
        ("abc", {"a": "abc", "b": "bc", "c": "bc"}, "a"),
        ("a", {"a": "abc", "c": "bc"}, "a"),
        ("abc", {"a": "abc", "b": "abc", "c": "abc"}, ""),
        ("abc", {"a": "abc"}, ""),
        ("abc", {"a": "abc", "b": ""}, ""),
        ("abc", {}, ""),
    ],
    ids=["cut off", "one address", "agreed", "alone", "just started", "all down"],
)
def test_a_broker_is_disowned_only_by_the_word_of_another(monkeypatch, bootstrap, lists, found):
    listing(monkeypatch, lists)
    assert cut_off.disowned(list(bootstrap)) == set(found)


def test_a_feed_that_waits_for_a_disowned_broker_connects_anew(monkeypatch, tmp_path):
    kafka = Kafka(trades=1)
    monkeypatch.setattr(cut_off, "STALL_SECONDS", 0.2)
    listing(monkeypatch, {})
    patient = clients.default_settings("producer") | {"socket.timeout.ms": "60000"}
    with Feed([kafka.bootstrap], "trades", ledger=tmp_path / "ledger", settings=patient) as feed:
        feed.wait_acknowledged(feed.send(b"k", b"one"), timeout=20)
        kafka.silent()
        listing(monkeypatch, {kafka.bootstrap: [kafka.bootstrap, "b:1"], "b:1": ["b:1"]})
        assert feed.wait_acknowledged(feed.send(b"k", b"two"), timeout=20)
        listing(monkeypatch, {})


def test_no_broker_is_asked_while_acknowledgements_come(monkeypatch):
    clock, asked = iter(range(100)), []
    monkeypatch.setattr(cut_off, "time", type("Clock", (), {"monotonic": lambda: next(clock)}))
    monkeypatch.setattr(cut_off, "disowned", lambda brokers: asked.append(brokers) or set())
    watch = cut_off.CutOff(["a"])
    for waiting in [True, True, True, False] * 10:
        watch.look(waiting)
    assert not watch._asking.is_alive()
    assert asked == []


def test_other_connections_and_the_locks_of_files_stay_as_they_are(tmp_path):
    with (
        socket.create_server(("127.0.0.1", 0)) as broker,
        socket.create_server(("127.0.0.1", 0)) as other,
        socket.create_connection(broker.getsockname(), 20) as dropped,
        socket.create_connection(other.getsockname()) as kept,
        (tmp_path / "sink").open("w") as locked,
    ):
        fcntl.lockf(locked, fcntl.LOCK_EX)
        socket.setdefaulttimeout(5)
        try:
            assert cut_off.drop(f"localhost:{broker.getsockname()[1]}")
        finally:
            socket.setdefaulttimeout(None)
        assert dropped.recv(1) == b""
        assert kept.send(b"x") == 1
        assert os.get_blocking(kept.fileno())
        take = (
            "import fcntl, sys; fcntl.lockf(open(sys.argv[1], 'a'), fcntl.LOCK_EX | fcntl.LOCK_NB)"
        )
        tried = subprocess.run(
            [sys.executable, "-c", take, locked.name], capture_output=True, check=False
        )
        assert b"BlockingIOError" in tried.stderr


def test_a_process_that_gets_no_thread_goes_on_and_tries_again(monkeypatch):
    tried = []

    def refuse(thread):
        tried.append(thread)
        raise RuntimeError("can't create new thread at interpreter shutdown")

    monkeypatch.setattr(cut_off, "STALL_SECONDS", 0.0)
    monkeypatch.setattr(cut_off.threading.Thread, "start", refuse)
    watch = cut_off.CutOff(["a"])
    for _ in range(4):
        watch.look(True)
    assert len(tried) == 2
