"""`standfastctl move-consumer`: rewind a group, skip a record, or undo that.

Note the move on the hosts; stop the units; wait until the group is empty; note where it stands;
save a skipped record; commit; start the units. It resumes by repeating these steps.
"""

from __future__ import annotations

import json
import shlex
import time
from dataclasses import dataclass, replace

from rich.table import Table

from standfast.common.formats import few
from standfast.common.lines import json_line
from standfast.common.servers.members import members
from standfast.errors import UserError
from standfast.supervision import one_line
from standfastctl import connect, resume
from standfastctl.cluster.topics.move import UNDO, Move, Offsets, topic_of, unread
from standfastctl.cluster.words import listed
from standfastctl.errors import RefusedError, RemoteError
from standfastctl.tasks import lock, waiting
from standfastctl.tasks.audit import audit
from standfastctl.tasks.audit.screen import clock
from standfastctl.tasks.roll.journal import Journal
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step
from standfastctl.tasks.topics import records
from standfastctl.tasks.topics.hosts import Hosts
from standfastctl.tasks.topics.log import Log, opened
from standfastctl.tasks.topics.text import text
from standfastctl.tasks.topics.wanted import Wanted

LEAVE = 60.0  # seconds for a stopped static member's session to end: Kafka's default is 45
BURY = 90.0  # seconds for a host to send a dead letter, with its retries
SHOWN = 1000  # characters of a record in the preview


@dataclass
class MoveConsumer(Operation):
    """Moves the offsets of `group`, or resumes its last move."""

    heading, doing = "a move of a consumer of", "a move of a consumer"
    group: str
    wanted: Wanted

    def plan(self, run: Run) -> Plan:
        hosts = Hosts(run.cluster, self.group)
        with opened(run.cluster, self.group) as log:
            mover = Mover(run, self.group, hosts, log)
            if not mover.preview(move := mover.planned(self.wanted)):
                return Plan()

        def take() -> None:
            with opened(run.cluster, self.group) as log:
                Mover(run, self.group, hosts, log).make(move)

        then = "standfastctl status" if hosts.unit else "start the application"
        undo = f"; to go back: standfastctl move-consumer {shlex.quote(self.group)} --undo"
        return Plan(
            [Step(f"move {self.group}: {move.asked}", take)],
            question=Question(f"Move {self.group}?"),
            done=[f"next: {then}{undo * (move.asked != UNDO)}"],
        )


