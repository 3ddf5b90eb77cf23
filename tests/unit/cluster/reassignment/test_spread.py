"""Any cluster is spread evenly, by the fewest bytes that this takes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from itertools import combinations

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from standfastctl.cluster.observed.seen import Partition, TopicSeen, TopicsSeen
from standfastctl.cluster.reassignment.spread import Copies, Move, drain, in_turn, spread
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
from standfastctl.cluster.reassignment.throttle import COPIES, forgotten
from tests.unit.snapshots_base import changed

TOPICS = ("trades", "__consumer_offsets", "audit")


@st.composite
def clusters(draw: st.DrawFn, brokers: int = 6, partitions: int = 7) -> list[Copies]:
    """Up to three topics over some of the brokers 1, 2, …, as history may have left them."""
    found = []
    for topic in TOPICS[: draw(st.integers(1, 3))]:
        copies = draw(st.integers(1, 3))
        for number in range(draw(st.integers(1, partitions))):
            order = draw(st.permutations(range(1, brokers + 1)))
            found.append(Copies(topic, number, tuple(order[:copies]), draw(st.integers(0, 50))))
    return found


def after(partitions: Iterable[Copies], moves: Iterable[Move]) -> list[Copies]:
    """The partitions once the moves are done."""
    to = {(move.of.topic, move.of.number): move.to for move in moves}
    return [replace(of, replicas=to.get((of.topic, of.number), of.replicas)) for of in partitions]


def apart(partitions: Iterable[Copies], brokers: Iterable[int], most: int | None = None) -> int:
    """How many copies more the fullest broker holds than the emptiest; `most` copies of each
    partition count: of its first one, who leads.
    """
    held = Counter(b for of in partitions for b in of.replicas[:most])
    counts = [held[b] for b in brokers]
    return max(counts) - min(counts)


def each_topic(partitions: Sequence[Copies]) -> list[list[Copies]]:
    return [found for topic in TOPICS if (found := [p for p in partitions if p.topic == topic])]


def size(moves: Iterable[Move]) -> int:
    return sum(move.size for move in moves)


@given(clusters(), st.integers(3, 6))
@settings(deadline=None, max_examples=40)
def test_no_broker_holds_more_than_one_copy_more_than_another(
    partitions: list[Copies], count: int
) -> None:
    racks = dict.fromkeys(range(1, count + 1), "")
    found = after(partitions, spread(partitions, racks))
    for some in (found, *each_topic(found)):
        assert apart(some, racks) <= 1
    for old, new in zip(partitions, found, strict=True):
        assert len(set(new.replicas)) == len(old.replicas)
        assert set(new.replicas) <= racks.keys()


@given(clusters(), st.integers(3, 6))
@settings(deadline=None, max_examples=40)
def test_a_second_run_plans_nothing(partitions: list[Copies], count: int) -> None:
    racks = dict.fromkeys(range(1, count + 1), "")
    assert spread(after(partitions, spread(partitions, racks)), racks) == []


@given(clusters(), st.integers(3, 6))
@settings(deadline=None, max_examples=40)
def test_leaders_are_even_in_each_topic(partitions: list[Copies], count: int) -> None:
    racks = dict.fromkeys(range(1, count + 1), "")
    found = after(partitions, spread(partitions, racks))
    for some in each_topic(found):
        assert apart(some, racks, most=1) <= 1
    if len({len(of.replicas) for of in partitions}) == 1:
        assert apart(found, racks, most=1) <= 1


def least(partitions: Sequence[Copies], brokers: Sequence[int]) -> int:
    """The fewest bytes that an even spread needs, found by trying every one of them."""
    totals = {(0,) * len(brokers): 0}
    for topic in each_topic(partitions):
        inside = {(total, (0,) * len(brokers)): cost for total, cost in totals.items()}
        for of in topic:
            further: dict[tuple[tuple[int, ...], tuple[int, ...]], int] = {}
            for (total, mine), cost in inside.items():
                for chosen in combinations(range(len(brokers)), len(of.replicas)):
                    new = sum(brokers[i] not in of.replicas for i in chosen)
                    key = (plus(total, chosen), plus(mine, chosen))
                    bytes_ = cost + new * of.size
                    further[key] = min(bytes_, further.get(key, bytes_))
            inside = further
        totals = {}
        for (total, mine), cost in inside.items():
            if max(mine) - min(mine) <= 1:
                totals[total] = min(cost, totals.get(total, cost))
    return min(cost for total, cost in totals.items() if max(total) - min(total) <= 1)


def plus(counts: tuple[int, ...], chosen: Iterable[int]) -> tuple[int, ...]:
    return tuple(n + (i in set(chosen)) for i, n in enumerate(counts))


# Two copies of 78 bytes, or three of 77.
CLOSE = [
    *(Copies("trades", n, (1, 2), size) for n, size in enumerate((37, 37, 0))),
    Copies("__consumer_offsets", 0, (1, 2, 3), 41),
    Copies("__consumer_offsets", 1, (1, 2, 4), 41),
    Copies("__consumer_offsets", 2, (1, 3, 4), 3),
    Copies("audit", 0, (1,), 41),
]


@given(clusters(brokers=4, partitions=4), st.integers(3, 4))
@example(CLOSE, 4)
@settings(deadline=None, max_examples=60)
def test_no_even_spread_moves_fewer_bytes(partitions: list[Copies], count: int) -> None:
    brokers = range(1, count + 1)
    assert size(spread(partitions, dict.fromkeys(brokers, ""))) == least(partitions, brokers)


@given(clusters(), st.data())
@settings(deadline=None, max_examples=40)
def test_what_is_left_after_an_interruption_is_no_more_than_was_planned(
    partitions: list[Copies], data: st.DataObject
) -> None:
    racks = dict.fromkeys(range(1, 6), "")
    moves = spread(partitions, racks)
    done = moves[: data.draw(st.integers(0, len(moves)))]
    assert size(done) + size(spread(after(partitions, done), racks)) == size(moves)


@given(clusters(), st.lists(st.sampled_from("abcd"), min_size=6, max_size=6))
@settings(deadline=None, max_examples=40)
def test_a_rack_holds_one_copy_where_there_are_racks_enough(
    partitions: list[Copies], names: list[str]
) -> None:
    racks = dict(enumerate(names, start=1))
    for of in after(partitions, spread(partitions, racks)):
        used = Counter(racks[b] for b in of.replicas)
        if len(of.replicas) <= len(set(names)):
            assert max(used.values()) == 1
        else:
            assert used.keys() == set(names)


@given(clusters())
@settings(deadline=None, max_examples=40)
def test_equal_racks_are_filled_evenly(partitions: list[Copies]) -> None:
    racks = {1: "a", 2: "a", 3: "b", 4: "b", 5: "c", 6: "c"}
    found = after(partitions, spread(partitions, racks))
    for some in (found, *each_topic(found)):
        assert apart(some, racks) <= 1


@given(clusters(), st.sampled_from(range(1, 7)))
@settings(deadline=None, max_examples=40)
def test_a_drain_moves_the_copies_of_that_broker_alone(
    partitions: list[Copies], leaving: int
) -> None:
    racks = {b: "" for b in range(1, 7) if b != leaving}
    moves = drain(partitions, racks)
    for old, new in zip(partitions, after(partitions, moves), strict=True):
        assert leaving not in new.replicas
        assert len(set(new.replicas)) == len(old.replicas)
        assert set(old.replicas) - {leaving} <= set(new.replicas)
    assert size(moves) == sum(of.size for of in partitions if leaving in of.replicas)


@pytest.mark.parametrize("work", [spread, drain])
def test_a_partition_needs_as_many_brokers_as_it_has_copies(
    work: Callable[..., list[Move]],
) -> None:
    with pytest.raises(ValueError):
        work([Copies("trades", 0, (1, 2, 3))], {1: "", 2: ""})


def test_three_brokers_give_a_fourth_its_share_and_take_it_back() -> None:
    three = [
        Copies(topic, n, tuple((n + i) % 3 + 1 for i in range(3)), 100)
        for topic, count in (("trades", 8), ("__consumer_offsets", 48))
        for n in range(count)
    ]
    there = spread(three, dict.fromkeys(range(1, 5), ""))
    assert size(there) == (8 + 48) * 3 // 4 * 100  # a quarter of all copies
    assert all(move.filled in ([], [4]) for move in there)
    four = after(three, there)
    back = drain(four, dict.fromkeys(range(1, 4), ""))
    assert size(back) == size(there)
    assert apart(after(four, back), (1, 2, 3), most=1) <= 1


def test_each_broker_leads_the_canarys_partition_of_its_own_place() -> None:
    three = [Copies("canary", n, ((1, 2, 3) * 2)[n : n + 3]) for n in range(3)]
    assert in_turn(three, (1, 2, 3)) == []
    four = after([*three, Copies("canary", 3, (4, 1, 2))], in_turn(three, (1, 2, 3, 4)))
    assert [of.replicas for of in four] == [(1, 2, 3), (2, 3, 4), (3, 4, 1), (4, 1, 2)]
    back = after(four, in_turn(four, (1, 2, 3)))
    assert [of.replicas[0] for of in back] == [1, 2, 3, 1]
    three_live = after(four, in_turn(four, (1, 2, 3, 4), dead={2}))
    assert [of.replicas for of in three_live] == [(1, 3, 4), (3, 4, 1), (3, 4, 1), (4, 1, 3)]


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
    assert "trades has 3 replicas" in too_few(partitions, 2)
    assert too_few([], 0) == ""


def test_a_tenth_of_a_disk_stays_free() -> None:
    moves = [move(0, 30), move(1, 30)]
    assert too_full(moves, {4: (100, 70)}) == {}
    assert list(too_full(moves, {4: (100, 69)})) == [4]
    assert list(too_full(moves, {})) == [4]


def test_the_estimate_counts_steps_and_the_busiest_broker():
    assert duration([move(n, 0) for n in range(22)], 100) == 2 * STEP
    assert duration([move(0, 500, (4, 2)), move(1, 300, (5, 2))], 100) == STEP + 8  # 1 sends both


@pytest.mark.parametrize(
    ("isr", "own", "found"),
    [
        ((1, 2, 4), {COPIES[1]: "0:4"}, ["trades"]),
        ((1, 2), {COPIES[1]: "0:4"}, []),  # the copy is on its way
        ((1, 2, 4), {"retention.ms": "1"}, []),
    ],
)
def test_what_is_forgotten(isr: tuple[int, ...], own: dict[str, str], found: list[str]) -> None:
    trades = TopicSeen("trades", (Partition(1, (1, 2, 4), isr),), own=own)
    assert forgotten(TopicsSeen({"trades": trades})) == found


def test_the_status_says_who_takes_it_away() -> None:
    found = changed(
        "healthy", lambda a: a["topics"]["topics"]["trades"]["own"].update({COPIES[1]: "0:1"})
    )
    assert (found.state, found.next) == (
        "full",
        "standfastctl add kafka1: it removes the throttle",
    )
    assert "a replication throttle is still set on trades" in found.line
