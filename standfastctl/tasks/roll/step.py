"""One step of a roll: a process is given its new set, and watched until it is well again.

A process that does not recover gets back the set that it was last healthy with.

Over 300 lines: the wait and the rollback share all that a step knows.
"""

from __future__ import annotations

import shlex
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NoReturn

from standfast import clients
from standfastctl import connect
from standfastctl.cluster.files.program import STEADY, without_secrets
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.migration import mute
from standfastctl.cluster.model import AIDES, CONTROLLER, Cluster, Handler
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.roll import commands, gates
from standfastctl.cluster.roll.due import Due
from standfastctl.cluster.roll.progress import History, measured
from standfastctl.cluster.status.untried import has_handled
from standfastctl.cluster.system.shell import sh, tool
from standfastctl.errors import CommandError
from standfastctl.paths import PROJECT
from standfastctl.queries import ask
from standfastctl.tasks.roll.canary import unacknowledged
from standfastctl.tasks.roll.dynamic import Declined, alter, elect_preferred
from standfastctl.tasks.roll.journal import Journal
from standfastctl.tasks.roll.rejoin import HandBack, rejoined
from standfastctl.tasks.roll.screen import QUICK, View

GONE = 30.0  # seconds without an answer over SSH, after which a host is taken for dead
EVERY = 1.0  # seconds between two looks
KNOCKS = 4  # looks that may be skipped in a row while a server's port is closed
READS = 3600.0  # seconds that a start gate may read the log; the usual wait starts after that
MIGRATION_SECONDS = 3660.0  # a host gives each migration an hour
# How many looks in a row must be healthy, by service.
IN_A_ROW = {"zookeeper": 3, CONTROLLER: 3, "kafka": 3, **dict.fromkeys(AIDES, 1)}
CONSUMER_IN_A_ROW = 2
AFTER_A_CRASH = 20  # healthy looks in a row: longer than the probe takes to end a server that hangs
CRASHES = 2  # restarts by systemd after which the roll stops waiting for a process
DOING = {
    "restart": "restarting it",
    "apply": "applying it without a restart",
    "confirm": "checking its health",
    "reboot": "rebooting it",
    "install": "installing them",
}
SERVERS = ("machines", "voters", "registry", "brokers", "topics")
AROUND = (*SERVERS, "groups")
# Each query costs the servers a TLS handshake, so a look asks only what the gates read. By service:
# the parts needed to judge the process itself, and those needed to judge the rest.
ASKED = {
    **dict.fromkeys(("zookeeper", CONTROLLER), (("machines", "voters"), SERVERS)),
    "kafka": (("machines", "registry", "brokers", "topics"), AROUND),
    **dict.fromkeys(AIDES, (("machines",), ("machines",))),
}


class Stopped(CommandError):
    """The roll must stop. The message says why, and `findings` has the details."""

    def __init__(self, sentence: str, findings: Sequence[Finding] = ()) -> None:
        super().__init__(sentence)
        self.findings = list(findings)

    def report(self) -> str:
        """Return the message, and a line for each finding."""
        return "\n".join([f"stopped: {self}", *map(str, self.findings)])


class Unwell(Stopped):
    """A process did not recover, by its own fault. The roll puts its last good set back."""


