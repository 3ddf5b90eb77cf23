"""How far a machine's clock is off, where its answers take long."""

from __future__ import annotations

import pytest

from standfastctl.cluster.health.machines import clock
from standfastctl.verify import machines
from tests.unit.verify_base import lab

LAB = lab()


class Time:
    """A machine whose clock is right, and that takes so many seconds for each answer."""

    def __init__(self, *takes: float) -> None:
        self.takes, self.now = list(takes), 1000.0

    def time(self) -> float:
        return self.now

    monotonic = time

    def run(self, *_: object, **__: object) -> str:
        takes = self.takes.pop(0) if len(self.takes) > 1 else self.takes[0]
        self.now += takes
        return str(self.now)


@pytest.mark.parametrize(
    ("takes", "asked", "known"),
    [((0.1,), 1, True), ((3.0, 3.0, 3.0, 0.4), 4, True), ((3.0,), 11, False)],
    ids=["at once", "busy for a while", "busy all the time"],
)
def test_a_busy_machine_is_asked_again(
    takes: tuple[float, ...], asked: int, known: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    busy = Time(*takes)
    monkeypatch.setattr(machines, "time", busy)
    monkeypatch.setattr(machines, "run", busy.run)
    machine = LAB.hosts["kafka1"]
    found = machines.clock(LAB, machine)
    assert round(busy.now - 1000, 3) == round(sum((*takes, *[takes[-1]] * asked)[:asked]), 3)
    assert (clock("kafka1", {"kafka1": found}) == []) == known
