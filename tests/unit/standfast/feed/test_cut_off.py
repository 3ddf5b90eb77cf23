"""A producer leaves a broker that the others count as dead, and nothing else is touched."""

import fcntl
import json
import os
import socket
import subprocess
import sys
from contextlib import closing
from types import SimpleNamespace

import pytest

from standfast import clients
from standfast.common.servers import connections, questions
from standfast.feed import Feed, cut_off
from tests.unit.kafka_base import Kafka, until


class Brokers:
    """Each answers with its list of live brokers. The others do not answer."""

    def __init__(self, monkeypatch, lists):
        self.lists, self.asked = lists, []
        monkeypatch.setattr(cut_off, "STALL_SECONDS", 0.0)
        monkeypatch.setattr(cut_off, "ASK_SECONDS", 0.002)
        parse = lambda names: (questions.Metadata(dict(enumerate(names)), None), {})  # noqa: E731
        kept = SimpleNamespace(kafka_answer=self._answer, close=lambda: None)
        asking = SimpleNamespace(Kept=lambda: kept, parse_metadata=parse)
        monkeypatch.setattr(cut_off, "questions", asking)

    def _answer(self, address, *_):
        self.asked.append(address)
        if address not in self.lists:
            raise ConnectionRefusedError
        return self.lists[address]


@pytest.mark.parametrize(
    ("bootstrap", "learned", "lists", "found"),
    [
        ("abc", "", {"a": "abc", "b": "bc", "c": "bc"}, "a"),
        ("a", "", {"a": "abc", "c": "bc"}, "a"),
        ("a", "abc", {"b": "bc", "c": "bc"}, "a"),
        ("abc", "abc", {"a": "abc", "b": "abc", "c": "abc"}, ""),
        ("abc", "abc", {"a": "abc"}, ""),
        ("x", "abc", {"x": "abc"}, ""),
        ("abc", "abc", {"a": "abc", "b": ""}, ""),
        ("abc", "abc", {}, ""),
    ],
    ids=["cut off", "one address", "dead", "agreed", "slow", "alias", "just started", "all down"],
)
def test_a_broker_is_left_once_and_only_by_the_word_of_another(
    monkeypatch, bootstrap, learned, lists, found
):
    brokers, dropped = Brokers(monkeypatch, lists), []
    monkeypatch.setattr(cut_off, "drop", dropped.append)
    monkeypatch.setattr(cut_off, "AGAIN_SECONDS", 1e9)
    with closing(cut_off.CutOff(list(bootstrap), {}, {1: None})) as watch:
        named = {at: {"nodename": at, "source": "learned"} for at in learned}
        watch.statistics = json.dumps({"brokers": named})
        until(lambda: watch.look() or min(map(brokers.asked.count, "abc")) > 3, "all are asked")
    assert dropped == list(found)


def test_a_feed_that_waits_for_a_disowned_broker_connects_anew(monkeypatch, tmp_path):
    kafka, brokers = Kafka(trades=1), Brokers(monkeypatch, {})
    patient = clients.default_settings("producer") | {"socket.timeout.ms": "60000"}
    with Feed([kafka.bootstrap], "trades", ledger=tmp_path / "ledger", settings=patient) as feed:
        feed.wait_acknowledged(feed.send(b"k", b"one"), timeout=20)
        kafka.silent()
        brokers.lists = {kafka.bootstrap: [kafka.bootstrap, "b:1"], "b:1": ["b:1"]}
        assert feed.wait_acknowledged(feed.send(b"k", b"two"), timeout=30)


@pytest.mark.parametrize(("stays", "linger", "asks"), [(0, 0, 0), (1, 0, 1), (1, 100_000, 0)])
def test_brokers_are_asked_only_while_one_record_waits_whatever_others_do(
    monkeypatch, stays, linger, asks
):
    clock, waiting = iter(range(100)), dict.fromkeys(range(stays))
    monkeypatch.setattr(cut_off, "time", SimpleNamespace(monotonic=lambda: next(clock)))
    monkeypatch.setattr(cut_off.CutOff, "_ask", lambda *_: None)
    watch = cut_off.CutOff(["a"], {"linger.ms": str(linger)}, waiting)
    for record in range(1, 10):
        waiting[record] = None
        watch.look()
        del waiting[record]
    assert len(watch._threads) == asks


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
            assert connections.drop(f"localhost:{broker.getsockname()[1]}")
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
    monkeypatch.setattr(cut_off, "ASK_SECONDS", 0.0)
    watch = cut_off.CutOff(["a"], {}, {1: None})
    for _ in range(3):
        watch.look()
    assert len(tried) == 2