class Stepper:
    """Takes the steps of one roll."""

    def __init__(
        self,
        cluster: Cluster,
        sets: Mapping[str, Sequence[FileSet]],
        wait: float,
        journal: Journal,
        view: View,
    ) -> None:
        """`wait`: how many seconds a process may take to be well again."""
        self.cluster, self.sets, self.wait = cluster, sets, wait
        self.journal, self.view, self.history = journal, view, History()

    def take(self, step: Due, count: str) -> None:
        """Make one process's set live, and wait until all is well. Raises Stopped. `count` is the
        step's position for the screen: "2 of 5".
        """
        began = time.monotonic()
        why = f" ({'; '.join(step.why)})" if step.why else ""
        self.view.say(f"{step.name}: {_doing(step)}, {count}")  # the table shows why
        self.journal.write("step", f"{step.name}: {_doing(step)}{why}", step)
        try:
            step = self.begin(step)
            if step.kind == "restart" and step.service == "kafka" and not step.down:
                self.view.at(step, "restarts", self.wait)
                self.rejoined(step, stopping=True)
            self.settle(step)
        except Unwell as unwell:
            unwell.findings += self.last_words(step, began)
            self.put_back(step, unwell)
        self.end(step)
        self.history.done.add((step.host, step.service))
        seconds = time.monotonic() - began
        self.view.lasted(step.service, seconds)
        more = {"seconds": round(seconds, 1)} if step.kind not in QUICK else {}
        ended = "installed" if step.kind == "install" else "healthy"
        said, colour = f"{step.name}: {ended} after {seconds:.1f} s", "green"
        if self.new_handler(step) and not self.handles(step):
            said = f"{step.name}: running after {seconds:.1f} s, and has handled no record yet"
            colour = "yellow"
        self.journal.write("healthy", said, step, **more)
        self.view.say(said, colour)

    def new_handler(self, step: Due) -> Handler | None:
        """Return the handler of which a step starts a new version, or None."""
        one = self.cluster.consumers.get(step.service)
        new = step.kind in ("restart", "confirm") and step.fingerprint != step.good
        return one if new and isinstance(one, Handler) else None

    def handles(self, step: Due) -> bool:
        """Whether the step's process is known to have handled a record."""
        machine = self.look_at(step.host).machines.get(step.host)
        return bool(machine and has_handled(machine, step.service))

    def migrate(self, step: Due, handler: Handler) -> None:
        """Run the migrations that the deploy has left: one that failed there leaves its version
        staged. Raises Stopped.
        """
        seconds = len(handler.migration_files(PROJECT)) * MIGRATION_SECONDS
        self.view.at(step, "checking its migrations", self.wait)
        line = commands.prepare_sink(step.service, step.fingerprint, "standfast", self.cluster.tls)
        try:
            output = connect.run(self.cluster, step.host, tool(line), seconds)
        except OSError as error:
            why = without_secrets(str(error), handler)
            raise Stopped(f"{step.name} was not restarted: {why}") from None
        for line in commands.applied_lines(output):
            self.view.say(f"{step.service}: {line}")

    def begin(self, step: Due) -> Due:
        """Hand a process its new set. Returns the step as it was taken."""
        if step.kind == "apply":
            step = self.apply(step)
        if step.kind == "restart":
            if (handler := self.new_handler(step)) and handler.migrations:
                self.migrate(step, handler)
            self.command(step, commands.restart(step.service, step.unit, step.fingerprint))
        return step

    def end(self, step: Due) -> None:
        """Note that a process was healthy with its set."""
        self.forget(step)
        self.command(step, commands.good(step.service, step.fingerprint))

    def apply(self, step: Due) -> Due:
        """Apply the change to the running process, and return the step. If Kafka declines a
        setting, return the step as a restart.
        """
        if step.settings:
            try:
                alter(self.cluster, self.cluster.hosts[step.host].broker_id, step.settings)
            except Declined as error:
                self.view.say(
                    f"{step.name}: Kafka rejected the change ({error}): restarting instead"
                )
                return replace(step, kind="restart")
        self.command(step, commands.applied(step.service, step.fingerprint))
        return step

    def forget(self, step: Due) -> None:
        """Delete the broker's old dynamic settings, which Kafka keeps and which would hide the
        file's. This happens after the restart, so that no old value holds in between.
        """
        gone = {name: None for name, value in step.settings.items() if value is None}
        if step.kind == "restart" and gone:
            try:
                alter(self.cluster, self.cluster.hosts[step.host].broker_id, gone)
            except Declined as error:
                self.view.say(f"{step.name}: Kafka keeps {', '.join(gone)} ({error})", "yellow")

    def command(self, step: Due, command: str) -> None:
        """Run a command on the step's host. Raises Stopped on failure: it may have run or not."""
        try:
            connect.run(self.cluster, step.host, command, seconds=30)
        except OSError as error:
            raise Stopped(f"{step.name}: {error}") from None

    def settle(self, step: Due) -> None:
        """Wait until the step's process and the cluster are well for several looks in a row.

        Raises Unwell if the process keeps crashing or stays ill, and Stopped for anything else.
        """
        asked = began = time.monotonic()
        self.view.at(step, "waiting until it is healthy", self.wait)
        wanted = IN_A_ROW.get(step.service, CONSUMER_IN_A_ROW)
        if self.untried(step):
            wanted, began = STEADY, began + STEADY * EVERY
        row, restarts, answered = 0, "", began
        fewest: int | None = None  # a process that is not restarted now may have crashed long ago
        first: Snapshot | None = None  # a snapshot of the new process, to measure consumers by
        alone, around = ASKED.get(step.service, (AROUND, AROUND))
        parts, twice = around, step.service in self.cluster.consumers
        hand_back = HandBack(self.cluster, step.host)
        while True:
            looked = time.monotonic()
            seen = self.look_at(step.host, parts)
            machine = seen.machines.get(step.host)
            answered = looked if machine else answered
            if machine and not gates.runs(machine, step) and measured(seen) > measured(first):
                first = seen
            judged = self.cluster, seen, step, first or seen, self.history
            own = gates.after(*judged)
            whole, parts = parts == around, alone if own else around
            if not own and not whole:
                continue  # the process is well: from now on check the rest too
            rest = gates.around(*judged) if whole else []
            if step.service == "kafka" and not (row or own):
                own = unacknowledged(self.cluster, seen, step.host)
            now = machine.units.get(step.unit, {}).get("NRestarts", "") if machine else ""
            row = row + 1 if not own and not rest and restarts in ("", now) else 0
            restarts = now
            if now.isdigit():
                fewest = min(int(now), int(now) if fewest is None else fewest)
            crashes = int(now) - fewest if now.isdigit() and fewest is not None else 0
            if crashes and wanted < AFTER_A_CRASH:
                wanted, began = AFTER_A_CRASH, began + AFTER_A_CRASH * EVERY
            if row >= wanted:
                return
            if row and twice and first:  # one move may have ended at a record that it fails on
                first, twice = replace(first, groups=seen.groups), False
            if not own and rest and step.service == "kafka":
                began += hand_back.once() if gates.led(self.cluster, seen.topics) else 0
                elect_preferred(self.cluster, seen.topics)
            lacks = [*own, *rest]
            more = f"{wanted - row} more health check{'s' * (wanted - row > 1)}"
            self.view.waits(str(lacks[0]) if lacks else more)
            if machine is None and looked - answered > GONE:
                raise Stopped(f"{step.host} has become unreachable", own)
            if own and crashes >= CRASHES:
                raise Unwell(f"{step.name} keeps crashing: restarted {crashes} times", own)
            shown = machine.units.get(step.unit, {}) if machine else {}
            if shown.get("SubState") == "start-pre" and looked - asked < READS:
                began = looked  # after a rollback the start gate would read the whole log again
            elif not row and time.monotonic() - began > self.wait:
                limit = f"{self.wait:.0f} s"
                if machine is None:  # the process's health is unknown: put nothing back
                    raise Stopped(f"{step.host} did not report on {step.name} within {limit}", own)
                if own:
                    raise Unwell(f"{step.name} failed its health check for {limit}", lacks)
                raise Stopped(f"{step.name} is up; the cluster did not recover in {limit}", lacks)
            if own and step.service != "kafka":
                self.listens(step)
            elif own and self.rejoined(step):
                began += hand_back.once()  # before the next look, which takes CPU from the broker
                parts = around
            time.sleep(max(0.0, EVERY - (time.monotonic() - looked)))

    def untried(self, step: Due) -> bool:
        """Whether a user's program gets a version that no host has run in this roll. systemd calls
        it active at once, and it may crash only when it has loaded.
        """
        new = step.kind != "apply" and step.fingerprint != step.good
        rolled = {service for _, service in self.history.done}
        return new and step.service in self.cluster.programs.keys() - rolled

    def rejoined(self, step: Due, stopping: bool = False) -> bool:
        """Wait until a restarted broker seems to be back, for as long as `listens` and one look."""
        return rejoined(self.cluster, step.host, min(self.wait, (KNOCKS + 1) * EVERY), stopping)

    def listens(self, step: Due) -> None:
        """Wait until a starting voter has opened its port, for KNOCKS looks' time at most. A
        connection attempt costs nothing, whereas a look takes CPU from the server.
        """
        port, until = self.cluster.quorum.port, time.monotonic() + KNOCKS * EVERY
        while step.service == self.cluster.quorum.service and time.monotonic() < until:
            with suppress(OSError):
                clients.connection(f"{self.cluster.nodes[step.host].address}:{port}", EVERY).close()
                return
            time.sleep(EVERY / 10)

    def look_at(self, host: str, parts: Sequence[str] = ("machines",)) -> Snapshot:
        """Take a snapshot of one machine and some `parts`, fast enough to repeat every second.
        Where a broker may go mute, a look at the topics includes every broker's machine.
        """
        names = {host, *(mute.watched(self.cluster) if "topics" in parts else ())}
        mine = {name: [s for s in self.sets[name] if s.unit] for name in names}
        return snapshot(ask.everything(self.cluster, mine, parts, disks=False))

    def last_words(self, step: Due, began: float) -> list[Finding]:
        """Return, as a finding, the first error that the process logged since its step began. A
        user's program may word its errors in any way, so for it the last line stands in.
        """
        since = f"{time.monotonic() - began + 1:.0f} seconds ago"
        logged = f"journalctl -q --no-pager -o cat --since {shlex.quote(since)}"
        first = "grep -m 1 -E 'ERROR|FATAL|Exception|Error:' || true"
        asked = {"no error in its log": f"{logged} -u {step.unit} | {first}"}
        if step.service in self.cluster.programs:
            asked["its log to go on"] = f"{logged} _SYSTEMD_UNIT={step.unit} | tail -n 1"
        where = f"journalctl -u {step.unit} on {step.host}"
        with suppress(OSError):
            for expected, command in asked.items():
                said = connect.run(self.cluster, step.host, sh(command), seconds=10)
                if line := said.strip():
                    line = without_secrets(line, self.cluster.consumers.get(step.service))
                    return [Finding(step.unit, expected, line[:300], where)]
        return []

    def put_back(self, step: Due, unwell: Unwell) -> NoReturn:
        """Give a process back the set that it was last healthy with, and stop. Raises Stopped."""
        if step.good is None or step.good == step.fingerprint:
            raise Stopped(
                f"{unwell}; there is no earlier configuration to roll back to", unwell.findings
            )
        self.view.say(f"{unwell}: rolling back to {step.good}", "red")
        self.journal.write("put back", f"{unwell}: rolled back to {step.good}", step)
        back = replace(step, fingerprint=step.good)
        began = time.monotonic()
        try:
            if step.kind == "apply" and step.settings:
                alter(
                    self.cluster,
                    self.cluster.hosts[step.host].broker_id,
                    dict.fromkeys(step.settings),
                )
            self.command(back, commands.restart(back.service, back.unit, back.fingerprint))
            self.settle(back)
        except (Stopped, Declined) as error:
            before = [replace(f, what=f"before the rollback, {f.what}") for f in unwell.findings]
            findings = [*before, *getattr(error, "findings", [])]
            sentence = f"{unwell}; it was rolled back, and is still unhealthy: {error}"
            raise Stopped(sentence, findings) from None
        passed = time.monotonic() - began
        sentence = f"{unwell}; it was rolled back, and is healthy ({passed:.0f} s)"
        raise Stopped(sentence, unwell.findings)


def _doing(step: Due) -> str:
    return "starting it" if step.kind == "restart" and step.down else DOING[step.kind]
