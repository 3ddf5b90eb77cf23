"""Hold the group's offsets against the sink's own positions, and go back where the sink has.

A committed offset says where the consumer was, not what the sink still has. So each commit also
says which position the sink had reached. A sink below that was restored, or failed over. A sink
that has reached it and is below the offset was passed by `standfastctl move-consumer`.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from standfast.collector.sinks.position import Partition, Position, Step
from standfast.common.formats import few
from standfast.records import last_of_each
from standfast.supervision import HOUR, Sparing, alarm, say

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

    from standfast.collector.collect.config import Config
    from standfast.collector.collect.positions import Commit, Positions
    from standfast.collector.sinks.base import Sink
    from standfast.records import Place, Record

CHECK_SECONDS = 2.0  # how often a sink is asked for its positions, whether records come or not
START = Position(0)


def resume_at(group: Commit, sink: Position | None, handler: bool) -> Position | None:
    """Return the position to go back to, or None to read on from the group's offset.

    A handler's effects may exist without the sink's notes: a script applied them, or an earlier
    release whose notes were pruned. So it goes back only below what a sink with positions had.
    """
    if handler and (sink is None or group.reached is None):
        return None
    sink, at = sink or START, group.position
    reached = at.offset if group.reached is None else min(group.reached, at.offset)
    # With the sink's epoch the client asks the leader where that epoch ended, and goes back there.
    if sink.offset < reached or 0 <= sink.epoch < at.epoch:
        return Position(min(sink.offset, at.offset), sink.epoch)
    return None


def placed(group: Commit | None, sink: Position | None, handler: bool) -> Position:
    """Return the position that the sink gets: its own, or the group's offset if it is passed."""
    at = sink or START
    if group is None or resume_at(group, sink, handler):
        return at
    return Position(max(at.offset, group.position.offset), at.epoch)


class SinkPositions:
    """Where this collector left the sink, in each partition that it has located there."""

    def __init__(self, config: Config, positions: Positions) -> None:
        self._config, self._positions = config, positions
        self._left: dict[Place, tuple[str, Position]] = {}  # with the topic's id
        self._check_at = 0.0
        self._hourly = Sparing(HOUR)

    def unlocated(self, places: Iterable[Place]) -> set[Place]:
        """Return those of the partitions of which nothing may be stored before `locate`."""
        return {p for p in places if p not in self._left and p[0] != self._config.canary}

    def forget(self, places: Iterable[Place] | None = None) -> None:
        """Locate these partitions again, or all."""
        for place in list(self._left if places is None else places):
            self._left.pop(place, None)
        self._check_at = 0.0

    def is_due(self) -> bool:
        """Whether it is time for `check`. True once in CHECK_SECONDS."""
        if due := time.monotonic() >= self._check_at:
            self._check_at = time.monotonic() + CHECK_SECONDS
        return due

    def check(self, sink: Sink) -> None:
        """Raise WentBack unless the sink is where it was left. Raises Unavailable."""
        if left := {(topic_id, p[1]): at for p, (topic_id, at) in self._left.items()}:
            sink.check(left)

    def steps(self, records: Sequence[Record]) -> dict[Partition, Step]:
        """Return how storing these records moves the sink's positions."""
        found = {}
        for last in last_of_each(records):
            topic_id, left = self._left.get(last.place, ("", START))
            if topic_id == last.topic_id:  # else it is the canary's, or a deleted topic's
                found[topic_id, last.partition] = Step(left, Position(last.offset + 1, last.epoch))
        return found

    def stored(self, records: Sequence[Record]) -> None:
        """Note that the sink has committed `steps(records)`."""
        names = {record.topic_id: record.topic for record in records}
        for (topic_id, number), step in self.steps(records).items():
            self._left[names[topic_id], number] = topic_id, step.left.advanced(step.ends)

    def locate(
        self, sink: Sink, places: set[Place], ids: Mapping[str, str],
        drop: Callable[[Collection[Place]], None],
    ) -> None:  # fmt: skip
        """Give the sink a position in these partitions, and seek to it where it is behind the
        group. `drop` gets the partitions that are read again. Raises Unavailable; the next attempt
        then seeks in all of them again.
        """
        keys = {place: (ids[place[0]], place[1]) for place in sorted(places)}
        commits, handler = self._positions.commits(places), bool(self._config.handler)
        sink.existed = sink.existed or any(commit.reached for commit in commits.values())

        def choose(found: Mapping[Partition, Position]) -> dict[Partition, Position]:
            return {k: placed(commits.get(p), found.get(k), handler) for p, k in keys.items()}

        found = sink.locate({keys[p]: c.position.offset for p, c in commits.items()}, choose)
        back = {
            place: to
            for place, commit in commits.items()
            if (to := resume_at(commit, found.get(keys[place]), handler))
        }
        drop(back)
        self._positions.start_at({p: back.get(p, c.position) for p, c in commits.items()}, back)
        chosen = choose(found)
        self._left |= {place: (key[0], chosen[key]) for place, key in keys.items()}
        self._report(sink, {place: (commits[place], to) for place, to in back.items()})

    def _report(self, sink: Sink, back: Mapping[Place, tuple[Commit, Position]]) -> None:
        if not back:
            return
        name = self._config.name
        where = few(
            [f"{t}/{n} from {c.position.offset} to {to.offset}" for (t, n), (c, to) in back.items()]
        )
        what = f"{sink.name} is behind the group of {name}, which goes back to it: {where}"
        if any(commit.reached for commit, _ in back.values()) and self._hourly.now("back", ""):
            alarm(f"sink-back-{name}", what)
        else:
            say(what, priority=4)
