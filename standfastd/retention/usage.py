"""What each topic holds, how fast it grows, and how far its readers are behind.

`standfastctl topics` prints this, and the probe publishes it. None stands for what is not known.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from standfast.common.formats import few, place_of, topic_of
from standfastd.retention import rule
from standfastd.servers.retention import is_bookkeeping

if TYPE_CHECKING:
    from standfastd.retention.log import Log

Number = TypeVar("Number", int, float)
MOST_MARKERS = 10  # a lag of up to so many offsets may be transaction markers alone


@dataclass(frozen=True)
class Usage:
    """`records` and each reader's `lag` count offsets. `bytes` is the size of one replica, and
    `oldest` the timestamp (Unix ms) of the first record.
    """

    partitions: int
    records: int | None
    bytes: int | None
    records_per_second: float | None
    oldest: int | None
    lag: dict[str, int | None] | None


class Ends(NamedTuple):
    """The high watermarks by topic id and partition, `at` a time.monotonic()."""

    at: float
    offsets: Mapping[tuple[str, str], int]


def ends_of(log: Log) -> Ends:
    """Ask for the high watermarks, after `Log.look`."""
    at, found = time.monotonic(), log.offsets(log.partitions)
    return Ends(at, {(log.partitions[name].topic_id, name): end for name, end in found.items()})


def positions(
    log: Log, policy: rule.Policy, hosts: Mapping[str, int], names: Collection[str]
) -> dict[str, dict[str, int]]:
    """Return each reader's committed offsets in these partitions, 0 where it has none. Of a
    collector with a group on each host, the slowest live host counts. Raises OSError.
    """
    required = {group: of for group, of in policy.required.items() if not is_bookkeeping(group)}
    commits = {group: of for group, of in log.all_commits().items() if not is_bookkeeping(group)}
    dead = [host for host, number in hosts.items() if number not in log.live()]
    ids = {place_of(name): log.partitions[name].topic_id for name in names}
    found: dict[str, dict[str, int]] = defaultdict(dict)
    for (topic, number), needs in rule.needs(rule.Policy(required), commits, ids, dead, 0).items():
        for need in sorted(needs, reverse=True):
            reader = rule.holder(need.group) if need.group in required else need.group
            found[reader][f"{topic}-{number}"] = need.offset
    return dict(sorted(found.items()))


def usage(
    log: Log, policy: rule.Policy, hosts: Mapping[str, int], canary: str, before: Ends, now: Ends
) -> tuple[dict[str, Usage], list[str]]:
    """Return the users' topics, and why anything is unknown. The rate is from `before` to `now`."""
    by_topic: dict[str, list[str]] = defaultdict(list)
    for name in log.partitions:
        if not name.startswith("__") and topic_of(name) != canary:
            by_topic[topic_of(name)].append(name)
    names, complaints = [name for its in by_topic.values() for name in its], []
    ends = {name: end for (_, name), end in now.offsets.items()}
    starts = {n: at for n, at in log.offsets(names, first=True).items() if n in ends}
    counts = {name: max(0, ends[name] - start) for name, start in starts.items()}
    grown = {
        key[1]: (end - before.offsets[key]) / (now.at - before.at)
        for key, end in now.offsets.items()
        if before.offsets.get(key, end + 1) <= end
    }
    oldest = log.first_timestamps([name for name, count in counts.items() if count])
    if silent := [name for name in names if name not in counts]:
        complaints.append(f"no leader answers for {few(sorted(silent))}")
    sizes: dict[str, int] = {}
    try:
        for (topic, number), size in (one for disk in log.disks() for one in disk.copies.items()):
            sizes[f"{topic}-{number}"] = max(size, sizes.get(f"{topic}-{number}", 0))
    except OSError as error:
        complaints.append(f"the sizes are unknown: {error}")
    lags: dict[str, dict[str, int | None]] | None = None
    try:
        lags = _lags(log, positions(log, policy, hosts, names), by_topic, starts, ends)
    except OSError as error:
        complaints.append(f"the readers are unknown: {error}")
    found = {}
    for topic, its in sorted(by_topic.items()):
        times = [oldest.get(name, -1) for name in its if counts.get(name) != 0]
        first = min(times, default=-1)
        found[topic] = Usage(
            len(its), _total(counts, its), _total(sizes, its), _total(grown, its),
            first if first >= 0 else None, None if lags is None else lags.get(topic, {}),
        )  # fmt: skip
    return found, complaints


def _lags(
    log: Log, readers: Mapping[str, Mapping[str, int]], by_topic: Mapping[str, list[str]],
    starts: Mapping[str, int], ends: Mapping[str, int],
) -> dict[str, dict[str, int | None]]:  # fmt: skip
    """Return the lag by topic and reader."""
    found: dict[str, dict[str, int | None]] = defaultdict(dict)
    for reader, offsets in readers.items():
        spans = {n: (max(at, starts[n]), ends[n]) for n, at in offsets.items() if n in starts}
        lag = {name: max(0, end - at) for name, (at, end) in spans.items()}
        short = {name: span for name, span in spans.items() if 0 < lag[name] <= MOST_MARKERS}
        lag |= dict.fromkeys(log.without_records(short), 0)
        for topic in set(map(topic_of, offsets)):
            found[topic][reader] = _total(lag, by_topic[topic])
    return found


def _total(figures: Mapping[str, Number], names: Collection[str]) -> Number | None:
    """Return the sum of these partitions' figures, or None if one lacks."""
    return sum(figures[name] for name in names) if figures.keys() >= {*names} else None
