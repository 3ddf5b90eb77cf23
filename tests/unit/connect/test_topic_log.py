"""A log is not read while a deposed leader could answer for it."""

from argparse import Namespace
from pathlib import Path

import pytest

from standfast import supervision
from standfast.collector.audit import audit as audit_command
from standfast.collector.audit import refill_command
from standfast.common.servers import questions
from standfast.errors import Failure
from standfastctl import connect
from standfastctl.errors import RemoteError
from standfastctl.tasks.audit import audit
from tests.unit.clock_base import Clock
from tests.unit.verify_base import lab


@pytest.fixture
def waited(monkeypatch):
    """Open a log while kafka1 answers with `view(seconds)`; return when its reader was made."""
    cluster, clock = lab(), Clock()
    began = clock.now
    monkeypatch.setattr(supervision, "time", clock)
    monkeypatch.setattr(connect.servers, "consumer", lambda *_, **__: clock.now - began)

    def read(view, reader=lambda cluster: connect.topic_log(cluster, "trades", 60).consumer):
        def answer(address, _timeout):
            first = address == cluster.brokers["kafka1"]
            leaders = view(clock.now - began) if first else {"trades-0": 2, "trades-eu-0": 2}
            if leaders is None:
                raise TimeoutError
            return {name: questions.Partition(leader, (), ()) for name, leader in leaders.items()}

        monkeypatch.setattr(questions, "kafka_partitions", answer)
        return reader(cluster)

    return read


def test_a_broker_that_still_names_itself_the_leader_stops_the_reading(waited):
    with pytest.raises(RemoteError, match=r"trades-0 .kafka1 says 1, kafka2 says 2, kafka3 says 2"):
        waited(lambda _: {"trades-0": 1})


@pytest.mark.parametrize("topic", ["", "trades"])
def test_it_stops_the_hosts_audits_too(waited, monkeypatch, topic):
    monkeypatch.setattr(connect, "run", lambda *_: '{"partitions": []}')
    with pytest.raises(RemoteError, match="disagree on which of them leads trades-0"):
        waited(lambda _: {"trades-0": 1}, lambda cluster: audit.audit(cluster, topic=topic))


@pytest.mark.parametrize("command", [audit_command, refill_command])
def test_a_host_asks_for_itself(waited, monkeypatch, command):
    config = Namespace(bootstrap=lab().bootstrap.split(","), topics=["trades"], dead_letter="dead")
    config.sink = Namespace(kind="sqlite")
    monkeypatch.setattr(command, "load", lambda _: config)
    options = Namespace(config=Path(), topic=None)
    with pytest.raises(Failure, match=r"which of them leads trades-0 .*standfastctl status"):
        waited(lambda _: {"trades-0": 1}, lambda _: command.run(options))


def test_the_reader_is_made_once_it_has_heard_of_the_new_leader(waited):
    assert waited(lambda seconds: {"trades-0": 1 if seconds < 4 else 2}) == 4


@pytest.mark.parametrize(
    "view", [None, {}, {"trades-0": 2, "trades-eu-0": 1}], ids=["dead", "starting", "other topic"]
)
def test_nothing_else_is_waited_for(waited, view):
    assert waited(lambda _: view) == 0
