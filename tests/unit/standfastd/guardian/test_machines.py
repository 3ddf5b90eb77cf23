"""A machine is silent only if its kernel takes no connection, and refuses none."""

import socket
from contextlib import ExitStack, contextmanager, suppress

import pytest

from standfastd.guardian import machines
from tests.unit import voters_base
from tests.unit.kafka_base import until


@contextmanager
def unanswered():
    """A port whose backlog is full: the kernel ignores it, as a dead machine would."""
    with socket.create_server(("127.0.0.1", 0), backlog=0) as server, ExitStack() as held:
        with suppress(TimeoutError):
            for _ in range(10):
                held.enter_context(socket.create_connection(server.getsockname(), 0.1))
        yield f"127.0.0.1:{server.getsockname()[1]}"


@pytest.fixture
def watching(monkeypatch):
    monkeypatch.setattr(machines, "CONNECT_SECONDS", 0.05)
    monkeypatch.setattr(machines, "REST_SECONDS", 0.01)
    with ExitStack() as ending:

        def watch(brokers, voters=()):
            it = machines.Machines(brokers, voters)
            ending.callback(it.watch, ())
            it.watch(brokers.keys())
            return it

        yield watch


def test_a_hung_or_stopped_broker_has_a_machine_that_answers(watching):
    with unanswered() as dead, voters_base.silent() as hangs, voters_base.refusing() as stopped:
        it = watching({1: dead, 2: hangs, 3: stopped})
        until(lambda: (it.silent(), it.answering()) == ({1}, {2, 3}), "one is silent")
        it.watch({2})
        assert it.silent() == set()


def test_a_full_backlog_is_no_silence_while_the_machines_voter_answers(watching):
    with unanswered() as full, voters_base.refusing() as voter:
        it, dead, seen = watching({1: full}, [f"1001@{voter}"]), watching({1: full}), set()
        until(lambda: seen.update(it.silent()) or dead._watches[1].misses > 6, "several attempts")
    assert seen == set()


def test_the_machines_are_tried_while_a_look_waits_for_an_election(watching):
    with unanswered() as dead:
        it = watching({1: dead})
        it.watch(())
        with it.watched_if_slow({1}):
            until(it.silent, "it is silent")
