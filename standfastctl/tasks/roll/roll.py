"""Make live what a deploy staged: one process at a time, a gate before it and a gate after it.

Each turn of the loop checks the cluster and takes the first step that is due (step.py). All state
is on the hosts, so an interrupted roll resumes where it stopped. Any doubt stops the roll.

Over 300 lines: it is the one loop of rolls, reboots and patches, with every way in which it ends.
"""

from __future__ import annotations

import signal
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace

from standfast.supervision import turns
from standfastctl import resume
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.plan import last_stand
from standfastctl.cluster.plan.metadata_version import pending
from standfastctl.cluster.roll import gates, holds
from standfastctl.cluster.roll.due import Due, due, following, not_staged
from standfastctl.cluster.roll.without import held_back, waits
from standfastctl.cluster.status.explain import open_ports, serves, unreached
from standfastctl.cluster.status.untried import has_handled
from standfastctl.cluster.voters import growth
from standfastctl.errors import INTERRUPTED, CommandError, RefusedError, UsageError
from standfastctl.queries import ask
from standfastctl.tasks import rendered
from standfastctl.tasks.lock import Held, Lock
from standfastctl.tasks.roll.finalize import finalize
from standfastctl.tasks.roll.hooks import HookFailed, StepHooks, remedy
from standfastctl.tasks.roll.journal import Journal, durations
from standfastctl.tasks.roll.prune import old
from standfastctl.tasks.roll.retire import retire
from standfastctl.tasks.roll.screen import View, names, names_of, since
from standfastctl.tasks.roll.step import EVERY, SERVERS, Stepper, Stopped
from standfastctl.tasks.roll.stuck import note_stuck
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step

GATE = 30.0  # seconds for a gate to open
FRESH_SECONDS = 1.0  # for so long the look behind the preview serves the first gate too


@dataclass
class RollOut(Operation):
    """`standfastctl roll`, of the hosts and services in `only`, or of all."""

    heading, doing = "roll", "a roll"
    only: str

    def cluster(self) -> Cluster:
        cluster = super().cluster()
        self.chosen = _chosen(cluster, self.only)
        return cluster

    def plan(self, run: Run) -> Plan:
        roll = Roll(run.cluster, rendered(run.cluster), self.chosen, run.wait, run.lock)
        if self.only:
            return roll.plan()
        plan = roll.plan(then=lambda: finalize(run.cluster, roll.last, roll.journal))
        if roll.count and pending(run.cluster, roll.last.registry.features):
            return replace(plan, preview=[*plan.preview, "then the metadata version is raised"])
        return plan


def roll_out(
    run: Run,
    cluster: Cluster | None = None,
    chosen: Callable[[Due], bool] | None = None,
    sets: Mapping[str, Sequence[FileSet]] | None = None,
    again: str = "",
) -> None:
    """Roll as a step of another operation, without a question. Raises unless all that is `chosen`
    is then live. `again` is the line that resumes the roll, if the running command would not.
    """
    cluster = cluster or run.cluster
    roll = Roll(cluster, sets or rendered(cluster), chosen or (lambda _: True), run.wait, run.lock)
    roll.again = again or roll.again
    roll.complete()


def _chosen(cluster: Cluster, only: str) -> Callable[[Due], bool]:
    """Return a test for the steps that --only selects. Raises UsageError."""
    words = {word.strip() for word in only.split(",") if word.strip()}
    hosts = words & set(cluster.present)
    services = words & set(cluster.services)
    if "consumers" in words:
        services |= set(cluster.consumers)
    unknown = sorted(words - hosts - services - {"consumers"})
    if unknown:
        own = [name for name in cluster.services if name not in cluster.consumers]
        known = ", ".join([*cluster.present, *own, "consumers"])
        raise UsageError(f"--only {unknown[0]}: no such host or service; there are {known}")

    def chosen(step: Due) -> bool:
        named = step.service in services or (step.kind == "stop" and "consumers" in words)
        return (not hosts or step.host in hosts) and (not services or named)

    return chosen


