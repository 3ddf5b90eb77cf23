"""In which order a machine comes back into a narrowed ensemble: nothing forks on the way."""

from __future__ import annotations

import io
from dataclasses import replace

import pytest
from rich.console import Console

from standfastctl.cluster.observed.seen import Narrowed
from standfastctl.tasks.recovery import ensemble, rejoin
from tests.unit.cluster.recovery.ensemble_base import Seen, inside, there
from tests.unit.verify_base import lab

Steps = list[tuple[str, ...]]


@pytest.fixture
def steps(monkeypatch: pytest.MonkeyPatch) -> Steps:
    """What is done to which machine, in its order."""
    found: Steps = []

    def narrow(_: object, host: str, record: Narrowed) -> None:
        found.append((host, "narrow", " ".join(map(str, record.voters))))

    monkeypatch.setattr(ensemble, "step", lambda _, host, *words: found.append((host, *words)))
    monkeypatch.setattr(ensemble, "narrow", narrow)
    monkeypatch.setattr(ensemble, "serves", lambda *_: None)
    monkeypatch.setattr(rejoin, "_broker", lambda *_: None)
    return found


def rejoined(monkeypatch: pytest.MonkeyPatch, host: str, seen: Seen) -> int:
    monkeypatch.setattr(ensemble, "look", lambda *_, **__: seen)
    return rejoin._rejoin(lab(), Console(file=io.StringIO()), host, False, seen)


def test_who_is_still_out_is_marked_before_anybody_restarts(
    steps: Steps, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen = inside(2, kafka1=there(), kafka3=there(), witness1=there())
    assert rejoined(monkeypatch, "kafka1", seen) == 0
    assert steps == [
        ("kafka3", "leave-out"),
        ("witness1", "leave-out"),
        ("kafka1", "wipe", "--vote"),
        ("kafka1", "narrow", "1 2"),
        ("kafka2", "narrow", "1 2"),
    ]


def test_the_leader_is_restarted_last(steps: Steps, monkeypatch: pytest.MonkeyPatch) -> None:
    """So each majority of the old ensemble shares a voter with each of the new one."""
    assert rejoined(monkeypatch, "kafka1", inside(2, 3, kafka1=there())) == 0
    assert steps == [
        ("kafka1", "wipe"),
        ("kafka1", "narrow", "1 2 3"),
        ("kafka3", "narrow", "1 2 3"),
        ("kafka2", "narrow", "1 2 3"),
    ]


def test_those_that_do_not_serve_with_it_go_back_to_the_ensemble_that_they_had(
    steps: Steps, monkeypatch: pytest.MonkeyPatch
) -> None:
    def serves(_: object, host: str, voters: tuple[int, ...]) -> None:
        if host == "kafka3":
            raise OSError("waited in vain")

    monkeypatch.setattr(ensemble, "serves", serves)
    with pytest.raises(OSError, match="in vain"):
        rejoined(monkeypatch, "kafka1", inside(2, 3, kafka1=there()))
    assert steps[-2:] == [("kafka3", "narrow", "1 2 3"), ("kafka3", "narrow", "2 3")]


def test_an_empty_voter_that_begins_to_follow_is_asked_for_its_checksum(
    steps: Steps, monkeypatch: pytest.MonkeyPatch
) -> None:
    def look(_: object, after: int, at: int) -> Seen:
        checksum = 4711 if at == 9 else None
        follows = there(mode="follower", members=frozenset({1, 2, 3, 4, 5}), logged=9)
        return {name: replace(of, at=checksum) for name, of in inside(2, kafka1=follows).items()}

    monkeypatch.setattr(ensemble, "look", look)
    first = inside(2, kafka1=there(holds=False, logged=-1))
    assert rejoin._rejoin(lab(), Console(file=io.StringIO()), "kafka1", False, first) == 0


def test_a_voter_is_formatted_for_the_cluster_that_it_joins(
    steps: Steps, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen = inside(2, kafka1=there(cluster="another"))
    seen["kafka2"] = replace(seen["kafka2"], cluster="-id")
    assert rejoined(monkeypatch, "kafka1", seen) == 0
    assert steps[0] == ("kafka1", "wipe", "--vote", "--cluster-id=-id")
