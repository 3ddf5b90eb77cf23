"""Let the last copy of a partition take writes alone, and put back what was there when another is
back.

Every half second ZooKeeper is asked, after a sync(), who is registered. While more than one broker
is missing they are asked directly as well; and each other one until it has answered once since this
host's broker started. standfast.guardian.decide decides. One runs on each host: whatever they
change they change by version, in transactions.
"""

from __future__ import annotations

import ctypes
import os
import threading
import time
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from standfast import clients, textfile
from standfast.ensemble import ensemble
from standfast.guardian.decide import BELIEF, Action, Record, Sight, dead, decide
from standfast.guardian.log import Log
from standfast.guardian.registry import PATIENCE, Registry, Unknown
from standfast.metrics.text import publish, sample
from standfast.servers import questions
from standfast.supervision import HOUR, Sparing, Stop, Watchdog, alarm, notify, say

if TYPE_CHECKING:
    import argparse

    from kazoo.client import KazooClient

EVERY = 0.5  # seconds between two looks
ANSWER = 0.6  # seconds for another broker's answer: one that lives needs 0.01
SESSION = 3.0  # seconds; a server that died silently is left after two thirds of it
TOO_LATE = 2.0  # seconds after which what a look showed is no ground for an action
QUIET = 15.0  # seconds without ZooKeeper that are not worth a line: it boots, or elects


@dataclass(frozen=True)
class Config:
    """guardian.toml. `brokers` are all of the cluster, by id as "host:port"; `flush`: whether every
    broker flushes each record anyway; `started` is a file that each start of this host's broker
    writes anew; `shown` one that is there while a last stand lasts.
    """

    broker_id: int
    zookeeper: tuple[str, ...]
    brokers: Mapping[int, str]
    min_insync_replicas: int
    flush: bool
    data: Path
    journal: Path
    started: Path
    shown: Path


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("config", type=Path, metavar="guardian.toml")


def run(args: argparse.Namespace) -> int:
    """Guard until SIGTERM."""
    config = textfile.read(args.config, Config)
    stop = Stop().install()
    # Its own ZooKeeper first: it lives as long as its broker does.
    client = clients.zookeeper(config.zookeeper, timeout=SESSION, steadfast=True)
    client.start_async()
    try:
        Guardian(config, client).watch(stop)
    finally:
        client.stop()
    return 0


class Guardian:
    """The loop. What it remembers is since when others are silent, whom its broker has met, and
    what it has said; all else it looks at anew.
    """

    def __init__(self, config: Config, client: KazooClient) -> None:
        self.config = config
        self.registry = Registry(client)
        self._others = frozenset(config.brokers) - {config.broker_id}
        self._silent: dict[int, float] = {}  # since when (monotonic) every look showed them so
        self._looked = self._knew = time.monotonic()  # the last look, and the last whole turn
        self._start: int | None = None  # of its broker
        self._met: frozenset[int] = frozenset()  # who has answered since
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
                status = f"ZooKeeper does not say who lives: {unknown}"
                if began - self._knew > QUIET and self._saying.now("zookeeper", "away"):
                    say(f"guardian: {status}", 4)
            else:
                self._knew = time.monotonic()
                self._saying.over("zookeeper")
            self._publish(informed=self._knew >= began)
            watchdog.ready()
            notify(f"WATCHDOG=1\nSTATUS={status}")
            stop.wait(max(0.05, began + EVERY - time.monotonic()), watchdog, status)

    def _publish(self, informed: bool) -> None:
        lowered = len(self._shown.topics) if self._shown else 0
        if self._saying.now("metrics", f"{informed} {lowered}"):
            known = sample("guardian_informed", informed)
            publish("guardian", [known, sample("guardian_lowered_topics", lowered)])

    def turn(self) -> Action:
        """One look, and what follows from it. Raises Unknown."""
        began, seen = self._look()
        if seen.record is not None or any(dead([number], seen) for number in seen.silent):
            seen = self.registry.whole(seen)
            if time.monotonic() - began > TOO_LATE:
                # A large cluster's take long. They are changed by version; who lives is asked anew.
                began, again = self._look()
                seen = replace(again, topics=seen.topics)
        me, default = self.config.broker_id, self.config.min_insync_replicas
        action = decide(me, default, seen, time.time())
        if action.do in ("lower", "restore"):
            if time.monotonic() - began > TOO_LATE:
                raise Unknown("the look took too long to act on it")
            self.registry.apply(action)
        if all(seconds >= BELIEF for seconds in seen.silent.values()):
            self._sync(action)
            self._log.take(seen, action)
        return action

    def _look(self) -> tuple[float, Sight]:
        """When it began (monotonic), and who lives. What earlier looks have shown counts no more
        after one that failed or was late.
        """
        began = time.monotonic()
        before, self._silent = self._silent, {}
        if began - self._looked > EVERY + 2 * PATIENCE:
            before = {}  # it stood still itself: what was before proves nothing
        seen = self.registry.look()
        missing = self._others - seen.registered
        if len(missing) < 2:
            missing = frozenset()  # the others have two copies of everything
        silent = missing - self._meet(missing, self._others & seen.registered)
        self._silent = {number: before.get(number, began) for number in silent}
        self._show(seen.record)
        self._looked = now = time.monotonic()
        # Where an operator narrowed the ensemble the others are off: they are not waited for.
        narrowed = _written(ensemble.Places().narrowed / ensemble.RECORD) is not None
        met = self._others if narrowed else self._met
        seconds = {number: now - since for number, since in self._silent.items()}
        return began, replace(seen, silent=seconds, met=met)

    def _meet(self, missing: frozenset[int], registered: frozenset[int]) -> frozenset[int]:
        """Which brokers answer when they are asked directly: the missing ones, and whom this host's
        has not met since it started. A registration may be from before a power cut on all; an
        answer is of now.
        """
        start = _written(self.config.started)
        if start != self._start:
            self._start, self._met = start, frozenset()
        answering = self._ask(missing | (registered - self._met))
        self._met |= answering
        return answering

    def _ask(self, brokers: frozenset[int]) -> frozenset[int]:
        """Which of them answer."""
        addresses = {number: self.config.brokers[number] for number in brokers}
        return frozenset(questions.each(questions.kafka_metadata, addresses, ANSWER))

    def _sync(self, action: Action) -> None:
        """Where its broker holds the last copy of a partition the disk is synced: when that begins,
        and once by each process. Whoever lowered may have died, or not have heard that it
        succeeded.
        """
        before, self._alone = self._alone, self.config.broker_id in action.alone.values()
        if self._alone and not self.config.flush and (action.do == "lower" or not before):
            threading.Thread(target=sync, args=(self.config.data,), daemon=True).start()

    def _show(self, record: Record | None) -> None:
        """The record as a file, for whoever looks at this host: a deploy must not begin now."""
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
    """Everything in the data's file system on the disk: what was acknowledged without a flush is
    now the only copy.
    """
    began = time.monotonic()
    libc = ctypes.CDLL(None, use_errno=True)
    try:
        folder = os.open(data, os.O_RDONLY | os.O_DIRECTORY)
        try:
            if libc.syncfs(folder) != 0:
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        finally:
            os.close(folder)
    except OSError as error:
        # A cause of its own: within the hour of the last stand's first alarm it would not be told.
        alarm("disk", f"{data} could not be synced, and holds the only copy: {error.strerror}")
        return
    say(f"guardian: {data} is on the disk ({time.monotonic() - began:.1f} s)", 4)


def _written(path: Path) -> int | None:
    """When a file was written, in ns; None where there is none."""
    try:
        return path.stat().st_mtime_ns
    except OSError:
        return None