class Roll:
    """One roll over one cluster. `reboot` and `patch` are rolls with steps of their own."""

    task = "roll"
    over = "every process runs the staged configuration"

    def __init__(
        self,
        cluster: Cluster,
        sets: Mapping[str, Sequence[FileSet]],
        chosen: Callable[[Due], bool],
        wait: float,
        lock: Lock,
    ) -> None:
        self.cluster, self.sets, self.chosen, self.wait = cluster, sets, chosen, wait
        self.lock, self.again = lock, resume.command()
        self.journal = Journal(cluster)
        self.view = View(durations(cluster.name))
        self.stepper = Stepper(cluster, sets, wait, self.journal, self.view)
        self.hooks = StepHooks(cluster, self.view)
        self.done: list[Due] = []
        self.count = 0  # steps still to do
        self.interrupted = False
        self.shown: Snapshot | None = None  # the look that the table of steps was made from
        self.shown_at = 0.0

    def plan(self, then: Callable[[], Plan] = Plan) -> Plan:
        """Return the whole roll as one step. `then` plans what follows once all is live. Raises
        RefusedError, and CommandError if nothing is possible although something may be due.
        """
        seen = self.look()
        for name, why in _holes(seen).items():
            self.view.say(f"{name}: {why}", "yellow")
        self.refuse(seen)
        for sentence in holds.notes(seen.controls, seen.machines):
            self.view.say(sentence, "yellow")
        if not (steps := self.order(seen)):
            self.require_whole(seen)
            self.view.console.print(f"nothing to {self.task}: {self.over}", soft_wrap=True)
            return then()
        for sentence in self.held_back(seen):
            self.view.say(sentence, "yellow")
        self.shown, self.shown_at, self.count = seen, time.monotonic(), len(steps)

        def take() -> Plan:
            self.go(steps)
            return then()

        preview = [*self.view.table(steps), *self.hooks.preview(self.again)]
        return Plan([Step(f"{self.task}: {names(steps)}", take)], preview, Question())

    def complete(self) -> None:
        """Show the plan and take it, as a part of what was agreed to. Raises CommandError."""
        plan = self.plan()
        for part in plan.preview:
            self.view.console.print(part)
        for step in plan.steps:
            step.take()

    def go(self, steps: list[Due]) -> None:
        """Take steps until none is due. Raises CommandError."""
        began = time.monotonic()
        fresh = self.shown if began - self.shown_at < FRESH_SECONDS else None
        begins = f"starting a {self.task} of {len(steps)}: {names(steps)}"
        self.journal.write("begin", begins, **self.noted())
        try:
            with self.view, self.finishing():
                fresh = None if note_stuck(self.stepper, steps) else fresh
                while step := self.next(fresh):
                    fresh = None
                    with self.hooks.around(step):
                        self.take(self.recheck(step) if self.hooks.before else step)
                    if self.interrupted:
                        raise KeyboardInterrupt
        except Stopped as stop:
            self.journal.write("stopped", str(stop))
            lines = [f"stopped after {since(began)}, {len(self.done)} done: {stop}", *stop.findings]
            then = f"standfastctl status; once that is fixed, run {self.again} to resume"
            if isinstance(stop, HookFailed):
                then = remedy(self.again)
            raise CommandError("\n  ".join(map(str, [*lines, self.left()])), then) from None
        except KeyboardInterrupt:
            self.journal.write("stopped", f"interrupted, {len(self.done)} done")
            error = CommandError(f"interrupted; {self.left()}", f"run {self.again} to resume")
            error.exit_code = INTERRUPTED
            raise error from None
        ends = f"the {self.task} is done: {len(self.done)} in {since(began)}"
        self.journal.write("end", ends, **self.noted())
        self.view.say(f"done: {len(self.done)} in {since(began)}", "green")
        for name in self.unproven():
            self.view.say(
                f"{name}: its new version has handled no record yet, so nothing shows that it "
                "works; next: standfastctl status, once records have come",
                "yellow",
            )
        for why in old(self.cluster, self.last.machines).values():  # files now superfluous
            print(f"standfast: {self.task}: old files were not removed: {why}", file=sys.stderr)
        self.require_whole(self.last)

    def unproven(self) -> list[str]:
        """Return the handlers whose new version has handled no record on any host of this roll."""
        steps = [step for step in self.done if self.stepper.new_handler(step)]
        seen = self.last.machines
        proven = {
            s.service for s in steps if s.host in seen and has_handled(seen[s.host], s.service)
        }
        return sorted({step.service for step in steps} - proven)

    def require_whole(self, seen: Snapshot) -> None:
        """Raise CommandError if steps have to wait, or a machine did not say which are due."""
        if not seen.machines:
            raise CommandError("all machines are unreachable", "standfastctl status")
        unknown = [f"pending changes on {n} are unknown: {why}" for n, why in _holes(seen).items()]
        if found := [*unknown, *self.held_back(seen)]:
            again = self.again if unknown else resume.command(without=False)
            raise CommandError("\n".join(found), f"standfastctl status; later: {again}")

    def noted(self) -> dict[str, object]:
        """Return extra fields for the journal's "begin" and "end" entries."""
        return {}

    def missing(self, seen: Snapshot) -> Iterable[tuple[str, str]]:
        """Hosts and services whose files a deploy must stage first."""
        return not_staged(self.sets, seen)

    def due(self, seen: Snapshot) -> Iterable[Due]:
        """Return every step that is due."""
        return due(self.cluster, self.sets, seen).values()

    def following(self, left: Sequence[Due], seen: Snapshot) -> Due | None:
        """Return the first of the steps `left`, or None."""
        return following(self.cluster, left, seen)

    def look(self) -> Snapshot:
        """Take a snapshot of every server and machine, and keep it in `last`."""
        parts = (*SERVERS, "overrides", "controls")
        self.last = snapshot(ask.everything(self.cluster, self.sets, parts))
        self.stepper.history.paused = self.last.paused
        return self.last

    def refuse(self, seen: Snapshot) -> None:
        """Raise RefusedError if the control node cannot reach the servers, a last stand goes on, or
        the inventory asks for other files than a deploy staged.
        """
        if seen.by and serves(seen):  # a roll changes settings and leaders over Kafka's protocol
            raise RefusedError(unreached(self.cluster), open_ports(self.cluster))
        if found := last_stand.refusals(self.cluster, seen):
            raise RefusedError("\n".join(map(str, found)), "standfastctl status")
        if not self.cluster.joining and (growing := growth.growth(self.cluster, seen)):
            raise growth.following(self.cluster, growing, seen)
        if missing := self.missing(seen):
            raise RefusedError(
                f"inventory changes are not deployed yet ({names_of(missing)})",
                f"standfastctl deploy{resume.flags(resume.kept('without'))}, then standfastctl "
                f"roll{resume.flags(resume.kept('only', 'wait', 'without'))}",
            )

    def held_back(self, seen: Snapshot) -> list[str]:
        """Return sentences on the steps that wait for a machine in --without."""
        steps = [(s.host, s.service) for s in self.due(seen) if self.chosen(s) and not s.down]
        return held_back(self.cluster, seen.topics, steps)

    def order(self, seen: Snapshot) -> list[Due]:
        """Return the steps that are due, chosen and possible, in the order that holds now."""
        left = [
            step
            for step in self.due(seen)
            if self.chosen(step)
            and (step.down or not waits(self.cluster, seen.topics, step.host, step.service))
        ]
        ordered = []
        while step := self.following(left, seen):
            left.remove(step)
            ordered.append(step)
        return ordered

    def next(self, fresh: Snapshot | None = None, only: Due | None = None) -> Due | None:
        """Return the next step, or `only` that one, once its gate is open; None if none is due.
        Raises Stopped.
        """
        seconds = min(GATE, self.wait)
        for _ in turns(seconds, EVERY):
            seen, fresh = fresh or self.look(), None
            steps = self.order(seen)
            if not (among := [s for s in steps if not only or s.name == only.name]):
                return None
            # A step that the operator was not shown comes last, and ends the roll.
            step = min(among, key=lambda s: not self.was_shown(s, seen))
            if not self.was_shown(step, seen):
                raise Stopped(
                    f"{step.name} has a pending change that it did not have when this {self.task} "
                    "began"
                )
            # The kind counts: after a restart, an "apply" step may remove the broker's overrides.
            if any(
                (d.host, d.service, d.kind) == (step.host, step.service, step.kind)
                for d in self.done
            ):
                raise Stopped(f"{step.name} changed again after it was applied: who changes it?")
            self.view.at(step, "checking the cluster", seconds, [s for s in steps if s != step])
            findings = gates.before(self.cluster, seen, step)
            if not findings or step.kind == "stop":  # no record waits for a removed consumer
                self.count = len(steps)
                return step
            self.view.waits(str(findings[0]))
            if self.interrupted:
                raise KeyboardInterrupt
        raise Stopped(f"{step.name} is next, but it is not safe to proceed", findings)

    def recheck(self, step: Due) -> Due:
        """Return the step once its gate is open again: the cluster may have changed while the hook
        ran, or by the hook. Raises Stopped.
        """
        if not (again := self.next(only=step)):
            raise Stopped(
                f"{step.name} was due before hooks.before ran, and is not seen as due now"
            )
        if self.interrupted:
            raise KeyboardInterrupt
        return again

    def was_shown(self, step: Due, seen: Snapshot) -> bool:
        """Whether the step's staged set is the same as when the roll showed its plan."""
        at = step.host, step.service
        return self.shown is None or self.shown.staged(*at) == seen.staged(*at)

    def left(self) -> str:
        """Look again, and say which steps are still due."""
        try:
            left = self.order(self.look())
        except OSError as error:
            return f"what is left is unknown: {error}"
        return f"not done: {names(left)}" if left else "nothing else was pending"

    def take(self, step: Due) -> None:
        """Check that this roll still holds the lock, then take one step. Raises Stopped."""
        try:
            self.lock.keep()
        except Held as error:
            raise Stopped(str(error)) from None
        done = len(self.done)
        if step.kind == "stop":
            retire(self.stepper, step, self.last)
        else:
            self.stepper.take(step, f"{done + 1} of {done + self.count}")
        self.done.append(step)

    @contextmanager
    def finishing(self) -> Iterator[None]:
        """The first Ctrl-C (or SIGTERM) lets the step end; the second leaves at once."""

        def interrupted(number: int, frame: object) -> None:
            if self.interrupted:
                raise KeyboardInterrupt
            self.interrupted = True
            self.view.say("stopping after this step; press Ctrl-C again to quit now", "yellow")

        signals = [signal.SIGINT, signal.SIGTERM]
        if self.hooks.after and signal.getsignal(signal.SIGHUP) is signal.SIG_DFL:
            signals.append(signal.SIGHUP)  # a closed terminal must not leave a pager silenced
        before = [signal.signal(number, interrupted) for number in signals]
        try:
            yield
        finally:
            for number, handler in zip(signals, before, strict=True):
                signal.signal(number, handler)


def _holes(seen: Snapshot) -> dict[str, str]:
    """Return, by machine, why its sets or its broker's dynamic settings could not be read."""
    silent = {name: o.complaint for name, o in seen.overrides.items() if o.complaint}
    return {**silent, **seen.unasked}
