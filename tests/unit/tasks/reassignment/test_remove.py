"""What `fab add` and `fab remove` refuse, and that a dry run changes nothing."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest

from standfastctl import connect
from standfastctl.cluster.reassignment.spread import Copies, Move
from standfastctl.tasks.reassignment import add, remove
from standfastctl.tasks.reassignment.movement import Movement
from tests.unit import snapshots_base as captured
from tests.unit import verify_base

LAB = verify_base.lab()


@pytest.fixture(autouse=True)
def cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    """The lab, healthy; nothing may be moved, and no machine be touched."""

    def never(*_: object) -> None:
        pytest.fail("a refusal changed something")

    monkeypatch.setattr(connect, "begin", lambda _: LAB)
    monkeypatch.setattr(Movement, "look", lambda _: captured.seen("healthy"))
    monkeypatch.setattr(Movement, "disks", lambda *_: {})
    monkeypatch.setattr(Movement, "run", never)
    monkeypatch.setattr(connect, "run", never)
    monkeypatch.setattr(add, "deploy", never)


def test_a_voter_is_not_removed(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as ended:
        remove.main("kafka2", clean=False, dry=False, rate="32MB", yes=True)
    assert ended.value.code == 1
    assert "kafka2 has a vote" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("host", "rate", "why"),
    [("kafka9", "32MB", "no such host"), ("witness1", "32MB", "no such host"),
     ("kafka1", "fast", "--rate must be a size")],
)  # fmt: skip
def test_what_makes_no_sense_ends_with_2(
    host: str, rate: str, why: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as ended:
        add.main(host, dry=False, rate=rate, yes=True)
    assert ended.value.code == 2
    assert why in capsys.readouterr().err


@pytest.mark.parametrize(("metadata", "gone"), [("zookeeper", []), ("kraft", [3])])
def test_a_removed_broker_is_unregistered_once_it_has_stopped(metadata, gone, monkeypatch):
    hosts = {**LAB.hosts, "kafka3": replace(LAB.hosts["kafka3"], zookeeper_id=0)}
    monkeypatch.setattr(connect, "begin", lambda _: replace(LAB, hosts=hosts, metadata=metadata))
    done = []
    controllers = SimpleNamespace(unregister=lambda broker, _: done.append(broker))
    monkeypatch.setattr(remove, "Controllers", lambda _: nullcontext(controllers))
    monkeypatch.setattr(remove, "Lock", lambda *_: nullcontext(SimpleNamespace(keep=list)))
    monkeypatch.setattr(remove, "_refuse_a_voter", lambda *_: None)
    monkeypatch.setattr(remove, "_stop", lambda *_: done.append("stopped"))
    monkeypatch.setattr(Movement, "planned", lambda *_: [])
    monkeypatch.setattr(Movement, "run", lambda *_: done.append("drained"))
    monkeypatch.setattr(connect, "run", lambda *_: "its leader lacks trades-0 offsets 1 to 4")
    with pytest.raises(SystemExit):  # not while it keeps records for salvage
        remove.main("kafka3", clean=False, dry=False, rate="32MB", yes=True)
    monkeypatch.setattr(connect, "run", lambda *_: "")
    assert remove.main("kafka3", clean=False, dry=False, rate="32MB", yes=True) == 0
    assert done == ["drained", "stopped", *gone]


def test_on_kraft_a_voters_host_is_sent_to_no_command_that_refuses(monkeypatch, capsys):
    monkeypatch.setattr(connect, "begin", lambda _: replace(LAB, metadata="kraft"))
    with pytest.raises(SystemExit):
        remove.main("kafka2", clean=False, dry=False, rate="32MB", yes=True)
    assert "standfastctl replace" in capsys.readouterr().err


def test_a_dry_run_shows_what_would_be_moved(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    moves = [Move(Copies("trades", n, (1, 2), 2 * 10**9), (3, 2)) for n in range(3)]
    planned: Callable[..., list[Move]] = lambda *_: moves  # noqa: E731
    monkeypatch.setattr(Movement, "planned", planned)
    assert add.main("kafka3", dry=True, rate="32MB", yes=True) == 0
    shown = capsys.readouterr().out
    assert "trades  0-2         kafka1  kafka3   6 GB" in shown
    assert "3 replicas, 6 GB" in shown
    assert "about 3 min" in shown


def test_no_copy_stays_on_a_machine_that_is_down_for_days(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nor is one put there: it could not be filled."""
    healthy, moves = captured.seen("healthy"), list[Move]()
    two = {
        name: replace(of, partitions=tuple(replace(p, replicas=p.replicas[:2]) for p in parts))
        for name, of in healthy.topics.topics.items()
        if (parts := of.partitions)
    }
    seen = replace(healthy, topics=replace(healthy.topics, topics=two))
    monkeypatch.setattr(connect, "begin", lambda _: replace(LAB, without=frozenset({"kafka2"})))
    monkeypatch.setattr(add, "show", lambda _, found, *__: moves.extend(found))
    with pytest.raises(SystemExit):
        add.main("kafka1", dry=True, rate="32MB", yes=True)
    assert "has 3 replicas, and 2 brokers would be left" in capsys.readouterr().err
    monkeypatch.setattr(Movement, "look", lambda _: seen)
    assert add.main("kafka1", dry=True, rate="32MB", yes=True) == 0
    places = {(t.name, n): p.replicas for t in two.values() for n, p in enumerate(t.partitions)}
    places |= {(move.of.topic, move.of.number): move.to for move in moves}
    assert {broker for replicas in places.values() for broker in replicas} == {1, 3}
