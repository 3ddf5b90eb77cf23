"""Which machines a command acts on, and that nobody is left out who lives."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from standfast.common.servers import questions
from standfastctl import connect, resume
from standfastctl.cluster.model import Cluster
from standfastctl.connect import inventory, ssh
from standfastctl.errors import CommandError, UsageError
from tests.unit import verify_base


@pytest.fixture(autouse=True)
def anew(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """The lab's inventory, read in each test, and nobody in its network."""
    monkeypatch.delenv("INVENTORY", raising=False)
    monkeypatch.setattr("standfastctl.lab.machine.enter", lambda _: None)
    read_anew()
    yield
    read_anew()


def read_anew() -> None:
    connect.cluster.cache_clear()
    connect.begin.cache_clear()


def without(monkeypatch: pytest.MonkeyPatch, names: str) -> Cluster:
    monkeypatch.setenv(connect.WITHOUT, names)
    read_anew()
    return connect.cluster()


def test_the_machines_that_are_named_are_left_out(monkeypatch: pytest.MonkeyPatch) -> None:
    assert connect.cluster().without == frozenset()
    found = without(monkeypatch, "kafka2, witness1")
    assert list(found.present) == ["kafka1", "kafka3", "witness2"]
    assert found.dead_brokers == {2}


@pytest.mark.parametrize(
    ("names", "says"),
    [
        ("kafak2", "without kafak2: no such machine; did you mean kafka2?"),
        ("db9", "without db9: no such machine; there are kafka1, kafka2"),
        ("kafka1,kafka2,kafka3 witness1 witness2", "excludes every machine"),
    ],
)
def test_what_makes_no_sense_ends_with_a_sentence(
    names: str, says: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(UsageError, match=re.escape(says)):
        without(monkeypatch, names)


def test_a_machine_that_answers_is_not_left_out(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    without(monkeypatch, "kafka2")
    answering: list[str] = []
    monkeypatch.setattr(
        questions, "machines_that_answer", lambda places, _: [p for p in places if p in answering]
    )
    monkeypatch.setattr(ssh, "way", lambda _, name: (f"{name}.example", 2222, False))
    assert connect.begin("roll").without == {"kafka2"}
    assert "kafka1 kafka3 witness1 witness2 db1 app1, without kafka2\n" in capfd.readouterr().err
    for place in ("kafka2.example:2222", "198.18.0.12:9092", "198.18.0.12:2181"):
        answering[:] = [place]
        connect.begin.cache_clear()
        with pytest.raises(CommandError, match="kafka2 can be reached"):
            connect.begin("roll")


@pytest.mark.parametrize(
    ("named", "line"),
    [("kafka2", "standfastctl roll"), ("kafka2,witness1", "standfastctl roll --without=witness1")],
)
def test_the_next_step_leaves_out_only_what_is_off(monkeypatch, named, line):
    without(monkeypatch, named)
    monkeypatch.setattr(ssh, "answer", lambda *_: ["kafka2"])
    with resume.running("roll", [], {}), pytest.raises(CommandError) as refusal:
        connect.begin("roll")
    assert refusal.value.next.endswith(f"run {line}")


def test_no_file_depends_on_who_is_left_out() -> None:
    """Or all others would be due a restart, only because one machine is down."""
    for name in verify_base.lab().present:
        assert verify_base.sets(name, frozenset({"kafka2"})) == verify_base.sets(name), name


def test_outside_a_checkout_there_is_no_default_inventory(monkeypatch):
    monkeypatch.setattr(inventory, "INSTALLED", True)
    with pytest.raises(UsageError, match="--inventory FILE, or make one: standfastctl init"):
        connect.cluster()


def test_a_producer_may_be_left_out_although_it_answers(monkeypatch):
    without(monkeypatch, "app1")
    monkeypatch.setattr(ssh, "answer", lambda _, names: list(names))
    assert connect.begin("deploy to").without == {"app1"}
