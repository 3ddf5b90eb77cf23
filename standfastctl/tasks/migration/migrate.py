"""`standfastctl migrate`: a running cluster moves from ZooKeeper to KRaft, or back.

Each stage is a deploy and a roll. The machines record their stage, so an interrupted command
resumes when it is run again, from any control node.
"""

from __future__ import annotations

import time
from contextlib import suppress
from dataclasses import dataclass

from rich.table import Table

from standfastctl import connect, resume, tasks
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.migration import phases
from standfastctl.cluster.migration.phases import END, MOVED, RETURNED, START
from standfastctl.cluster.model import CONTROLLER, Cluster, Migrating, Phase
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.renewal.membership import mismatches
from standfastctl.connect.inventory import MIGRATION, note
from standfastctl.errors import RefusedError, Unreachable, ending
from standfastctl.tasks.backup import backup
from standfastctl.tasks.backup.encrypt import encrypted
from standfastctl.tasks.lock import Held, Lock
from standfastctl.tasks.migration import before, compare, leave
from standfastctl.tasks.roll import stage
from standfastctl.tasks.roll.screen import since

BOTH = "write `metadata: kraft` into the inventory, and keep its `zookeeper` and Kafka 3.9"
NEXT = {
    START: "take `metadata: kraft` and `controller` out of the inventory; or standfastctl migrate",
    MOVED: "standfastctl verify, and watch your applications; then standfastctl migrate --finalize",
    END: phases.following(END),
}


@dataclass(frozen=True)
class Options:
    """`wait` is the seconds for a process to be healthy again; `recipient` as for a backup."""

    finalize: bool
    back: bool
    dry: bool
    yes: bool
    wait: int
    recipient: str
    accept_differences: bool

    @property
    def goal(self) -> Migrating:
        """The stage at which the command ends."""
        return START if self.back else END if self.finalize else MOVED


def main(asked: Options) -> int:
    """Return the exit code: 0 done, 1 not, 2 wrong usage, 130 Ctrl-C."""
    if asked.finalize and asked.back:
        connect.die("migrate: --finalize or --back, not both", code=2)
    cluster = load(connect.begin("migrating").path)  # the inventory's own, whatever the stage
    if not phases.asked_for(cluster):
        then = BOTH if cluster.zookeeper else "standfastctl status shows which mode the cluster has"
        connect.die(f"migrate: the inventory asks for no migration\nnext: {then}", code=2)
    with ending("migrate", resume.command()):
        if asked.dry:
            seen = _look(cluster)
            now = _standing(cluster, seen)
            # If somebody holds the lock, the cluster may be at the next stage by now.
            with suppress(Held), Lock(cluster, seen.machines, "a look at the migration"):
                note(cluster, now, MIGRATION)
            if _planned(cluster, seen, now, asked):
                print("next:", resume.command(dry=False) if now == START else phases.following(now))
            return 0
        with Lock(cluster, cluster.nodes, "a migration") as lock:
            note(cluster, now := _standing(cluster, seen := _look(cluster)), MIGRATION)
            if not (ahead := _planned(cluster, seen, now, asked)):
                return 0
            question = "There is no way back to ZooKeeper. Go on?" if asked.finalize else "Go on?"
            if not tasks.may(cluster, asked.yes, "migrate", question):
                return 1
            return _go(cluster, now, ahead, asked, lock)


def _look(cluster: Cluster) -> Snapshot:
    return stage.look(phases.at(cluster, MOVED))  # that stage has the services of both modes


def _standing(cluster: Cluster, seen: Snapshot) -> Migrating:
    """The stage to go on from. Raises OSError if a machine cannot say, or is another cluster's."""
    for other in mismatches(cluster, seen.machines):
        raise RefusedError(f"refused: {other}")
    there = phases.standing(seen.machines)
    if there and cluster.nodes.keys() - there.keys():  # `status` and `replace` need the stage
        note(cluster, phases.latest(there.values()), MIGRATION)
    for name in cluster.nodes:
        if name not in there:
            why = seen.silence(name) or "nothing runs there"
            what = f"every machine has to take part, and {name} does not: {why}"
            raise Unreachable(what, then="standfastctl status")
    return phases.latest(there.values())


def _planned(cluster: Cluster, seen: Snapshot, now: Migrating, asked: Options) -> list[Migrating]:
    """Show the stages, and return those to come. Raises OSError if the request is impossible."""
    if now.phase >= Phase.FINAL and asked.back:
        what = "refused: the migration was finalized, and there is no way back to ZooKeeper"
        raise RefusedError(what, then=phases.following(now))
    if asked.finalize and (now.back or now.phase < Phase.BROKERS):
        what = f"refused: the brokers are not in KRaft mode: the cluster is at {phases.named(now)}"
        raise RefusedError(what, then="standfastctl migrate")
    if now == START and asked.back and not before.leftovers(phases.at(cluster, now), seen):
        print(f"nothing to take back: the cluster is on ZooKeeper alone\nnext: {NEXT[START]}")
        return []
    ahead = phases.ahead(now, END if now.phase >= Phase.FINAL else asked.goal)
    table = Table("stage", "", "then", box=None, pad_edge=False, header_style="dim")
    for move in dict.fromkeys([now, *ahead] if asked.back or now.back else phases.FORWARD):
        word = "now" if move == now else "to do" * (move in ahead)
        table.add_row(f"{move.phase:d}", word, phases.CHANGES[move])
    tasks.console().print(table)
    for limit in dict.fromkeys(what for move in ahead for what in phases.limits(cluster, move)):
        tasks.console().print(f"meanwhile: {limit}", style="yellow")
    if asked.recipient and START in ahead and not asked.back:
        with ending("migrate: --recipient"):  # now: the backup comes only after a roll
            encrypted(b"", asked.recipient)
    if now == START and not asked.back:
        before.require(phases.at(cluster, now), seen)
    return ahead


def _go(
    cluster: Cluster, now: Migrating, ahead: list[Migrating], asked: Options, lock: Lock
) -> int:
    began = time.monotonic()
    for move in ahead:
        tasks.console().print(f"stage {move.phase:d}: {phases.CHANGES[move]}", style="bold")
        staged = phases.at(cluster, move)
        lock.keep()
        if move == RETURNED:
            leave.hand_back(staged)
        elif move.phase == Phase.COPY and not move.back:
            compare.remember(staged)
        elif move == MOVED != now:
            compare.copied(staged, asked.wait)
            compare.same(staged, asked.accept_differences)
        note(cluster, move, MIGRATION)
        if code := stage.bring(staged, asked.wait, lock):
            return code
        if move == START and not asked.back:
            backup.make(staged, "", asked.recipient)
        elif move.phase in (Phase.CONTROLLERS, Phase.COPY) and not move.back:
            before.registered(staged, asked.wait)
        elif move == MOVED:
            compare.same(staged, asked.accept_differences)
            compare.forget(staged)
        elif move == RETURNED:
            leave.retire(staged, CONTROLLER)
            leave.hand_back(staged)  # a controller that restarted meanwhile has left its node
            compare.forget(staged)
        elif move.phase == Phase.FINAL:
            leave.retire(staged, "zookeeper")
    print(f"the cluster is at {phases.named(move)}, after {since(began)}\nnext: {NEXT[move]}")
    return 0
