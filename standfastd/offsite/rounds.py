"""A round: copy what is new in every partition, and then for a while the bases."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from standfast.common.formats import few, topic_of
from standfast.records import GENERATION
from standfast.supervision import say, turns
from standfastd.offsite import bases, cut
from standfastd.offsite.brokers import TRANSACTIONS
from standfastd.offsite.chain import PROJECT, Base, Cut, Log, Piece, State, Topic
from standfastd.on_disk.batches import TRANSACTIONAL, batches, count_records
from standfastd.quorum.interface import changed

if TYPE_CHECKING:
    from standfastd.offsite.brokers import Brokers, Offsets, Partition
    from standfastd.offsite.chain import Header
    from standfastd.offsite.writer import Writer
    from standfastd.quorum.interface import Quorum, Sight

GLANCING = 3.0  # seconds to look for a cut
ELECTED = 1.0  # seconds for a new coordinator to begin reading its log; before, it lists nothing
SETTINGS = 60.0  # seconds between two readings of the topics' settings


class ForeignCopyError(OSError):
    """The store holds the chain of another cluster."""


class Rounds:
    """`project` is the file that a deploy brings. `alive` is called after each fetch. `horizon` is
    as for bases.expiring.
    """

    def __init__(
        self,
        quorum: Quorum,
        brokers: Brokers,
        out: Writer,
        project: Path,
        alive: Callable[[], None],
    ) -> None:
        self._quorum, self._brokers, self._out = quorum, brokers, out
        self._project, self._alive = project, alive
        self.horizon: Header | None = None
        self._settings: dict[str, dict[str, str]] = {}  # as read when the topics had these ids
        self._ids, self._settings_at = dict[str, str](), 0.0
        self._coordinators: dict[str, Partition] = {}
        self._transactional: Offsets = {}  # the end of each partition's last transactional batch
        self._state = State("", 0)

    def run(self, until: float) -> str:
        """Ship a round, and bases up to the monotonic time `until`. Returns "", or why the round is
        not whole. Raises OSError.
        """
        brokers, now = self._brokers, time.time()
        registered = self._look()
        partitions = brokers.partitions
        names = [name for name in partitions if name not in self._coordinators]
        starts, stable = brokers.offsets(names, first=True), brokers.offsets(names, stable=True)
        before, hot = brokers.offsets(names), self._transactional.keys() & names
        found = self._cut(hot, now)
        ends = brokers.offsets(names) | (found[1] if found else {})
        brokers.look(registered)
        steady = brokers.partitions == partitions
        brokers.partitions = partitions  # a fetch in an older epoch is refused
        ends = self._follow(starts, ends, now)
        self._ship_project(now)
        left = self._copy(ends, tail=True)
        logs = self._state.logs
        if missing := {*names} - {*ends}.intersection(stable, before) | left:
            why = f"no leader serves {few(sorted(missing), 3)}"
        elif not steady:
            why = "leaders or topics changed during the round"
        elif not found or any(self._transactional.get(n, 0) > before[n] for n in {*names} - hot):
            why = "transactions followed each other without a pause in which to cut"
        else:
            why, self._state.cut = "", found[0]
            for name in names:
                logs[name] = bases.promoted(
                    logs[name]._replace(stable=stable[name], cut=ends[name])
                )
        self._out.flush(self._state)
        wanted = {name: base.split for name in ends if (base := logs[name].copying)}
        self._copy(wanted, tail=False, until=until)
        self._out.flush(self._state, always=False)
        self._out.stored()
        return why

    def refuse_foreign(self, state: State) -> None:
        """Raise OSError unless the state is of the cluster that the brokers were last seen in."""
        own = self._empty_state()
        if (state.cluster, state.generation) != (own.cluster, own.generation):
            if not self._brokers.partitions:  # it has just started
                raise OSError("no broker knows the partitions yet")
            what = "it holds the copy of another cluster: give this one its own offsite.url"
            raise ForeignCopyError(what)

    def _empty_state(self) -> State:
        epoch = max((of.epoch for of in self._brokers.partitions.values()), default=0)
        return State(self._brokers.cluster, epoch // GENERATION)

    def _look(self) -> frozenset[int]:
        """Read the partitions and the topics, and return the registered brokers. A host that is cut
        off from the quorum fails here, and leaves the chain to the others.
        """
        seen, brokers = self._quorum.look(), self._brokers
        brokers.look(seen.registered)
        self._out.begin()
        head = self._out.head
        self._state = state = State.load(head.dumped) if head else self._empty_state()
        self.refuse_foreign(state)
        topics = self._topics(seen)
        same = {
            name for name, of in state.topics.items() if name in topics and topics[name].id == of.id
        }
        state.logs = {n: log for n, log in state.logs.items() if topic_of(n) in same}
        state.topics = topics
        logs = {n: of for n, of in brokers.partitions.items() if n.startswith(f"{TRANSACTIONS}-")}
        if logs != self._coordinators:
            self._coordinators = logs
            time.sleep(ELECTED)
        return seen.registered

    def _topics(self, seen: Sight) -> dict[str, Topic]:
        """Only the quorum says that a topic is gone: a broker that has just started knows none."""
        ids = {topic_of(name): of.topic_id for name, of in self._brokers.partitions.items()}
        if ids != self._ids or time.monotonic() - self._settings_at > SETTINGS:
            seen = self._quorum.whole(seen)
            if unknown := ids.keys() - seen.topics.keys():
                raise OSError(f"the quorum does not know the topic {min(unknown)}")
            lowered = seen.record.topics if seen.record else {}  # by a last stand
            self._settings = {n: changed(t.own, lowered.get(n, {})) for n, t in seen.topics.items()}
            self._settings.pop(TRANSACTIONS, None)  # a cut has what a restore needs of it
            self._ids, self._settings_at = ids, time.monotonic()
        ids = {name: topic.id for name, topic in self._state.topics.items()} | ids
        return {name: Topic(ids[name], own) for name, own in self._settings.items() if name in ids}

    def _cut(self, hot: set[str], now: float) -> tuple[Cut, Offsets] | None:
        """A glance must be short, so it reads only the partitions that have had transactions."""
        logs = list(self._coordinators)
        glances = (self._brokers.glance(logs, hot) for _ in turns(GLANCING, 0.003))
        return cut.find(glances, logs, hot, now)

    def _follow(self, starts: Offsets, ends: Offsets, now: float) -> Offsets:
        """Bring the state in line with the partitions. Returns the ends that may be fetched."""
        state, number, found = self._state, self._out.number, {}
        epochs = {n: log.epoch for n, log in state.logs.items() if log.epoch >= 0 and n in ends}
        answers = self._brokers.epoch_ends(epochs)
        for name in sorted((starts.keys() & ends) - (epochs.keys() - answers)):
            start, end, replicas = starts[name], ends[name], self._brokers.partitions[name].replicas
            if (log := state.logs.get(name)) is None:
                # In a new chain the newest records must not wait behind a week of older ones.
                base = Base(number, start if state.cut.time else end, start, now)
                log = Log(replicas, start, base.split, base, base if start < base.split else None)
            elif (offset := bases.diverged(log, end, answers.get(name))) is not None:
                say(
                    f"offsite: {name} differs from the copy at offset {offset}: copying it again", 4
                )
                log = bases.rewound(log, offset, number, now)
            log = log._replace(replicas=replicas, start=start, end=max(start, log.end))
            settings = state.topics[topic_of(name)].settings
            if bases.expiring(name, log, self.horizon) or bases.outdated(log, settings, now):
                log = bases.again(log, number, now)
            state.logs[name], found[name] = log, end
        return found

    def _ship_project(self, now: float) -> None:
        """Ship it when it is newer than the copy's, and daily, so that it never expires."""
        number, deployed, shipped = self._state.project
        if self._project.exists():
            with self._project.open("rb") as file:
                own = float(file.readline().split()[1])
                gone = self.horizon and number < self.horizon.number
                if own > deployed or gone or abs(now - shipped) > bases.DAY:
                    self._state.project, content = (self._out.number, own, now), file.read()
                    self._out.add(Piece(PROJECT, 0, 0, 0, len(content)), content, self._state)

    def _copy(self, ends: Mapping[str, int], tail: bool, until: float = float("inf")) -> set[str]:
        """Copy the tails or the bases up to `ends`. Returns the partitions that fell short."""
        logs, failed = self._state.logs, set[str]()

        def left() -> Offsets:
            at = {name: _position(logs[name], tail) for name in ends if name not in failed}
            return {name: offset for name, offset in at.items() if offset < ends[name]}

        while asked := left():
            fetched = self._brokers.fetch(asked)
            # Where nothing at all comes, compaction has left no batch below the high watermarks.
            dry = not any(content for content, _ in fetched.values())
            for name, at in asked.items():
                content, high = fetched.get(name, (b"", -1))
                found = self._whole(name, content, ends[name], tail) if high >= ends[name] else None
                if found is None:
                    failed.add(name)
                elif (end := ends[name] if dry else found[1]) > at:
                    piece = Piece(name, 0, at, end, found[0])
                    if tail and self._is_thinned(piece, content):
                        logs[name] = bases.again(logs[name], self._out.number, time.time())
                    self._add(piece, content, tail)
            self._alive()
            if time.monotonic() > until or asked == left():
                break
        return failed | left().keys()

    def _is_thinned(self, piece: Piece, content: bytes) -> bool:
        """Whether compaction came before the shipper. It may have removed a tombstone whose key is
        still in the copy, and only a new base is without that key.
        """
        settings = self._state.topics[topic_of(piece.partition)].settings
        if "compact" not in settings.get("cleanup.policy", ""):
            return False
        return count_records(memoryview(content)[: piece.size]) < piece.end - piece.first

    def _whole(self, name: str, content: bytes, end: int, tail: bool) -> tuple[int, int] | None:
        """Return the size of the batches that begin before `end`, and the offset up to which they
        are all; None if one is corrupt.
        """
        size, after, epoch = 0, 0, self._state.logs[name].epoch
        try:
            for batch in batches(content, check=True):
                if batch.base >= end:
                    after = end
                    break
                size, after, epoch = batch.after, batch.end, batch.epoch
                if tail and batch.attributes & TRANSACTIONAL:
                    self._transactional[name] = after
        except OSError as error:
            say(f"offsite: {name}: {error} on its leader: docs/internals/start-gate.md", 3)
            return None
        if tail:
            self._state.logs[name] = self._state.logs[name]._replace(epoch=epoch)
        return size, after

    def _add(self, piece: Piece, content: bytes, tail: bool) -> None:
        log = self._state.logs[piece.partition]
        if base := None if tail else log.copying:
            piece, log = (
                piece._replace(base=base.since),
                log._replace(copying=base._replace(at=piece.end)),
            )
        else:
            log = log._replace(end=piece.end)
        self._state.logs[piece.partition] = log
        self._out.add(piece, memoryview(content)[: piece.size], self._state)


def _position(log: Log, tail: bool) -> int:
    return max(log.start, log.copying.at) if log.copying and not tail else log.end
