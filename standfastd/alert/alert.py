"""Deliver each alarm of this host, and its resolution, to a command or a webhook.

The service follows the journal. Each message gets its own process, so one that hangs blocks
nothing. A file records what was read and delivered, so a restart loses or repeats no alarm.
Delivery is at least once: a power cut between delivering an alarm and recording that repeats it.

The command gets one line as its last argument (cluster, host, cause, sentence), the line's parts in
its environment (STANDFAST_CLUSTER, _HOST, _CAUSE, _STATE, _SENTENCE, _AT, _MORE), and the webhook's
JSON on its standard input. An exit code other than 0 is a failure.
"""

from __future__ import annotations

import json
import os
import sys
import time
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from standfast import textfile
from standfast.common.metrics.text import publish, sample
from standfast.errors import UserError
from standfast.supervision import HOUR, Sparing, Stop, Watchdog, alarm, over, say
from standfastd.alert import decide
from standfastd.alert.decide import Book, Line, Message, line_of
from standfastd.alert.journal import FOLLOW, Journal
from standfastd.alert.relay import RelayWatch
from standfastd.alert.send import Attempt, Receiver, post

if TYPE_CHECKING:
    import argparse

TURN = 0.5  # seconds between two looks at what is due, while nothing happens
SOON = 0.1  # and while something is under way
AGAIN = 2.0  # seconds until a journalctl that ended is started again
UNDELIVERED = 3  # failed attempts at one message until that is an alarm itself


@dataclass(frozen=True)
class Config:
    """alert.toml. Without `command` and `webhook`, alarms are noted and nobody is told.
    `proxy` is an HTTP proxy for both. `relay` is the relay's metrics file, on a producer's machine.
    """

    cluster: str
    host: str
    state: Path
    command: tuple[str, ...] = ()
    webhook: str = ""
    proxy: str = ""
    relay: str = ""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("config", type=Path, metavar="alert.toml")
    parser.add_argument(
        "--post", action="store_true", help="send the JSON on standard input to the webhook, once"
    )


def run(args: argparse.Namespace) -> int:
    """Follow the journal until SIGTERM, or with --post send one message. Returns 0."""
    config = textfile.read(args.config, Config)
    if config.proxy:  # urllib reads these, and so do curl and most other commands
        os.environ.update(http_proxy=config.proxy, https_proxy=config.proxy)
    if args.post:
        post(config.webhook, sys.stdin.buffer.read())
        return 0
    poster = (sys.executable, "-IS", sys.argv[0], "alert", str(args.config), "--post")
    Alert(config, poster).watch(Stop().install())
    return 0


