"""What rolls leave behind: what runs, is staged, was last good, and one more are kept."""

from __future__ import annotations

from typing import Any

import pytest

from standfastctl.cluster.roll.stale import stale

KAFKA = "/opt/standfast/kafka"


def left(used: str, *sets: str, archives: str = "", linked: str = "") -> dict[str, Any]:
    """A machine with sets of Kafka, the oldest first, each naming an archive of its own: "a" is a
    set, and names /opt/standfast/kafka/A.
    """
    return {
        "used": {"kafka": list(used)},
        "sets": [
            {"service": "kafka", "name": s, "at": float(n), "archives": [f"{KAFKA}/{s.upper()}"]}
            for n, s in enumerate(sets)
        ],
        "archives": [f"{KAFKA}/{name}" for name in archives],
        "linked": [f"{KAFKA}/{name}" for name in linked],
    }


@pytest.mark.parametrize(
    ("there", "gone"),
    [
        (left("b", "a", "b"), []),  # one more
        (left("c", "a", "b", "c"), ["a"]),  # the newest of the others
        (left("abc", "a", "b", "c"), []),  # good, current and staged: all in use
        (left("ad", "a", "b", "c", "d"), ["b"]),  # what runs may be the oldest
        (left("c", "a", "b", "c", archives="ABC"), ["a", "A"]),
        (left("c", "a", "b", "c", archives="ABC", linked="A"), ["a"]),
        # Nobody knows which archive a process uses whose set is gone.
        (left("x", "a", "b", archives="ABX"), ["a"]),
        (left("", archives="A"), ["A"]),
    ],
)
def test_what_is_removed(there: dict[str, Any], gone: list[str]) -> None:
    places = {name: f"{KAFKA}/{name}" for name in "ABC"}
    wanted = [places.get(name, f"/etc/standfast/kafka/{name}") for name in gone]
    assert stale(there) == wanted


def test_each_service_keeps_its_own() -> None:
    there = left("b", "a", "b")
    there["sets"] += [{"service": "probe", "name": "a", "at": 0.0, "archives": []}]
    assert stale(there) == []
