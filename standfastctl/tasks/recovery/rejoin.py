"""`standfastctl rejoin HOST`: bring a machine back into an ensemble that a last stand narrowed.

Machines rejoin one at a time. The voter's outdated data are put aside: it starts empty and gets the
leader's. Kafka's data are kept: the broker truncates them to where the leader epochs diverge, and
fetches the rest. The last machine to rejoin restores the inventory's ensemble.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial

from rich.console import Console

from standfast.common.servers import questions
from standfast.supervision import turns
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.recovery.ensemble import Sight, Widen, following, record_of, rejoin
from standfastctl.errors import RefusedError
from standfastctl.tasks import waiting
from standfastctl.tasks.recovery import ensemble
from standfastctl.tasks.runner import Plan, Question, Run, Step

IN_SYNC = 600.0  # seconds for a broker to have fetched what it missed
DOUBT = 15.0  # seconds for a busy voter to answer, before its silence counts as an interruption


@dataclass
class Rejoin(ensemble.OnVoters):
    """Brings back the voter of `host`, and then its broker."""

    command, heading, doing = "rejoin", "rejoin of", "a rejoin"
    discard: bool

    def plan(self, run: Run) -> Plan:
        cluster, host = run.cluster, self.host
        decided = _decided(cluster, host, self.discard, self.seen)

        def voter() -> None:
            # The question may have been open for long.
            now = _decided(cluster, host, True, ensemble.look(cluster)) if self.discard else decided
            _voter(cluster, run.console, host, *now)

        plan, _ = decided
        steps = [Step(f"give {host} its vote back{', with empty data' * plan.wipes}", voter)]
        if host in cluster.hosts:
            steps.append(Step(f"start the services of {host}", partial(_broker, run, host)))
        question = Question(f"--discard loses the records that only {host} holds. Continue?")
        numbers = sorted({*plan.record.voters, cluster.voters[host].voter_id})
        return Plan(
            steps,
            [f"{host}: {len(plan.lost)} changes that only it holds are put aside"]
            * bool(plan.lost),
            question if self.discard else None,
            [f"next: {following(cluster, numbers)}"],
        )


def widen(cluster: Cluster, console: Console, host: str) -> None:
    """Rejoin the voter of a new machine, under the caller's lock. Raises OSError."""
    _voter(cluster, console, host, *_decided(cluster, host, False, ensemble.look(cluster)))


def _decided(
    cluster: Cluster, host: str, discard: bool, seen: Mapping[str, Sight]
) -> tuple[Widen, Mapping[str, Sight]]:
    """Return how `host` rejoins, and the closer look that says so. Raises RefusedError."""
    if record := record_of(seen):
        asked = seen[host].logged
        inside = [n for n, v in cluster.voters.items() if v.voter_id in record.voters and n != host]
        for _ in turns(DOUBT, 1):
            seen = ensemble.look(cluster, after=record.zxid, at=asked)
            if all(seen[name].members or seen[name].complaint for name in inside):
                break
        if asked < 0 <= seen[host].logged:  # it was empty, and has begun to follow since
            seen = ensemble.look(cluster, after=record.zxid, at=seen[host].logged)
    plan = rejoin(cluster, host, seen, discard)
    if isinstance(plan, RefusedError):
        raise plan
    return plan, seen


def _voter(
    cluster: Cluster, console: Console, host: str, plan: Widen, seen: Mapping[str, Sight]
) -> None:
    """Bring a voter into the ensemble. The last one ends the narrowing."""
    began, title = time.monotonic(), cluster.quorum.title
    number = cluster.voters[host].voter_id
    numbers = tuple(sorted({*plan.record.voters, number}))
    wider = replace(plan.record, voters=numbers)
    # Mark the other voters as left out: their start gates reach nobody while the ensemble restarts.
    for name, at in seen.items():
        if not at.complaint and name != host and name not in plan.voters:
            ensemble.step(cluster, name, "leave-out")
    if plan.wipes:
        console.print(f"{host}: its {title} data are put aside")
        # With two voters both must vote. The one with the tree leads, and sends it to the other.
        words = ["--vote"] if len(plan.voters) == 1 else []
        ids = [seen[name].cluster for name in plan.voters if seen[name].cluster]
        ensemble.step(cluster, host, "wipe", *words, *(f"--cluster-id={one}" for one in ids[:1]))
    # Restart the new voter first, then the followers, the leader last. So at every moment a
    # majority of the old ensemble and one of the new share a voter.
    order = sorted(plan.voters, key=lambda name: seen[name].mode == "leader")
    moved: list[str] = []
    try:
        for name in [host, *order]:
            at = seen[name]
            there = at.members == frozenset(numbers) and not (name == host and plan.wipes)
            if there and (at.record == wider or plan.ends):
                continue
            console.print(f"{name}: {title} starts with {len(numbers)} voters")
            ensemble.narrow(cluster, name, wider)
            moved.append(name)
            # The new voter must follow, with the tree, before the others count it. The exception is
            # a single old voter: then a quorum needs both.
            if name != host or len(order) > 1:
                ensemble.serves(cluster, name, numbers)
        ensemble.serves(cluster, host, numbers)
    except OSError:
        _put_back(cluster, console, [n for n in moved if n != host], seen)
        raise
    console.print(f"{host}: its voter is back ({time.monotonic() - began:.0f} s)")
    if plan.ends:
        for name in cluster.voters:
            ensemble.step(cluster, name, "whole")
        console.print("the ensemble matches the inventory again: the last stand is over")


def _put_back(
    cluster: Cluster, console: Console, moved: list[str], seen: Mapping[str, Sight]
) -> None:
    """After a failed rejoin, give the `moved` voters back the ensemble that they had."""
    for name in moved:
        if record := seen[name].record:
            console.print(f"{name}: rolling back to {len(record.voters)} voters")
            try:
                ensemble.narrow(cluster, name, record)
            except OSError as error:
                console.print(f"{name}: {error}")


def _broker(run: Run, host: str) -> None:
    """Start a host's services, and wait until all replicas of its broker are in sync."""
    cluster, began = run.cluster, time.monotonic()
    units = list(cluster.units(host).values())
    connect.run(cluster, host, f"systemctl start --no-block {' '.join(units)}")
    number = cluster.hosts[host].broker_id
    addresses = [f"{h.address}:{cluster.ports.kafka}" for h in cluster.hosts.values()]

    def there() -> str:
        for address in addresses:
            try:
                found = questions.kafka_partitions(address, ensemble.PORT)
            except OSError:
                continue
            mine = {name: p for name, p in found.items() if number in p.replicas}
            out = [name for name, p in mine.items() if number not in p.isr]
            if not found:
                continue
            return f"{len(out)} of {len(mine)} replicas are not in sync yet" if out else ""
        return "no broker is reachable"

    waiting.until(there, run.wait, f"the broker on {host} to be in sync")
    run.console.print(f"{host}: its broker is in sync ({time.monotonic() - began:.0f} s)")
