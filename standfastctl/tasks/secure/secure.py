"""`fab secure`: a running cluster moves from plaintext to TLS, or back.

Each stage is a deploy and a roll. The machines record their stage, so an interrupted command
resumes when it is run again, from any controller.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress

from rich.table import Table

from standfastctl import connect, resume, tasks
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster, Securing, Stage
from standfastctl.cluster.observed.seen import BARE, Snapshot
from standfastctl.cluster.renewal.membership import mismatches
from standfastctl.cluster.secure import stages
from standfastctl.cluster.security.identities import subject
from standfastctl.cluster.words import listed
from standfastctl.connect import authority
from standfastctl.connect.inventory import become_operator, note
from standfastctl.errors import RefusedError, Unreachable, ending
from standfastctl.tasks.backup import tree
from standfastctl.tasks.lock import Held, Lock
from standfastctl.tasks.roll.screen import since
from standfastctl.tasks.roll.stage import bring, look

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


def main(close: bool, back: bool, dry: bool, yes: bool, wait: int) -> int:
    """Advance to the stage at which applications can move; with `close` to the end; with `back` to
    plaintext. `wait` is the seconds for a process to be healthy again. Return the exit code: 0
    done, 1 not, 2 wrong usage, 130 Ctrl-C.
    """
    if close and back:
        connect.die("secure: --close or --back, not both", code=2)
    # The inventory's own, whatever the stage.
    cluster = load(connect.begin("securing", may_be_new=True).path)
    if not cluster.security:
        connect.die(
            "secure: the inventory has no `security`: docs/operate/security.md shows the key",
            code=2,
        )
    with ending("secure", resume.command()):
        if dry:
            seen = look(cluster)
            # If somebody holds the lock, the cluster may be at the next stage by now.
            with suppress(Held), Lock(cluster, seen.machines, "a look at the move to TLS"):
                learn(cluster, seen)
            planned(cluster, seen, close, back)
            return 0
        with Lock(cluster, cluster.nodes, "a move to TLS") as lock:
            learn(cluster, seen := look(cluster))
            ahead = planned(cluster, seen, close, back)
            if not ahead:
                return 0
            if not (yes or cluster.is_lab or tasks.agreed("secure", "Go on?")):
                return 1
            return _go(cluster, ahead, wait, lock)


def planned(cluster: Cluster, seen: Snapshot, close: bool, back: bool) -> list[Securing]:
    """Show the cluster's stage, and return the stages to come. Exit if the request is impossible.
    Raises OSError.
    """
    standing = _standing(cluster, seen)
    now = max(standing, key=lambda move: move.stage)
    if back and now.stage >= Stage.BROKERS_CLOSED:
        connect.die("secure: refused: plaintext was closed, and there is no way back")
    if all(move.stage == Stage.SECURE for move in standing):
        print("nothing to secure: the cluster takes TLS alone")
        return []
    if now.plain in cluster.kafka_ports:
        free = next(n for n in range(now.plain, 65536) if n not in vars(cluster.ports).values())
        what = f"port {now.plain} keeps plaintext until your applications have moved"
        connect.die(f"secure: {what}; name another for TLS: ports: {{kafka: {free}}}", code=2)
    if now.tls != cluster.ports.kafka:
        connect.die(f"secure: the move began with ports.kafka {now.tls}: put that back", code=2)
    ends = close or now.stage > Stage.APPLICATIONS
    goal = Stage.PLAINTEXT if back else Stage.SECURE if ends else Stage.APPLICATIONS
    ahead = stages.ahead(standing, goal)
    table = Table("stage", "", "then", box=None, pad_edge=False, header_style="dim")
    for stage, change in stages.CHANGES.items():
        word = "now" if stage == now.stage else "to do" * any(m.stage == stage for m in ahead)
        table.add_row(f"{stage:d}", word, change.format(**vars(now)))
    tasks.console().print(table)
    return ahead


def learn(cluster: Cluster, seen: Snapshot) -> None:
    """Note the machines' stage on this controller, for its other commands to act on. Exit if
    the inventory or its authority folder is not theirs.
    """
    assert cluster.security
    for other in mismatches(cluster, seen.machines):
        connect.die(f"secure: refused: {other}")
    if cluster.security.authority.is_dir() and (seen.machines or BARE in seen.unasked.values()):
        noted = filter(None, map(stages.noted, seen.machines.values()))
        note(cluster, max(noted, key=lambda move: move.stage, default=None))


def _standing(cluster: Cluster, seen: Snapshot) -> set[Securing]:
    """The stages that the machines have. Raises OSError where one cannot say."""
    for name, why in seen.unasked.items():
        raise Unreachable(f"every machine has to take part, and {name} could not be asked: {why}")
    plain = next(filter(None, map(stages.plain_port, seen.machines.values())), 0)
    found = set()
    for name, machine in seen.machines.items():
        if (stage := stages.reached(machine)) is None:
            raise RefusedError(f"nothing runs on {name} yet: standfastctl deploy")
        found.add(stages.noted(machine) or Securing(stage, plain, cluster.ports.kafka))
    return found


def callers(cluster: Cluster, ports: Sequence[int]) -> list[str]:
    """The addresses that are connected to one of the brokers' `ports`. Raises OSError."""
    which = " or ".join(f"sport = :{port}" for port in ports)
    found = set()
    for name in cluster.hosts:
        for line in connect.run(cluster, name, f"ss -Htn state established '{which}'").splitlines():
            found.add(line.split()[3].rpartition(":")[0].strip("[]").removeprefix("::ffff:"))
    return sorted(found)


def _go(cluster: Cluster, ahead: Sequence[Securing], wait: int, lock: Lock) -> int:
    began, voters = time.monotonic(), cluster.zookeeper_connect.split(",")
    authority.of(cluster)  # `learn` has seen that no machine holds certificates of another
    for move in ahead:
        _before(cluster, move)
        change = stages.CHANGES[move.stage].format(**vars(move))
        tasks.console().print(f"stage {move.stage:d}: {change}", style="bold")
        staged = stages.at(cluster, move)
        note(cluster, staged.securing)
        become_operator(staged)  # first: the deploy probes the producers with this identity
        if code := bring(staged, wait, lock):
            return code
        if move.stage == Stage.BROKERS_CLOSED:
            tree.hand_over(voters, subject(cluster.name, "kafka"))
        if move.back and move.stage == Stage.BROKERS_ACCEPT:
            _open(cluster)  # for the nodes created during this stage's roll
    if move.stage == Stage.PLAINTEXT:
        note(cluster, None)
    print(f"{stages.named(move.stage)}, after {since(began)}")
    print(f"next: {NEXT[move.stage].format(**vars(move))}")
    return 0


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
        at = f"port {listed(map(str, closes))}"
        what = f"refused: {at} still serves {listed(still)}: move or stop these clients"
        raise RefusedError(what)
    if move.back and move.stage in (Stage.OWN_CLIENTS, Stage.BROKERS_ACCEPT):
        _open(cluster)


def _open(cluster: Cluster) -> None:
    """Let clients without a certificate change ZooKeeper's tree again. The passwords' hashes are
    deleted first, since those clients must not read them. Raises OSError.
    """
    become_operator(cluster)
    passwords = [f"/config/users/{name}" for name in cluster.password_files]
    tree.hand_over(cluster.zookeeper_connect.split(","), "", passwords)
