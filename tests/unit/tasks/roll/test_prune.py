"""What was put aside goes only when every copy is whole, and somebody agrees."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import DiskSeen
from standfastctl.queries import ask
from standfastctl.tasks.roll import prune
from tests.unit import snapshots_base as captured
from tests.unit import verify_base

LAB = verify_base.lab()
DAMAGED = "/var/lib/kafka/damaged"


def pruned(
    monkeypatch: pytest.MonkeyPatch, name: str, *without: str, asked: Any = None
) -> list[str]:
    """What is removed on kafka1, of a cluster in this state with damaged data there; these machines
    are down for days.
    """
    answers = captured.answers(name)
    disk = DiskSeen(5, 4, 3, "ext4", ())
    answers["machines"]["kafka1"]["disks"][DAMAGED] = vars(disk)
    ran: list[str] = []

    class Free:
        def __init__(self, *_: object) -> None: ...
        def __enter__(self) -> None: ...
        def __exit__(self, *_: object) -> None: ...

    def run(_: Cluster, host: str, command: str, seconds: float = 30) -> str:
        ran.extend([command] if host == "kafka1" and command.startswith("rm") else [])
        return json.dumps({"used": {}, "sets": [], "archives": [], "linked": []})

    def everything(*_: Any) -> dict[str, Any]:
        return answers

    monkeypatch.setattr(connect, "begin", lambda _: replace(LAB, without=frozenset(without)))
    monkeypatch.setattr(connect, "run", run)
    monkeypatch.setattr(ask, "everything", everything)
    monkeypatch.setattr(prune, "rendered", lambda _: captured.SETS)
    monkeypatch.setattr(prune, "Lock", Free)
    monkeypatch.setattr(prune, "agreed", lambda *_: asked(answers))
    try:
        assert prune.main(yes=not asked) == 0
    except SystemExit as ended:
        assert ended.code == 1
    return ran


def test_what_was_put_aside_is_removed(monkeypatch: pytest.MonkeyPatch) -> None:
    assert pruned(monkeypatch, "healthy") == [f"rm -rf {DAMAGED}"]


@pytest.mark.parametrize("name", ["broker-missing", "zookeeper-out-of-sync", "under-min-isr"])
def test_it_stays_while_any_copy_is_missing(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    assert pruned(monkeypatch, name) == []


def test_it_stays_while_a_machine_is_left_out(monkeypatch: pytest.MonkeyPatch) -> None:
    """What that machine lacks, or alone holds, nobody can say."""
    assert pruned(monkeypatch, "healthy", "kafka2") == []


@pytest.mark.parametrize("answer", [True, False])
def test_the_operator_decides(monkeypatch, answer):
    assert bool(pruned(monkeypatch, "healthy", asked=lambda _: answer)) is answer


@pytest.mark.parametrize("change", ["a replica is lost", "more is put aside"])
def test_it_stays_if_the_cluster_changed_during_the_question(monkeypatch, change):
    def asked(answers):
        if change == "a replica is lost":
            answers["topics"] = captured.answers("under-min-isr")["topics"]
        else:
            answers["machines"]["kafka1"]["disks"][DAMAGED]["used"] += 1
        return True

    assert pruned(monkeypatch, "healthy", asked=asked) == []
