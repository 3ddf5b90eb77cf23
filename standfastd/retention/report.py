"""What a turn of retention reports: who holds how much, since when, and how long the disks last."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, NamedTuple

from standfast.common.formats import few, place_of, topic_of
from standfastd.retention import rule

if TYPE_CHECKING:
    from standfastd.retention.log import Log

LARGEST = 4000  # characters, to fit a commit's metadata
DAY_SECONDS = 86_400


class Held(NamedTuple):
    """`need` keeps a partition's offsets from `first` to before `end`, which are old enough. The
    first is `age` seconds old.
    """

    partition: str
    need: rule.Need
    first: int
    end: int
    age: float


@dataclass(frozen=True)
class Hold:
    """`holder` keeps so many `records` of these `topics` beyond their retention, for `seconds`
    now. `bytes` is an estimate, for one replica.
    """

    holder: str
    why: str
    topics: str
    records: int
    bytes: int
    seconds: int


@dataclass(frozen=True)
class Report:
    """`holds` has the largest first. While they last, the first disk is full in `disk_days`.
    `trouble` says why the turn could not delete.
    """

    holds: tuple[Hold, ...] = ()
    disk_days: float | None = None
    trouble: str = ""

    def dump(self, **more: object) -> str:
        """Return it as JSON with `more` keys, and with as many holds as fit."""
        values = {**asdict(self), "trouble": self.trouble[:500], **more}
        while len(text := json.dumps(values, separators=(",", ":"))) > LARGEST:
            values["holds"] = values["holds"][:-1]
        return text


def summary(
    log: Log, held: Sequence[Held], spans: Mapping[str, tuple[int, int, float]],
    limits: Mapping[str, float], refused: Collection[str],
) -> Report:  # fmt: skip
    """`spans` has each partition's start, end and the age of its first record; `limits` its
    retention in seconds. The leaders `refused` to delete in some. Raises OSError.
    """
    trouble = f"the leaders of {few(sorted(refused))} did not delete" if refused else ""
    by_holder: dict[str, dict[str, Held]] = defaultdict(dict)
    # Of a consumer's groups the one that is furthest behind speaks; of two, the one that reads.
    for one in sorted(held, key=lambda one: (one.first, one.need.why != rule.UNREAD), reverse=True):
        by_holder[rule.holder(one.need.group)][one.partition] = one
    for its in by_holder.values():
        for name in log.without_records({n: (one.first, one.end) for n, one in its.items()}):
            del its[name]
    if not (growing := {name for its in by_holder.values() for name in its}):
        return Report(trouble=trouble)
    disks = log.disks()
    sizes = {
        n: max((disk.copies.get(place_of(n), 0) for disk in disks), default=0) for n in growing
    }
    by_reason: dict[tuple[str, str], dict[str, Held]] = defaultdict(dict)
    for holder, its in by_holder.items():
        for name, one in its.items():
            by_reason[holder, one.need.why][name] = one
    holds = []
    for (holder, why), its in by_reason.items():
        counts = {name: one.end - one.first for name, one in its.items()}
        oldest = max(its.values(), key=lambda one: one.age)
        size = sum(sizes[n] * counts[n] // (spans[n][1] - spans[n][0]) for n in its)
        topics = few(sorted({topic_of(name) for name in its}), 3)
        seconds = int(oldest.age - limits[oldest.partition])
        holds.append(Hold(holder, why, topics, sum(counts.values()), size, seconds))
    days = []
    for disk in disks:
        rate = sum(
            disk.copies.get(place_of(name), 0) / max(1.0, spans[name][2]) for name in growing
        )
        days += [round(disk.free / rate / DAY_SECONDS, 2)] if rate else []
    holds.sort(key=lambda hold: (-hold.bytes, hold.holder))
    return Report(tuple(holds), min(days, default=None), trouble)
