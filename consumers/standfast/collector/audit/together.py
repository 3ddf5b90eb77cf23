"""What the hosts' audits of one collector say together: what is missing, and what is wrong. Pure.

With SQLite each host keeps its own part: what one lacks another may hold.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import reduce
from operator import or_
from typing import Any

from standfast.ranges import Ranges


@dataclass(frozen=True)
class Opened:
    """An open transaction: its first `offset`, and when that was stored (`since`, Unix ms).
    `behind` counts the offsets that readers cannot get until it ends: its own and all later ones.
    """

    offset: int
    since: int | None
    behind: int


@dataclass(frozen=True)
class Partition:
    """What the hosts' audits say of one partition. All Ranges are offsets.

    `first`: where the log begins. `committed`: the group's position.
    `missing`: in the log, below the group's position, and in no sink and no dead letter.
    `waiting`: the same, at or above the group's position.
    `changed`: a sink holds another content. `stray`: a sink holds what the log does not.
    `displaced`: changed, and no sink holds the log's content.
    `several`: two hosts hold it, as after a takeover.
    `gone`: the log deleted it, and it lies above the highest older offset that a sink holds. It is
    empty where no sink holds anything so old.
    `dead`: dead letters that no sink holds by now. `reasons`: the same, by the kind of reason.
    `cut`: dead letters that the log has whole, and the dead-letter topic does not.
    """

    topic: str
    number: int
    first: int
    log: Ranges
    missing: Ranges
    waiting: Ranges
    changed: Ranges
    stray: Ranges
    dead: Ranges
    several: Ranges
    complaint: str = ""
    gone: Ranges = field(default_factory=Ranges)
    cut: Ranges = field(default_factory=Ranges)
    reasons: Mapping[str, Ranges] = field(default_factory=dict)
    open: Opened | None = None
    committed: int = 0
    displaced: Ranges = field(default_factory=Ranges)

    @property
    def good(self) -> bool:
        """Whether the sink holds each record of the log unchanged, or as a whole dead letter, and
        got each record before the log deleted it.
        """
        wrong = self.missing or self.changed or self.stray or self.gone or self.cut
        return not (wrong or self.open or self.complaint)


@dataclass(frozen=True)
class Audit:
    """All partitions; `unasked`: hosts that could not be asked, and why; `new`: hosts whose part of
    the sink has stored nothing yet.
    """

    partitions: tuple[Partition, ...]
    unasked: Mapping[str, str] = field(default_factory=dict)
    new: tuple[str, ...] = ()

    @property
    def good(self) -> bool:
        """Whether every host was asked, and every partition is good."""
        return bool(self.partitions) and not self.unasked and all(p.good for p in self.partitions)


def together(answers: Iterable[Mapping[str, Any]], unasked: Mapping[str, str]) -> Audit:
    """Merge what `standfast audit` printed on each host for one collector into one Audit."""
    rows: dict[tuple[str, int], list[Mapping[str, Any]]] = {}
    new = []
    for answer in answers:
        for row in answer["partitions"]:
            rows.setdefault((row["topic"], row["partition"]), []).append(row)
        if any(row["new"] for row in answer["partitions"]):
            new.append(answer["host"])
    parts = tuple(_partition(topic, n, of) for (topic, n), of in sorted(rows.items()))
    return Audit(parts, dict(unasked), tuple(new))


def _partition(topic: str, number: int, rows: list[Mapping[str, Any]]) -> Partition:
    log = stored = changed = stray = cut = several = Ranges()
    reasons: dict[str, Ranges] = {}
    for row in rows:
        mine = Ranges(row["stored"])
        several |= stored & mine
        stored |= mine
        log |= Ranges(row["log"])
        changed |= Ranges(row["changed"])
        stray |= Ranges(row["stray"])
        cut |= Ranges(row["cut"])
        for kind, offsets in row["dead"].items():
            reasons[kind] = reasons.get(kind, Ranges()) | Ranges(offsets)
    # The hosts looked at different times: judge only the offsets that every host saw.
    start, end = max(row["start"] for row in rows), min(row["end"] for row in rows)
    if start < end:
        seen = Ranges([(start, end - 1)])
        log = log & seen
    else:
        log = Ranges()
    reasons = {kind: left for kind, of in reasons.items() if (left := of - stored)}
    dead = reduce(or_, reasons.values(), Ranges())
    lacking = log - stored - changed - dead
    committed = min(row["committed"] for row in rows)
    below = Ranges([(0, committed - 1)]) if committed else Ranges()
    return Partition(
        topic=topic,
        number=number,
        first=max(row["first"] for row in rows),
        log=log,
        missing=lacking & below,
        waiting=lacking - below,
        changed=changed,
        stray=stray,
        dead=dead,
        several=several,
        complaint="; ".join(sorted({row["complaint"] for row in rows if row["complaint"]})),
        gone=_gone(rows),
        cut=cut & log - stored,
        reasons=reasons,
        open=_open(rows),
        committed=committed,
        displaced=changed - stored,
    )


def _open(rows: list[Mapping[str, Any]]) -> Opened | None:
    # If one host found no open transaction, it has ended meanwhile. Else the latest counts.
    if not all(row["open"] for row in rows):
        return None
    return max((Opened(**row["open"]) for row in rows), key=lambda one: one.offset)


def _gone(rows: list[Mapping[str, Any]]) -> Ranges:
    # Retention may have deleted more between the looks of two hosts: what was there at the first
    # one is judged above.
    first = min(row["first"] for row in rows)
    held = [row["highest"] for row in rows if row["highest"] is not None]
    if not held or max(held) + 1 >= first:
        return Ranges()
    return Ranges([(max(held) + 1, first - 1)])
