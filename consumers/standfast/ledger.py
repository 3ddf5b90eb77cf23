"""`standfast.feed.ledger` under its first name, with the pauses that a ledger's times show."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from standfast.feed.ledger import (
    Acknowledgement,
    Ledger,
    LedgerWriter,
    acknowledgements,
    read_head,
    read_ledger,
)

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = [
    "Acknowledgement", "Ledger", "LedgerPauses", "LedgerWriter", "acknowledgements", "pauses",
    "read_head", "read_ledger",
]  # fmt: skip


@dataclass(slots=True)
class LedgerPauses:
    """How long acknowledgements paused, in seconds."""

    longest: float = 0.0
    longest_at: int = 0  # Unix ms: when the longest one ended
    by_partition: dict[int, float] = field(default_factory=dict)
    slowest: float = 0.0  # the slowest single acknowledgement


def pauses(lines: Iterable[Acknowledgement]) -> LedgerPauses:
    """Return the longest pauses within runs. The time between two runs does not count."""
    result = LedgerPauses()
    last: dict[int, int] = {}
    previous: Acknowledgement | None = None
    for line in lines:
        if previous is None or previous.run != line.run:
            last.clear()
        elif (pause := (line.at - previous.at) / 1000) > result.longest:
            result.longest, result.longest_at = pause, line.at
        if line.partition in last:
            pause = (line.at - last[line.partition]) / 1000
            before = result.by_partition.get(line.partition, 0.0)
            result.by_partition[line.partition] = max(before, pause)
        last[line.partition] = line.at
        result.slowest = max(result.slowest, line.latency / 1000)
        previous = line
    return result
