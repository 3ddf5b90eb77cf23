"""Lower min ISR so that a partition's last live replica accepts writes, and restore it afterwards.

Every half second the guardian asks the quorum which brokers are registered. While more than one is
missing, it checks the missing ones directly. It also checks each registered broker until that has
responded once since this host's broker started. One guardian runs on each host.

It names the dead hosts to this host's collectors. On KRaft it also fences a broker whose machine is
silent, and elects its own broker for a leaderless partition, if that loses no record.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from standfast import textfile
from standfast.common.metrics.text import publish, sample
from standfast.common.servers import dead_hosts, questions
from standfast.errors import UserError
from standfast.supervision import HOUR, Sparing, Stop, Watchdog, alarm, notify, say
from standfastd.ensemble import ensemble
from standfastd.gate.older import is_local
from standfastd.guardian.decide import BELIEF, dead, decide
from standfastd.guardian.log import Log
from standfastd.guardian.machines import LASTING, Machines
from standfastd.quorum.connect import checked, connect, of_both
from standfastd.quorum.interface import PATIENCE, Action, Local, Quorum, Record, Sight, Unknown

if TYPE_CHECKING:
    import argparse

EVERY = 0.5  # seconds between two looks
HURRY = 0.1  # the same, while a broker seems to have died just now
ANSWER = 0.6  # seconds for another broker's answer: one that lives needs 0.01
TOO_LATE = 2.0  # seconds after which what a look showed is no ground for an action
QUIET = 15.0  # seconds without a quorum that are not worth a line: it boots, or elects


@dataclass(frozen=True)
class Config:
    """guardian.toml. `brokers`: every broker's "host:port", by id. `flush`: whether every broker
    flushes each record anyway. `started`: a file that each start of this host's broker rewrites.
    `shown`: a file that exists while a last stand lasts. The voters are in `zookeeper`, in
    `controllers`, or during a migration in both; this host's comes first, as it lives as long as
    this host's broker does. `fence_early`: whether a silent machine may end its broker's session.
    """

    broker_id: int
    brokers: Mapping[int, str]
    min_insync_replicas: int
    flush: bool
    data: Path
    journal: Path
    started: Path
    shown: Path
    zookeeper: tuple[str, ...] = ()
    controllers: tuple[str, ...] = ()
    fence_early: bool = True


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("config", type=Path, metavar="guardian.toml")


def run(args: argparse.Namespace) -> int:
    """Guard until SIGTERM."""
    config = textfile.read(args.config, Config)
    stop = Stop().install()
    quorum = _connect(config, str(args.config))
    try:
        Guardian(config, quorum).watch(stop)
    finally:
        quorum.close()
    return 0


def _connect(config: Config, place: str) -> Quorum:
    """Return the quorum that the file at `place` names. Raises UserError."""
    given = {"zookeeper": config.zookeeper, "kraft": config.controllers}
    named = {mode: checked(mode, at, place) for mode, at in given.items() if at}
    metadata, voters = of_both(named, f"{place}: zookeeper or controllers")
    if (me := config.broker_id) not in config.brokers:
        raise UserError(f"{place}: brokers", f"lacks this host's broker, {me}")
    if not is_local(config.brokers[me]):
        # It would judge the original's replicas by the clone's disk.
        raise UserError(f"{place}: brokers", f"{config.brokers[me]} is not this machine's address")
    home, min_isr = config.journal.parent, config.min_insync_replicas
    local = Local(me, config.brokers[me], config.data, home, min_isr, config.flush)
    return connect(metadata, voters, local)


class Guardian:
    """The guardian's loop. It remembers since when brokers are silent, which brokers have answered,
    and what it has said. It reads all else anew at each look.
    """

    def __init__(self, config: Config, quorum: Quorum) -> None:
        self.config = config
        self.quorum = quorum
        self._others = frozenset(config.brokers) - {config.broker_id}
        self._silent: dict[int, float] = {}  # since when (monotonic) each broker is silent
        self._looked = self._knew = time.monotonic()  # the last look, and the last whole turn
        self._start: int | None = None  # when this host's broker started (ns)
        self._met: frozenset[int] = frozenset()  # the brokers that answered since then
        self._machines = Machines(config.brokers, (*config.zookeeper, *config.controllers))
        self._dead: frozenset[int] = frozenset()
        self._told = self._dead  # to the collectors
        self._ended: frozenset[int] = frozenset()  # seen without a session during this silence
        self._hurried = False
        self._saying = Sparing(HOUR)
        self._log = Log(config.broker_id, config.journal)
        self._shown: Record | None = None
        self._alone = False  # whether its broker held a last copy, and its disk was synced for it

    def watch(self, stop: Stop) -> None:
        """Look again and again until `stop`."""
        watchdog = Watchdog()
        while not stop:
            began = time.monotonic()
            try:
                action = self.turn()
                status = action.why
            except Unknown as unknown:
                status = f"{self.quorum.title} did not report the live brokers: {unknown}"
                if began - self._knew > QUIET and self._saying.now("quorum", "away"):
                    say(f"guardian: {status}", 4)
            else:
                self._knew = time.monotonic()
                self._saying.over("quorum")
            self._publish(informed=self._knew >= began)
            watchdog.ready()
            notify(f"WATCHDOG=1\nSTATUS={status}")
            every = HURRY if self._hurried else EVERY
            stop.wait(max(0.05, began + every - time.monotonic()), watchdog, status)

    def _publish(self, informed: bool) -> None:
        lowered = len(self._shown.topics) if self._shown else 0
        if self._saying.now("metrics", f"{informed} {lowered}"):
            known = sample("guardian_informed", informed)
            if not publish("guardian", [known, sample("guardian_lowered_topics", lowered)]):
                self._saying.over("metrics")

    def turn(self) -> Action:
        """Look once, act on the decision, and return the action. Raises Unknown."""
        began, seen = self._look()
        if self.config.fence_early:
            self._fence_silent(seen)
        if seen.record is not None or any(dead([number], seen) for number in seen.silent):
            seen = self.quorum.whole(seen)
            if time.monotonic() - began > TOO_LATE:
                # Reading many topics is slow. Their versions guard them; ask anew who lives.
                began, again = self._look()
                seen = replace(again, topics=seen.topics)
        me, default = self.config.broker_id, self.config.min_insync_replicas
        action = decide(me, default, seen, time.time())
        if action.do in ("lower", "restore"):
            if time.monotonic() - began > TOO_LATE:
                raise Unknown("the check took too long to act on")
            self.quorum.apply(action)
        if all(seconds >= BELIEF for seconds in seen.silent.values()):
            self._sync(action)
            self._log.take(seen, action)
        if elected := self.quorum.elect():
            self._log.elected(elected)
        return action

    def _fence_silent(self, seen: Sight) -> None:
        """Fence at most one broker, since that changes what may be done to the next. One that gets
        a session while its machine stays silent is a paper leader, and is left to its elector.
        """
        silent, lasting = self._machines.silent(), self._machines.silent(LASTING)
        self._ended = (self._ended | self._dead) & silent
        all_there = seen.registered >= self.config.brokers.keys()
        for number in sorted((seen.quiet - self._ended) & (silent if all_there else lasting)):
            if self.quorum.fence_early(number, number in lasting):
                say(f"guardian: fenced broker {number}: its machine does not answer", 4)
                return

    def _look(self) -> tuple[float, Sight]:
        """Return when the look began (monotonic), and which brokers live. A look that failed or
        came late resets the seconds of silence.
        """
        began = time.monotonic()
        before, self._silent = self._silent, {}
        self._hurried = False
        if began - self._looked > EVERY + 2 * PATIENCE:
            before = {}  # it stood still itself: what was before proves nothing
        with self._machines.watched_if_slow(self._others):
            seen = self.quorum.look()
        missing = self._others - seen.registered
        gone = self._silent_machines(missing, self._others & seen.quiet)
        if len(missing) < 2:
            missing = frozenset()  # the others have two copies of everything
        silent = missing - self._meet(missing - gone, (self._others & seen.registered) - gone)
        # A machine's silence counts from before its broker's session ends.
        self._silent = {number: before.get(number, began) for number in silent | gone}
        self._show(seen.record)
        self._looked = now = time.monotonic()
        # Where an operator narrowed the ensemble the others are off: they are not waited for.
        narrowed = _written(ensemble.Places().narrowed / ensemble.RECORD) is not None
        met = self._others if narrowed else self._met
        seconds = {number: now - self._silent[number] for number in silent}
        self._hurried |= any(of < BELIEF for of in seconds.values())
        return began, replace(seen, silent=seconds, met=met)

    def _silent_machines(self, missing: frozenset[int], quiet: frozenset[int]) -> frozenset[int]:
        """Watch these brokers' machines, and return the silent ones. Publishes the dead hosts."""
        self._machines.watch(missing | quiet)
        gone = self._machines.silent()
        self._hurried = bool((quiet | (missing - gone)) - self._machines.answering())
        self._dead = missing & gone
        addresses = (self.config.brokers[number] for number in sorted(self._dead))
        if self._dead != self._told and dead_hosts.publish(addresses):
            self._told = self._dead
        return gone

    def _meet(self, missing: frozenset[int], registered: frozenset[int]) -> frozenset[int]:
        """Ask the missing brokers, and the registered ones not met since this broker started.
        Returns the ids that answer. A registration may date from before a power cut on all hosts;
        an answer proves that a broker lives now.
        """
        start = _written(self.config.started)
        if start != self._start:
            self._start, self._met = start, frozenset()
        answering = self._ask(missing | (registered - self._met))
        self._met |= answering
        return answering

    def _ask(self, brokers: frozenset[int]) -> frozenset[int]:
        """Return the ids of the `brokers` that answer."""
        addresses = {number: self.config.brokers[number] for number in brokers}
        return frozenset(questions.each(questions.kafka_metadata, addresses, ANSWER))

    def _sync(self, action: Action) -> None:
        """Sync the disk if this broker holds a partition's last copy: when that begins, and once in
        each guardian process. The guardian that lowered the topic may have died, or may not have
        heard that it succeeded.
        """
        before, self._alone = self._alone, self.config.broker_id in action.alone.values()
        if self._alone and not self.config.flush and (action.do == "lower" or not before):
            threading.Thread(target=sync, args=(self.config.data,), daemon=True).start()

    def _show(self, record: Record | None) -> None:
        """Keep a file with the record while there is one: a deploy must not begin then."""
        if record == self._shown:
            return
        path = self.config.shown
        try:
            if record is None:
                path.unlink(missing_ok=True)
            else:
                textfile.write(path, record.dump().decode())
            self._shown = record
        except OSError as error:
            if self._saying.now("file", "unwritten"):
                say(f"guardian: {path}: {error.strerror}", 4)


def sync(data: Path) -> None:
    """Flush the file system of `data` to disk: what was acknowledged without a flush is now the
    only copy. A failure raises an alarm.
    """
    began = time.monotonic()
    try:
        textfile.sync_file_system(data)
    except OSError as error:
        # Its own cause: under the last stand's cause the alarm would be held for an hour.
        alarm("disk", f"{data} could not be flushed, and holds the only replica: {error.strerror}")
        return
    say(f"guardian: {data} is flushed to disk ({time.monotonic() - began:.1f} s)", 4)


def _written(path: Path) -> int | None:
    """When a file was written, in ns; None where there is none."""
    try:
        return path.stat().st_mtime_ns
    except OSError:
        return None