class Alert:
    """The loop: one thread, which waits for the journal and looks after one attempt at a time."""

    def __init__(
        self, config: Config, poster: tuple[str, ...] = (), follow: tuple[str, ...] = FOLLOW
    ) -> None:
        self._path = config.state
        self._to = Receiver(config.cluster, config.host, config.command, poster)
        self._tells = bool(config.command or config.webhook)
        self._follow = follow
        self._saying = Sparing(HOUR)
        self.book = self._read()
        self._not_before: dict[str, float] = {}  # Unix seconds, by cause that could not be told
        self._tries: dict[str, int] = {}
        self._attempt: Attempt | None = None
        self._relay = RelayWatch(Path(config.relay)) if config.relay else None

    def watch(self, stop: Stop) -> None:
        """Follow the journal until `stop`, then wait for the attempt in progress."""
        watchdog = Watchdog()
        self._save()
        journal: Journal | None = Journal(self._follow, self.book)
        watchdog.ready()
        began_again = 0.0
        try:
            while not stop:
                if journal is not None:
                    self.take(journal.entries(TURN if self._attempt is None else SOON))
                    if journal.ended:
                        self._lost(journal)
                        journal, began_again = None, time.monotonic() + AGAIN
                elif time.monotonic() >= began_again:
                    journal = Journal(self._follow, self.book)
                else:
                    time.sleep(SOON)
                self._check_relay()
                self._settle()
                self._begin()
                self._publish()
                watchdog.progress(self._status)
        finally:
            if journal is not None:
                journal.close()
            while self._attempt is not None:
                self._settle(wait=SOON)
                watchdog.progress()

    def take(self, entries: list[dict[str, Any]]) -> None:
        """Add journal entries to the book, and save the book if it changed."""
        before = self.book
        for entry in entries:
            cursor = str(entry.get("__CURSOR", ""))
            if cursor != self.book.cursor:  # reading resumes at the last known line
                self.book = self.book.take(line_of(entry), cursor, self._tells)
        if self.book != before:
            self._save()

    def _check_relay(self) -> None:
        """Raise and end the relay's alarms. They go into the book directly, so that a disk too full
        for the journal does not lose them.
        """
        for line in self._relay.check(self.book) if self._relay else ():
            (over if line.over else alarm)(line.cause, line.sentence)
            noted = self.book.take(line, self.book.cursor, self._tells)
            self.book = replace(self.book, causes=noted.causes)
            self._save()

    def _lost(self, journal: Journal) -> None:
        why = journal.close()
        say(f"alert: journalctl exited: {why}; restarting it in {AGAIN:.0f} s", 4)
        if self.book.cursor and not journal.answered:
            # The cursor is of another journal, or the journal is gone: resume by time instead.
            self.book = replace(self.book, cursor="")

    def _settle(self, wait: float = 0.0) -> None:
        """Note what became of the attempt at hand."""
        waiting = {cause for cause, known in self.book.causes.items() if known.waits()}
        for cause in self._tries.keys() - waiting:  # it ended undelivered, and is not tried again
            del self._tries[cause], self._not_before[cause]
        if self._attempt is None or (error := self._attempt.ended(wait)) is None:
            return
        message, self._attempt = self._attempt.message, None
        if error:
            self._failed(message, error)
            return
        self._tries.pop(message.cause, None)
        self._not_before.pop(message.cause, None)
        self._saying.over(message.cause)
        now = time.time()
        self.book = self.book.done(message, now)
        if not self._tries:
            self._undelivered("alarms are delivered again", ended=True)
        self._save()
        say(f"alert: {message.cause} was delivered, {now - message.at:.1f} s after it was raised")

    def _begin(self) -> None:
        """Begin with the message that is due."""
        if self._attempt is not None or not self._tells:
            return
        now = time.time()
        for cause, at in self._not_before.items():
            # A clock that was set back must not delay a retry for hours.
            self._not_before[cause] = min(at, now + decide.RETRY_LONGEST)
        if (message := self.book.due(now, self._not_before)) is None:
            return
        try:
            self._attempt = Attempt(self._to, message)
        except OSError as error:
            self._failed(message, f"{self._to.program[0]}: {error.strerror}")

    def _failed(self, message: Message, error: str) -> None:
        tries = self._tries[message.cause] = self._tries.get(message.cause, 0) + 1
        wait = decide.retry(tries)
        self._not_before[message.cause] = time.time() + wait
        if self._saying.now(message.cause, error):
            what = f"alert: {message.cause} could not be delivered: {error}"
            say(f"{what}; retrying in {wait:.0f} s", 3)
        if tries >= UNDELIVERED:
            self._undelivered(f"{message.cause} was not delivered: journalctl -u standfast-alert")

    def _undelivered(self, sentence: str, ended: bool = False) -> None:
        """Raise or end this service's own alarm. It is noted and never sent from here: `status`
        shows it, and a monitor sends it.
        """
        cause, now = f"undelivered-{self._to.host}", time.time()
        stands = cause in self.book.causes and self.book.causes[cause].stands(now)
        if ended and not stands:
            return
        if ended or not stands:
            (over if ended else alarm)(cause, sentence)
        line = Line(cause, sentence, now, decide.OWN, ended)
        noted = self.book.take(line, self.book.cursor, receiver=False)
        self.book = replace(self.book, causes=noted.causes)
        self._save()

    def _publish(self) -> None:
        found = [sample("alarms_untold", len(self._tries))]
        found += [sample("relay_up", self._relay.up)] if self._relay else []
        for cause, known in self.book.causes.items():
            found.append(sample("alarm_active", known.stands(time.time()), cause=cause))
            found.append(sample("alarm_timestamp_seconds", known.at, cause=cause))
        if self._saying.now("alarms.prom", str(found)) and not publish("alarms", found):
            self._saying.over("alarms.prom")

    def _status(self) -> str:
        waiting = sum(known.waits() for known in self.book.causes.values())
        nobody = "" if self._tells else "; no receiver is configured (the inventory's alert:)"
        return f"{len(self.book.causes)} causes known, {waiting} to be delivered{nobody}"

    def _read(self) -> Book:
        try:
            return decide.read(json.loads(self._path.read_text(encoding="utf-8")))
        except FileNotFoundError:
            return Book(since=time.time())
        except (OSError, UserError, ValueError, KeyError, TypeError, AttributeError) as error:
            what = f"alert: {self._path} is damaged ({error})"
            say(f"{what}: the alarms of the last hour are delivered again", 4)
            return Book(since=time.time() - HOUR)

    def _save(self) -> None:
        try:
            textfile.write(self._path, json.dumps(self.book.as_json(), indent=1))
            self._saying.over("state.json")
        except OSError as error:  # a full disk must not keep an alarm from being handed on
            if self._saying.now("state.json", str(error.strerror)):
                what = f"alert: {self._path}: {error.strerror}"
                say(f"{what}: alarms may be repeated after a restart", 3)
