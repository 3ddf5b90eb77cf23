"""`standfast.audit.union` under its first name, where a Total has its feeds by id alone."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from standfast.audit import union as by_topic
from standfast.audit.union import FeedTotal, Place, Verdict
from standfast.ranges import Ranges

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from standfast.feed.ledger import Ledger

__all__ = ["FeedTotal", "Place", "Total", "Verdict", "judge", "union"]


@dataclass(slots=True)
class Total:
    """The union of tallies. `streams` has the same by feed and topic, which `judge` needs."""

    partitions: dict[Place, Ranges] = field(default_factory=dict)
    topics: dict[str, str] = field(default_factory=dict)  # topic id to name
    dead: dict[Place, Ranges] = field(default_factory=dict)
    feeds: dict[str, FeedTotal] = field(default_factory=dict)
    held_by_two: int = 0
    conflicts: int = 0
    newest_stored_at: int | None = None
    streams: by_topic.Total = field(default_factory=by_topic.Total)

    @property
    def records(self) -> int:
        """The number of distinct records."""
        return sum(map(len, self.partitions.values()))


def union(tallies: Iterable[Mapping[str, Any]]) -> Total:
    """Add up what `standfast tally` printed on each host (of one and the same consumer)."""
    every = list(tallies)
    # The first release's tallies name no topic for a feed.
    streams = by_topic.union(
        {**one, "feeds": [{"topic": "", **feed} for feed in one["feeds"]]} for one in every
    )
    merged = by_topic.union(
        {**one, "feeds": [{**feed, "topic": ""} for feed in one["feeds"]]} for one in every
    )
    total = Total(
        streams.partitions,
        feeds={feed: of for (feed, _), of in merged.feeds.items()},
        held_by_two=streams.held_by_two,
        conflicts=streams.conflicts,
        newest_stored_at=max(
            filter(None, (one["newest_stored_at"] for one in every)), default=None
        ),
        streams=streams,
    )
    for part in (part for one in every for part in one["partitions"]):
        place = part["topic_id"], part["partition"]
        total.topics[part["topic_id"]] = part["topic"]
        total.dead[place] = total.dead.get(place, Ranges()) | Ranges(part["dead_letters"])
    return total


def judge(total: Total, ledger: Ledger) -> Verdict:
    """Return the verdict on whether the sinks hold each record of the feed's ledger, once."""
    unnamed = (ledger.feed, "") in total.streams.feeds
    return by_topic.judge(total.streams, replace(ledger, topic="") if unnamed else ledger)
