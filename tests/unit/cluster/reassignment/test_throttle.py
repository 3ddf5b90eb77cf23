"""A limit is forgotten once all copies of its topic are in sync."""

from __future__ import annotations

import pytest

from standfastctl.cluster.observed.seen import Partition, TopicSeen, TopicsSeen
from standfastctl.cluster.reassignment.throttle import COPIES, forgotten
from tests.unit.snapshots_base import changed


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
        "standfastctl add kafka1: it takes the limits away",
    )
    assert "how fast copies are filled is still limited: trades" in found.line
