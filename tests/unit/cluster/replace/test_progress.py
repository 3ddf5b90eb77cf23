"""How far a new broker's copies are."""

from __future__ import annotations

from standfastctl.cluster.observed.seen import Partition, TopicSeen, TopicsSeen
from standfastctl.cluster.replace.progress import Progress, progress

SEEN = TopicsSeen(
    {
        "trades": TopicSeen(
            "trades",
            (
                Partition(1, (2, 1, 3), (1, 3)),
                Partition(3, (3, 2, 1), (1, 3, 2)),
                Partition(1, (1, 3), (1, 3)),  # none of broker 2's
            ),
        )
    }
)


def test_what_a_copy_lacks_is_what_those_in_sync_have_more() -> None:
    sizes = {
        1: {("trades", 0): 1000, ("trades", 1): 500, ("trades", 2): 9000},
        3: {("trades", 0): 900},
        2: {("trades", 0): 400, ("trades", 1): 490},
    }
    assert progress(SEEN, sizes, 2) == Progress(copies=2, behind=1, total=1500, left=600)


def test_a_host_that_could_not_be_asked_is_not_a_copy_of_nothing() -> None:
    assert progress(SEEN, {3: {("trades", 0): 900, ("trades", 1): 500}}, 2).left == 900


def test_the_estimate_goes_by_what_came_so_far() -> None:
    first, now = Progress(6, 6, 10**9, 10**9), Progress(6, 4, 10**9, 25 * 10**7)
    assert now.sentence(first, 30) == "2 of 6 copies in sync, 750 MB of 1 GB, about 10 s more"
    assert first.sentence(first, 0) == "0 of 6 copies in sync, 0 B of 1 GB"
