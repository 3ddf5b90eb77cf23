"""How much is moved at once, and what a reassignment is refused for."""

from __future__ import annotations

from standfastctl.cluster.reassignment.spread import Copies, Move
from standfastctl.cluster.reassignment.steps import (
    AT_ONCE,
    BYTES,
    STEP,
    copied,
    duration,
    step,
    too_few,
    too_full,
)


def move(number: int, size: int, to: tuple[int, ...] = (4, 2)) -> Move:
    return Move(Copies("trades", number, (1, 2), size), to)


def numbers(moves: list[Move]) -> list[int]:
    return [one.of.number for one in moves]


def test_the_small_ones_go_first() -> None:
    assert numbers(step([move(0, 9), move(1, 2)])) == [1, 0]


def test_a_step_has_few_partitions() -> None:
    assert len(step([move(n, 1) for n in range(3 * AT_ONCE)])) == AT_ONCE


def test_a_large_partition_goes_alone() -> None:
    assert numbers(step([move(0, 2 * BYTES), move(1, 2 * BYTES)])) == [0]
    assert numbers(step([move(0, BYTES // 2), move(1, BYTES)])) == [0]


def test_who_leads_comes_last() -> None:
    assert numbers(step([move(0, 9, (2, 1)), move(1, 2 * BYTES)])) == [1]


def test_copies_come_from_brokers_that_live() -> None:
    moves = [move(0, 9), move(1, 9, (2, 1))]
    assert copied(moves, {2, 3, 4}) == {"trades": {0: ([2], [4])}}


def test_a_topic_needs_as_many_brokers_as_it_has_copies() -> None:
    partitions = [Copies("audit", 0, (1,)), Copies("trades", 0, (1, 2, 3))]
    assert too_few(partitions, 3) == ""
    assert "trades keeps 3 copies" in too_few(partitions, 2)
    assert too_few([], 0) == ""


def test_a_tenth_of_a_disk_stays_free() -> None:
    moves = [move(0, 30), move(1, 30)]
    assert too_full(moves, {4: (100, 70)}) == {}
    assert list(too_full(moves, {4: (100, 69)})) == [4]
    assert list(too_full(moves, {})) == [4]


def test_the_estimate_counts_steps_and_the_busiest_broker():
    assert duration([move(n, 0) for n in range(22)], 100) == 2 * STEP
    assert duration([move(0, 500, (4, 2)), move(1, 300, (5, 2))], 100) == STEP + 8  # 1 sends both
