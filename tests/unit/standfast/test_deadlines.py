"""Slow is not dead: deadlines follow the round trip and the answers that arrive."""

from __future__ import annotations

from concurrent.futures import Future

import pytest

from standfast import clients, deadlines
from standfast.deadlines import Deadline


@pytest.fixture(autouse=True)
def fast_link(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(deadlines, "_round_trips", {})


def run(answer: float | None, now: float, limit: float = 120) -> Deadline:
    deadline = Deadline(limit)
    if answer is not None:
        deadline.elapsed = lambda: answer
        deadline.heard("kafka1")
    deadline.elapsed = lambda: now
    return deadline


def test_silence_counts_once_the_others_were_far_quicker() -> None:
    assert run(answer=0.5, now=4).conclusive()
    assert not run(answer=3, now=8).conclusive()
    assert run(answer=3, now=10).conclusive()
    assert not run(answer=None, now=100).conclusive()
    assert not run(answer=0.5, now=4, limit=2).conclusive()


def test_a_machine_that_is_alive_is_waited_for() -> None:
    deadline, answer = run(answer=0.5, now=30), Future()
    deadline.expect(answer, lambda: False)
    assert deadline.conclusive()
    deadline.expect(answer)
    assert not deadline.conclusive()


def test_a_long_round_trip_stretches_deadlines_and_clients() -> None:
    def setup() -> int:
        conf = clients._made(lambda conf, logger: conf, clients.ADMIN_SETTINGS, ["127.0.0.1:1"], {})
        return int(conf["socket.connection.setup.timeout.ms"])

    assert setup() == 1500
    deadlines.note("kafka1", 0.4)
    assert setup() == 5500
    assert not run(answer=0.5, now=10).conclusive()