class Mover:
    """Moves one group."""

    def __init__(self, run: Run, group: str, hosts: Hosts, log: Log) -> None:
        self.run, self.cluster, self.group = run, run.cluster, group
        self.hosts, self.log, cluster = hosts, log, run.cluster
        if group in cluster.consumers:  # a host that is away keeps a group of its own as it is
            log.groups = sorted({cluster.groups_of(group)[host] for host in self.hosts.names})
        last = self.hosts.last
        self.unfinished = last if last and not last.done else None

    def planned(self, wanted: Wanted) -> Move:
        """Return the move to make, or the one to resume. Raises UserError and OSError."""
        if not self.hosts.unit and (there := self._members()):
            raise RefusedError(
                f"the group {self.group} has members: {there}",
                f"stop the application, wait for its session timeout, and run {resume.command()}",
            )
        last = self.hosts.last
        if last and self.log.topic_ids(last.before) != last.topic_ids:
            last = None  # its offsets are those of a deleted topic
        stopped = self.unfinished.hosts if self.unfinished else ()
        hosts = tuple(dict.fromkeys((*stopped, *self.hosts.running)))
        if last and not last.done:
            what = f"the move {last.asked} by {last.by}"
            if wanted.asked in ("", last.asked):
                self._say(f"resuming {what}")
                return replace(last, hosts=hosts)
            self._say(f"this replaces {what}, which is unfinished", "yellow")
        if not wanted.asked:
            raise UserError(self.group, "has no move to resume: give --since, --offset or --skip")
        move = wanted.move(self.cluster, self.group, self.log, last)
        ids = self.log.topic_ids(move.before)
        return replace(move, topic_ids=ids, hosts=hosts, by=lock.me(), began=int(time.time()))

    def preview(self, move: Move) -> bool:
        """Show what the move does, and return whether there is anything to do."""
        now, name = self._positions(move), self.group
        changes = move.changes(now)
        table = Table("partition", "from", "to", "", box=None, pad_edge=False, header_style="dim")
        for place, to in changes.items():
            what = (
                f"{now[place] - to:,} back" if to < now[place] else f"{to - now[place]:,} forward"
            )
            table.add_row(place, str(now[place]), str(to), what)
        if changes:
            self.run.console.print(table)
        if stay := unread(move, now) if move.asked != UNDO else "":
            self._say(f"{name} is further behind in {stay}, and stays; --discard would skip there")
        if not changes:
            self._say("no offset has to change")
            return bool(self.unfinished)
        sink = name in self.cluster.with_sinks
        if any(to < now[place] for place, to in changes.items()):
            again = "its sink remembers every record, so this reruns nothing; only missing ones"
            self._say(
                f"{again} are taken" if sink else f"{name} gets those records again", "yellow"
            )
        if move.skips:
            records.show(text(json.loads(self._skipped(move)))[:SHOWN])
        elif move.at_least.keys() & changes.keys() and move.asked != UNDO:
            then = "; no refill brings them, only a move back" * sink
            self._say(f"{name} never gets the records that it passes{then}", "red")
        if move.hosts:
            self._say(f"{name} is stopped meanwhile, on {listed(move.hosts)}")
        return True

    def make(self, move: Move) -> None:
        """Make the move. Whatever stops it but a kill, the units are started again."""
        journal, name = Journal(self.cluster), self.group
        entry = {"roll": None, "consumer": name}  # without an id it does not count as a roll
        self.hosts.note(move)
        journal.write("begin", f"moving the consumer {name}: {move.asked}", None, **entry)
        try:
            if self.hosts.unit:
                self._say(f"stopping {name}")
                self.hosts.systemctl("stop", self.hosts.names)
                self._wait_until_empty()
            self.run.lock.keep()
            now = self._positions(move)
            self.hosts.note(move := move.stopped_at(now))
            if changes := move.changes(now):
                if move.skips:
                    self._save(move)
                if name in self.cluster.with_sinks:
                    self.log.note_passed(name, now, changes, move.topic_ids)
                self.log.commit(changes, name in self.cluster.with_sinks)
            self._say(f"set the offsets of {few(changes) or 'no partition'}", "green")
        finally:
            if started := self.hosts.systemctl("start --no-block", move.hosts):
                self._say(f"started {name} on {listed(started)}")
        journal.write("end", f"moved the consumer {name}: {move.asked}", None, **entry)
        self.hosts.note(replace(move, done=True))

    def _positions(self, move: Move) -> Offsets:
        spans = self.log.spans(move.before)
        move.check(self.group, now := self.log.positions(spans), spans)
        return now

    def _members(self) -> str:
        brokers = list(self.cluster.there(self.cluster.brokers).values())
        found = [one for group in self.log.groups for one in members(brokers, group)]
        return one_line(few(f"{one.client} at {one.address}" for one in found))

    def _wait_until_empty(self) -> None:
        """A static member stays in its group until its session ends. It is not removed sooner,
        since it may be alive on a host that did not answer.
        """
        session = self.cluster.consumers[self.group].settings.get("session.timeout.ms", "0")
        self._say("waiting until the group is empty")

        def obstacle() -> str:
            try:
                return self._members()
            except OSError as error:
                return f"unknown ({error})"

        try:
            waiting.until(obstacle, LEAVE + int(session) / 1000, f"{self.group} to have no members")
        except RemoteError as error:
            why = f"no offset was changed: {error}"
            raise RemoteError(why, f"stop them, and run {resume.command()}") from None

    def _skipped(self, move: Move) -> bytes:
        """Return the record that a skip passes, as a JSON line."""
        ((place, behind),) = move.at_least.items()
        for message in self.log.read(place, behind - 1, behind):
            return json_line(message)
        what = f"{place} has no record at offset {behind - 1} to save"
        raise RefusedError(what, f"standfastctl records {place}")

    def _save(self, move: Move) -> None:
        """Save the skipped record in a file, and make it a collector's dead letter."""
        ((place, behind),) = move.at_least.items()
        number, offset = place.rpartition("/")[2], behind - 1
        path = self.hosts.write(f".skipped-{move.began}-{offset}.jsonl", self._skipped(move))
        self._say(f"saved the record in {path} on the hosts")
        if not (collector := self.cluster.collectors.get(self.group)):
            return
        offsets = json.dumps({topic_of(place): {number: [[offset, offset]]}})
        why = f"skipped by an operator at {clock(move.began * 1000)}"
        options = shlex.join(["--offsets", offsets, "--skip", why])
        command = audit.command(self.cluster, self.group, "refill", options)
        for host in self.hosts.names:
            try:
                connect.run(self.cluster, host, command, BURY)
            except OSError as error:  # that may be why it is stuck
                why = str(error).splitlines()[-1]
                continue
            then = f"; standfastctl refill --dead-letters --collector {self.group} retries it"
            self._say(f"it is a dead letter in {collector.dead_letter}{then}")
            return
        then = f"; standfastctl move-consumer {self.group} --undo retries it"
        self._say(f"it is no dead letter ({why}){then * bool(collector.sink)}", "yellow")

    def _say(self, sentence: str, style: str = "") -> None:
        self.run.console.print(sentence, style=style, soft_wrap=True)
