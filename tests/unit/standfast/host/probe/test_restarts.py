"""A unit that dies again and again is an alarm, until it stays up."""

from __future__ import annotations

import pytest

from standfast.host.probe.restarts import Restarts, Rounds

Looks = list[tuple[float, int]]  # seconds, and what systemd counts by then


@pytest.mark.parametrize(
    ("looks", "alarms"),
    [
        pytest.param([(0, 0), (10, 1), (20, 2)], [], id="two"),
        pytest.param([(0, 0), (10, 1), (20, 2), (30, 3)], [3], id="three"),
        pytest.param([(0, 0), (10, 7)], [7], id="seven-between-two-looks"),
        pytest.param([(0, 50), (10, 50), (20, 52)], [], id="those-before-the-first-look"),
        pytest.param([(0, 0), (10, 2), (620, 3), (630, 4)], [], id="not-within-ten-minutes"),
        pytest.param([(0, 0), (10, 2), (605, 3)], [3], id="within-ten-minutes"),
        pytest.param([(0, 0), (10, 3), (20, 6), (600, 90)], [3], id="said-ten-minutes-ago"),
        pytest.param([(0, 0), (10, 3), (615, 5), (620, 6)], [3, 3], id="and-said-again"),
        pytest.param([(0, 0), (10, 3), (9_000, 3)], [3], id="it-is-over"),
        pytest.param([(0, 9), (10, 0), (20, 2)], [], id="started-by-hand-and-twice-since"),
        pytest.param([(0, 9), (10, 1), (20, 3)], [3], id="started-by-hand-and-thrice-since"),
    ],
)
def test_three_restarts_within_ten_minutes_are_an_alarm(looks: Looks, alarms: list[int]) -> None:
    unit = Restarts()
    assert [often for at, count in looks if (often := unit.look(count, at))] == alarms


def test_a_restarted_unit_is_named(capfd: pytest.CaptureFixture[str]) -> None:
    counts = {"kafka.service": 0, "consumer-a.service": 0}
    rounds = Rounds(list(counts), lambda _units: dict(counts))
    rounds.turn(0.0)
    counts["consumer-a.service"] = 3
    rounds.turn(10.0)
    rounds.turn(600.0)
    rounds.turn(611.0)
    rounds.turn(621.0)
    said = capfd.readouterr().err.splitlines()
    assert [line.partition(" was ")[0] for line in said] == [
        "<2>alarm restarts-consumer-a: consumer-a.service",
        "<2>over restarts-consumer-a: consumer-a.service runs for 10 minutes",
    ]
