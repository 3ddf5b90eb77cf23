"""A drill's ledger, tallies and screen."""

import io
from pathlib import Path
from typing import Any

from rich.console import Console

from standfast.feed.ledger import Ledger
from standfast.ranges import Ranges

ROOT = Path(__file__).resolve().parents[3]
FEED = "drill-1"


def shown(what: object, width: int = 80) -> str:
    console = Console(file=io.StringIO(), width=width)
    console.print(what)
    assert isinstance(console.file, io.StringIO)
    return console.file.getvalue()


def ledger(*pairs: tuple[int, int]) -> Ledger:
    whole = Ranges(pairs)
    return Ledger(FEED, "trades", "generator seed=1", 1, whole, whole)


def tally(
    sequences: list[list[int]],
    offsets: list[list[int]] | None = None,
    *,
    again: list[list[int]] = [],  # noqa: B006 never changed
    conflicts: int = 0,
    feed: str = FEED,
) -> dict[str, Any]:
    """What `standfast tally` prints of a sink with one partition of one feed."""
    offsets = sequences if offsets is None else offsets
    place = {"topic_id": "A", "partition": 0}
    return {
        "kind": "sqlite",
        "newest_stored_at": 1,
        "partitions": [
            {**place, "topic": "trades", "offsets": offsets, "dead_letters": [], "conflicts": []}
        ],
        "feeds": [
            {
                "feed": feed,
                "topic": "trades",
                "sequences": sequences,
                "repeats": sum(b - a + 1 for a, b in again),
                "clashes": 0,
                "repeated_sequences": again,
                "conflicts": conflicts,
                "dead_letter_sequences": [],
                "places": [{**place, "offsets": offsets}],
            }
        ],
    }
