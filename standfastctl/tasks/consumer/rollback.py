"""`standfastctl consumer rollback`: return to the previous version, which the hosts still have.

The note comes first: from then on the bad version starts nowhere. Then all hosts go back at once,
as a roll's failed step does. No offset is touched.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import partial

from standfastctl import connect, tasks
from standfastctl.cluster.files.changes import digest_changes
from standfastctl.cluster.inventory.program_files import MIGRATIONS, SECRETS, VERSION
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Control, MachineSeen, SetSeen
from standfastctl.cluster.roll import commands, gates, holds
from standfastctl.cluster.roll.due import Due
from standfastctl.cluster.roll.rollback import Rollback, rollback
from standfastctl.cluster.system.shell import sh, tool
from standfastctl.cluster.words import listed
from standfastctl.errors import CommandError, RefusedError
from standfastctl.tasks import lock
from standfastctl.tasks.consumer.base import ConsumerOperation
from standfastctl.tasks.roll.journal import Journal
from standfastctl.tasks.roll.screen import View
from standfastctl.tasks.roll.step import Stepper, Stopped
from standfastctl.tasks.runner import Plan, Question, Run, Step

REMEMBERED = 100  # rejected versions: a commit's metadata has 4 KiB
SINK_SECONDS = 60.0


@dataclass
class RollBack(ConsumerOperation):
    """Rolls a consumer back to the version `to`, or to its previous one."""

    heading, doing = "a rollback of a consumer of", "a rollback of a consumer"
    to: str

    def plan(self, run: Run) -> Plan:
        (control, hosts), name = self.observe(run), self.name
        self.require_versions(hosts)
        sets = {host: machine.set_of(name) for host, machine in hosts.items()}
        back = rollback(run.cluster, name, sets, control, self.to)
        preview, steps = self.unreached(run, hosts), []
        if back.lacking:
            preview.append(f"on hold on {listed(back.lacking)}: version {back.to} is not there")
        if back.fingerprints:
            host, fingerprint = next(iter(back.fingerprints.items()))
            preview[:0] = self.differences(back, sets[host], fingerprint)
            if "pgpass" in _changes(sets[host], fingerprint):
                test = partial(self.test_sink, run.cluster, host, fingerprint)
                steps.append(Step("test the sink's earlier password", test))
            noted = replace(
                control, rejected=back.rejected[-REMEMBERED:], back_to=back.to,
                rolled_back_by=lock.operator(), rolled_back_at=int(time.time()),
            )  # fmt: skip
            steps.append(Step(f"note the rollback of {name}", partial(self.note, run, noted)))
        if back.fingerprints or any(holds.may_read(hosts[host], name) for host in back.lacking):
            restart = partial(self.restart, run, back, control)
            steps.append(
                Step(f"restart {name} on {listed([*back.fingerprints, *back.lacking])}", restart)
            )
        else:
            preview.append(f"nothing to do: {name} is back at version {back.to} already")
        return Plan(steps, preview, Question(f"Roll {name} back?"), self.advice(run, back, control))

    def differences(self, back: Rollback, here: SetSeen, fingerprint: str) -> Iterator[str]:
        """Yield the preview's lines on what one host's rollback changes."""
        bad, changes = holds.running_version(here), _changes(here, fingerprint)
        yield f"{self.name} goes from version {bad} to {back.to} on {listed(back.fingerprints)}:"
        yield from (f"  {file}: {how}" for file, how in changes.items())
        if f"{MIGRATIONS}/" in changes:
            yield "migrations that have run stay: the earlier version must work with those tables"
        if (staged := holds.version(here, here.staged)) not in (*back.rejected, back.to):
            yield f"this is not about the deployed version {staged}, which a roll would still start"

    def test_sink(self, cluster: Cluster, host: str, fingerprint: str) -> None:
        """Raise RefusedError unless the earlier set can log in to its sink."""
        command = tool(commands.prepare_sink(self.name, fingerprint, "standfast", cluster.tls))
        try:
            connect.run(cluster, host, command, SINK_SECONDS)
        except OSError as error:
            then = f"standfastctl consumer pause {self.name}; then deploy and roll a correction"
            raise RefusedError(f"the earlier version cannot use its sink: {error}", then) from None

    def restart(self, run: Run, back: Rollback, control: Control) -> None:
        """Restart it everywhere, and wait until it makes progress. Raises CommandError."""
        name, going = self.name, back.fingerprints

        def switch(host: str) -> str:
            both = commands.good(name, going[host]), commands.restart(name, self.unit, going[host])
            return connect.run(run.cluster, host, sh(*both))

        tasks.all_of(connect.each(going, switch))
        self.hold(run, back.lacking)
        if not going:
            return
        steps = [  # `down`: a fault elsewhere in the cluster must not fail them
            Due(host, name, self.unit, "restart", one, one, down=True)
            for host, one in going.items()
        ]

        def runs(machine: MachineSeen) -> bool:
            return any(not gates.runs(machine, step) for step in steps)

        self.wait_for(run, list(going), "start", runs)
        with View({}) as view:
            stepper = Stepper(run.cluster, self.sets, run.wait, Journal(run.cluster), view)
            stepper.history.done = {(host, name) for host in going}
            stepper.history.paused = frozenset([name] if control.paused_by else [])
            try:
                stepper.settle(steps[0])  # it judges the partitions of all hosts that are done
            except Stopped as stop:
                lines = [f"it is rolled back, but {stop}", *map(str, stop.findings)]
                raise CommandError("\n  ".join(lines), "standfastctl status") from None

    def advice(self, run: Run, back: Rollback, control: Control) -> list[str]:
        """Return the last lines: what became of the bad version's records, and what comes next."""
        lines = [f"{self.name} is at version {back.to}; what the other one has handled stays so"]
        if self.name in run.cluster.collectors:
            refill = f"standfastctl refill --dead-letters --collector {self.name}"
            lines.append(f"to retry the records that it made dead letters: {refill}")
        if control.paused_by:
            lines.append("{}; to go on: {}".format(*holds.paused(self.name, control)))
        return [*lines, "next: correct the inventory, standfastctl deploy, standfastctl roll"]


class UndoRollback(ConsumerOperation):
    """Lets the versions that were rolled back run again."""

    heading, doing = RollBack.heading, RollBack.doing

    def plan(self, run: Run) -> Plan:
        control, _ = self.observe(run)
        if not control.rejected:
            return Plan(preview=[f"no version of {self.name} is rolled back"])
        note = partial(self.note, run, Control(control.paused_by, control.paused_at))
        return Plan(
            [Step(f"forget the rollbacks of {self.name}", note)],
            [f"may run again: version {listed(control.rejected)}; at once on a host that has it"],
            Question(),
            ["next: standfastctl roll"],
        )


def _changes(here: SetSeen, fingerprint: str) -> dict[str, str]:
    """Return how that set's files differ from the running ones, by file or folder."""
    now, then = (
        {
            name: file.digest
            for name, file in here.files.get(one or "", {}).items()
            if name != VERSION
        }
        for one in (here.running or here.current, fingerprint)
    )
    return digest_changes(now, then, ("pgpass", SECRETS))
