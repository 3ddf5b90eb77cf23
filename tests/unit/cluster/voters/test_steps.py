"""From some voters to others: no two majorities that count at one time are without a common one."""

from __future__ import annotations

from itertools import combinations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from standfastctl.cluster.recovery.ensemble import Refused
from standfastctl.cluster.voters.steps import Voters, members, steps, unknown


def voters(*numbers: int) -> Voters:
    return frozenset((number, f"10.0.0.{number}") for number in numbers)


ENSEMBLES = st.frozensets(st.integers(1, 9), min_size=3, max_size=5).map(lambda n: voters(*n))


def ahead(running: list[Voters], wanted: Voters) -> list[Voters]:
    found = steps(running, wanted)
    assert not isinstance(found, Refused), found
    return found


def share_one(*lists: Voters) -> bool:
    """Whether each majority of each of these lists has a voter in common with each other one."""
    majorities = [set(m) for of in lists for m in combinations(of, len(of) // 2 + 1)]
    return all(a & b for a, b in combinations(majorities, 2))


@settings(deadline=None)
@given(ENSEMBLES, ENSEMBLES)
def test_majorities_share_a_voter_while_some_know_the_new_list_and_some_the_old(
    old: Voters, wanted: Voters
) -> None:
    now = old
    for then in ahead([old], wanted):
        assert share_one(now, then)
        assert len(then) >= min(len(old), len(wanted)), "fewer may die than before or after"
        now = then
    assert now == wanted


@settings(deadline=None)
@given(ENSEMBLES, ENSEMBLES, ENSEMBLES, st.data())
def test_interrupted_anywhere_it_goes_on_whatever_the_inventory_says_now(
    old: Voters, wanted: Voters, another: Voters, data: st.DataObject
) -> None:
    """Between two steps some voters run with one list and some with the next: no third one comes
    before all have the same.
    """
    path = [old, *ahead([old], wanted)]
    at = data.draw(st.integers(0, len(path) - 1))
    between = path[at : at + 2]
    first, *rest = [*ahead(between, another), another]
    assert first in between or len(between) == 1
    assert share_one(*between, first)
    for now, then in zip([first, *rest], rest, strict=False):
        assert share_one(now, then)


def test_two_at_once_could_elect_two_leaders() -> None:
    """What the steps are for."""
    assert not share_one(voters(1, 2, 3), voters(1, 2, 3, 4, 5))
    assert not share_one(voters(1, 2, 3, 4, 5), voters(1, 2, 3, 4, 6))


def test_new_voters_come_before_old_ones_go() -> None:
    three, five = voters(1, 2, 3), voters(1, 2, 3, 4, 5)
    assert ahead([three], five) == [voters(1, 2, 3, 4), five]
    assert ahead([five], three) == [voters(1, 2, 3, 4), three]
    assert ahead([three], voters(1, 2, 4)) == [voters(1, 2, 3, 4), voters(1, 2, 4)]
    assert ahead([five], five) == []


@pytest.mark.parametrize(
    ("running", "wanted", "why"),
    [
        ([], voters(1, 2, 3), "no ZooKeeper serves"),
        ([voters(1, 2, 3), voters(1, 2, 3, 4, 5)], voters(1, 2, 3), "more than one voter apart"),
        ([voters(1, 2), voters(1, 2, 3), voters(1, 2, 4)], voters(1, 2, 3), "1 2, 1 2 3 and 1 2 4"),
        ([voters(1, 2, 3)], voters(1, 2) | {(3, "10.0.0.9")}, "voter 3 votes at 10.0.0.3"),
        ([voters(1, 2, 3)], voters(1, 2) | {(9, "10.0.0.3")}, "10.0.0.3 is voter 3"),
    ],
)
def test_what_cannot_be_done_one_by_one_is_refused(
    running: list[Voters], wanted: Voters, why: str
) -> None:
    found = steps(running, wanted)
    assert isinstance(found, Refused)
    assert why in found.why


def test_the_voters_are_read_from_what_a_server_answers() -> None:
    conf = ["clientPort=2181", "server.1=10.0.0.1:2888:3888:participant", "server.2=10.0.0.2:1:2"]
    assert members(conf) == voters(1, 2)
    assert members(["This ZooKeeper instance is not currently serving requests"]) == frozenset()


def test_a_broker_must_know_two_of_the_voters_that_are_left() -> None:
    connect = "10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181"
    assert not unknown(connect, 2181, voters(2, 3, 4))
    assert unknown(connect, 2181, voters(3, 4, 5))
