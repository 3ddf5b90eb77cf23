"""`standfastctl secure`: a running cluster moves from plaintext to TLS, or back.

Each stage is a deploy and a roll. The machines record their stage, so an interrupted command
resumes when it is run again, from any controller.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from rich.table import Table

from standfastctl import connect, resume
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster, Securing, Stage
from standfastctl.cluster.observed.seen import BARE, Snapshot
from standfastctl.cluster.plan import adoption
from standfastctl.cluster.renewal.membership import mismatches
from standfastctl.cluster.secure import stages
from standfastctl.cluster.security.identities import subject
from standfastctl.cluster.words import listed
from standfastctl.connect import authority
from standfastctl.connect.inventory import become_operator, note
from standfastctl.errors import RefusedError, Unreachable, UsageError
from standfastctl.tasks.backup import tree
from standfastctl.tasks.roll import stage
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step

NEXT = {
    Stage.PLAINTEXT: "take `security` out of the inventory, and put ports.kafka back to {plain}",
    Stage.APPLICATIONS: (
        "give each application its identity (standfastctl identity feed), "
        "and point it to port {tls}; "
        "then standfastctl secure --close"
    ),
    Stage.SECURE: "standfastctl verify; and standfastctl plan, "
    "which names rights that no entry asks for",
}


@dataclass
class Secure(Operation):
    """Advances to the stage at which applications can move; with `close` to the end; with `back`
    to plaintext.
    """

    heading, doing = "securing", "a move to TLS"
    close: bool
    back: bool

    def __post_init__(self) -> None:
        if self.close and self.back:
            raise UsageError("--close or --back, not both")

    def cluster(self) -> Cluster:
        # The inventory's own, whatever the stage.
        cluster = load(connect.begin(self.heading, may_be_new=True).path)
        if not cluster.security:
            page = "docs/operate/security.md"
            raise UsageError(f"the inventory has no `security`: {page} shows the key")
        return cluster

    def plan(self, run: Run) -> Plan:
        cluster = run.cluster
        if no := adoption.refusal(cluster, (seen := stage.look(cluster)).machines):
            raise no
        _learn(run, seen)
        standing = _standing(cluster, seen)
        now = max(standing, key=lambda move: move.stage)
        if self.back and now.stage >= Stage.BROKERS_CLOSED:
            why = "plaintext was closed, and there is no way back"
            raise RefusedError(why, "standfastctl secure finishes the move")
        if all(move.stage == Stage.SECURE for move in standing):
            return Plan(preview=["nothing to secure: the cluster takes TLS alone"])
        if now.plain in cluster.kafka_ports:
            free = next(n for n in range(now.plain, 65536) if n not in vars(cluster.ports).values())
            what = f"port {now.plain} keeps plaintext until your applications have moved"
            raise UsageError(f"{what}; name another for TLS: ports: {{kafka: {free}}}")
        if now.tls != cluster.ports.kafka:
            raise UsageError(f"the move began with ports.kafka {now.tls}: put that back")
        ends = self.close or now.stage > Stage.APPLICATIONS
        goal = Stage.PLAINTEXT if self.back else Stage.SECURE if ends else Stage.APPLICATIONS
        ahead = stages.ahead(standing, goal)
        table = Table("stage", "", "then", box=None, pad_edge=False, header_style="dim")
        for one, change in stages.CHANGES.items():
            word = "now" if one == now.stage else "to do" * any(m.stage == one for m in ahead)
            table.add_row(f"{one:d}", word, change.format(**vars(now)))
        return Plan(
            [Step(f"stage {move.stage:d}", partial(_take, run, move)) for move in ahead],
            [table],
            Question(),
            [stages.named(goal), f"next: {NEXT[goal].format(**vars(now))}"],
        )


def _learn(run: Run, seen: Snapshot) -> None:
    """Note the machines' stage on this control node, for its other commands to act on. Raises
    RefusedError if the inventory or its authority folder is not theirs.
    """
    cluster = run.cluster
    assert cluster.security
    for other in mismatches(cluster, seen.machines):
        raise RefusedError(other.what, other.do)
    known = seen.machines or BARE in seen.unasked.values()
    if cluster.security.authority.is_dir() and known and stage.may_note(run, seen):
        noted = filter(None, map(stages.noted, seen.machines.values()))
        note(cluster, max(noted, key=lambda move: move.stage, default=None))


def _standing(cluster: Cluster, seen: Snapshot) -> set[Securing]:
    """The stages that the machines have. Raises OSError where one cannot say."""
    for name, why in seen.unasked.items():
        what = f"every machine has to take part, and {name} could not be asked: {why}"
        raise Unreachable(what, "standfastctl status")
    plain = next(filter(None, map(stages.plain_port, seen.machines.values())), 0)
    found = set()
    for name, machine in seen.machines.items():
        if (reached := stages.reached(machine)) is None:
            raise RefusedError(f"nothing runs on {name} yet", "standfastctl deploy")
        found.add(stages.noted(machine) or Securing(reached, plain, cluster.ports.kafka))
    return found


def callers(cluster: Cluster, ports: Sequence[int]) -> list[str]:
    """The addresses that are connected to one of the brokers' `ports`. Raises OSError."""
    which = " or ".join(f"sport = :{port}" for port in ports)
    found = set()
    for name in cluster.hosts:
        for line in connect.run(cluster, name, f"ss -Htn state established '{which}'").splitlines():
            found.add(line.split()[3].rpartition(":")[0].strip("[]").removeprefix("::ffff:"))
    return sorted(found)


def _take(run: Run, move: Securing) -> None:
    cluster = run.cluster
    authority.of(cluster)  # `_learn` has seen that no machine holds certificates of another
    _before(cluster, move)
    change = stages.CHANGES[move.stage].format(**vars(move))
    run.console.print(f"stage {move.stage:d}: {change}", style="bold")
    staged = stages.at(cluster, move)
    note(cluster, staged.securing)
    become_operator(staged)  # first: the deploy probes the producers with this identity
    stage.bring(run, staged)
    if move.stage == Stage.BROKERS_CLOSED:
        tree.hand_over(cluster.zookeeper_connect.split(","), subject(cluster.name, "kafka"))
    if move.back and move.stage == Stage.BROKERS_ACCEPT:
        _open(cluster)  # for the nodes created during this stage's roll
    if move.stage == Stage.PLAINTEXT:
        note(cluster, None)


def _before(cluster: Cluster, move: Securing) -> None:
    """Make sure that a stage cuts no client off. Raises OSError if it would."""
    closes: Sequence[int] = ()
    if move.stage == Stage.BROKERS_CLOSED:
        closes = [move.plain]
    elif move.back and move.stage == Stage.VOTERS_CLOSED and cluster.password_files:
        closes = [cluster.ports.kafka_passwords]  # their passwords go with the next stage
    elif move.back and move.stage == Stage.VOTERS_ACCEPT:
        closes = cluster.kafka_ports
    if closes and (still := callers(cluster, closes)):
        what = f"port {listed(map(str, closes))} still serves {listed(still)}"
        raise RefusedError(what, f"move or stop these clients, and run {resume.command()}")
    if move.back and move.stage in (Stage.OWN_CLIENTS, Stage.BROKERS_ACCEPT):
        _open(cluster)


def _open(cluster: Cluster) -> None:
    """Let clients without a certificate change ZooKeeper's tree again. The passwords' hashes are
    deleted first, since those clients must not read them. Raises OSError.
    """
    become_operator(cluster)
    passwords = [f"/config/users/{name}" for name in cluster.password_files]
    tree.hand_over(cluster.zookeeper_connect.split(","), "", passwords)
