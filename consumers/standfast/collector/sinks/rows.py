"""Records as the rows of a sink's tables, in the order of schema's INSERTs. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from standfast.records import headers_json

if TYPE_CHECKING:
    from collections.abc import Iterator

    from standfast.records import Record

Row = tuple[Any, ...]
NOTHING = (None, None, "[]", None, None, b"")  # an empty record, in the columns of schema.ANY


def columns(r: Record) -> Row:
    """The columns that the tables `records` and `conflicts` have in common."""
    return (
        r.topic_id, r.topic, r.partition, r.offset, r.key, r.value, headers_json(r.headers),
        r.timestamp_ms, r.event_time, r.feed, r.sequence, r.sha256,
    )  # fmt: skip


@dataclass(slots=True)
class Records:
    """Rows of `records` from (record, repeat), each made when it is asked for: a database works on
    the first ones meanwhile. `now` in Unix ms.
    """

    judged: list[tuple[Record, int]]
    now: int
    host: str

    def __len__(self) -> int:
        return len(self.judged)

    def __iter__(self) -> Iterator[Row]:
        return ((*columns(r), self.now, self.host, repeat) for r, repeat in self.judged)


def dead_letter(r: Record, reason: str, now: int, host: str, whole: bool) -> Row:
    """A note of a dead letter; `now` in Unix ms, `whole`: the dead-letter topic has all of it."""
    place = (r.topic_id, r.topic, r.partition, r.offset)
    origin = (r.feed, r.sequence, r.timestamp_ms, now, host)
    return (*place, reason.replace("\0", "?")[:1000], *origin, int(whole))


def canary(r: Record, now: int, consumer: str, host: str) -> Row:
    """A canary's arrival; `now` in Unix ms. Its value is the id of the broker that it went to."""
    token = (r.key or b"").decode("ascii", "replace")[:100].replace("\0", "?")
    broker = int(r.value) if r.value and r.value.isdigit() and len(r.value) < 10 else None
    return (token, r.partition, r.offset, broker, now, consumer, host)
