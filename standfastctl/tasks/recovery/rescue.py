"""`fab rescue`: show the partitions that lost all in-sync replicas, and what the others hold.

It shows each replica's epoch and end offset. With --elect trades/3 (or `all`) the most complete
replica becomes the leader. Records that it lacks are lost; the task first says exactly which.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterable
from typing import Any

from rich.console import Console
from rich.text import Text

from standfast import clients
from standfast.servers import ask_kafka, registered
from standfastctl import connect, tasks
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.recovery.partitions import (
    Copy,
    Election,
    Stranded,
    comes_back,
    election,
    holding,
    lost,
)
from standfastctl.cluster.roll.commands import tool
from standfastctl.cluster.words import Places, listed
from standfastctl.errors import RefusedError, RemoteError, ending
from standfastctl.tasks import lock
from standfastctl.tasks.recovery import ensemble
from standfastctl.tasks.recovery.screen import last_chance, show

ANSWER = 5.0  # seconds for ZooKeeper to answer
READ = 120.0  # seconds for a host to read its copies
TOOL = 60.0  # seconds for Kafka's tool
LEADS = 30.0  # seconds for a leader to be elected
STARTS = 120.0  # seconds for a broker to pass its start gate, and to lead


def main(elect: str, gone: str, yes: bool) -> int:
    """Show, or elect. Return the exit code: 0 every partition has a leader, 1 some have none, 2
    wrong usage, 130 Ctrl-C.
    """
    cluster, console = connect.begin("rescue of"), tasks.console()
    with ending("rescue", "standfastctl rescue"):
        return _rescue(cluster, console, elect, gone, yes)


def _rescue(cluster: Cluster, console: Console, elect: str, gone: str, yes: bool) -> int:
    found = stranded(cluster)
    if not found:
        console.print("every partition has a leader: nothing to rescue")
        return 0
    held = holding(found)
    if later := [one.name for one in found if comes_back(one, held)]:
        found = [one for one in found if one.name not in later]
        console.print(f"{len(later)} partitions more are whole, and led once {listed(held)} starts")
    show(console, found)
    destroyed = _destroyed(cluster, gone, found)
    plans = {one.name: election(one, destroyed, held) for one in found}
    for one in found:
        what = plans[one.name]
        said = lost(one, what) if isinstance(what, Election) else f"{one.name}: {what}"
        console.print(Text(said, "red" if isinstance(what, Election) else "yellow"))
    ready = ",".join(name for name, plan in plans.items() if isinstance(plan, Election))
    again = f"standfastctl rescue --elect {ready}" + (
        f" --gone {','.join(destroyed)}" if destroyed else ""
    )
    if not elect:
        if ready:
            last_chance(console, found)
            console.print(f"next: {again}")
        return 1
    wanted = _wanted(elect, found)
    for name in wanted:
        if not isinstance(plans[name], Election):
            then = again if ready else "when that is done: standfastctl rescue"
            why = f"refused, and nothing was changed: {name}: {plans[name]}"
            connect.die(f"rescue: {why}\nnext: {then}")
    prompt = "type the partitions whose records are given up: "
    if not (yes or tasks.typed("rescue", prompt, wanted)):
        connect.die("rescue: not the partitions that would lose records; nothing was changed")
    lock.announce(cluster, f"a rescue of {listed(wanted)}")
    _elect(cluster, console, [(one, plans[one.name]) for one in found if one.name in wanted])
    return 0 if len(wanted) == len(found) else 1


# --- what there is ---


def stranded(cluster: Cluster) -> list[Stranded]:
    """Return every partition whose leader is not registered; usually no in-sync replica is either.
    Raises OSError.
    """
    states, replicas, alive = _partitions(cluster)
    hosts = {host.broker_id: name for name, host in cluster.hosts.items()}
    left = {
        (topic, number): state
        for topic, of in states.items()
        for number, state in of.items()
        if state.leader not in alive
    }
    if not left:
        return []
    copies, silent = _copies(cluster, [f"{topic}-{number}" for topic, number in left])
    read = _read(cluster)
    found = []
    for (topic, number), state in sorted(left.items()):
        of = [hosts[n] for n in replicas[topic, number] if n in hosts]
        name = f"{topic}-{number}"
        found.append(
            Stranded(
                topic,
                number,
                tuple(hosts[n] for n in state.isr if n in hosts),
                tuple(of),
                {h: copies[h][name] for h in of if h in copies},
                {h: silent[h] for h in of if h in silent},
                {group: at[topic, number] for group, at in read.items() if (topic, number) in at},
                frozenset(hosts[n] for n in alive if n in hosts),
            )
        )
    return found


def _partitions(
    cluster: Cluster,
) -> tuple[dict[str, dict[int, registered.State]], dict[tuple[str, int], list[int]], set[int]]:
    """Every partition's state and replicas, and the registered brokers, out of ZooKeeper."""
    client = clients.zookeeper(ensemble.serving(cluster), timeout=ANSWER)
    try:
        client.start(timeout=ANSWER)
        client.sync("/brokers")
        states = registered.states(client, ANSWER)
        replicas = {
            (topic, int(number)): list(of)
            for topic in states
            for number, of in json.loads(client.get(f"/brokers/topics/{topic}")[0])[
                "partitions"
            ].items()
        }
        alive = {int(number) for number in client.get_children("/brokers/ids")}
    except registered.errors() as error:
        why = str(error) or type(error).__name__
        raise RemoteError(f"ZooKeeper does not say which partitions there are: {why}") from error
    finally:
        client.stop()
        client.close()
    return states, replicas, alive


def _copies(
    cluster: Cluster, names: Iterable[str]
) -> tuple[dict[str, dict[str, Copy]], dict[str, str]]:
    """Return each host's replicas of these partitions, and why other hosts could not be asked."""
    line = shlex.join(["standfast", "copies", *names])

    def read(answer: dict[str, Any]) -> dict[str, Copy]:
        return {name: Copy(**copy) for name, copy in answer.items()}

    def ask(host: str) -> dict[str, Copy]:
        return tasks.read_from(cluster, host, tool(line), read, READ)

    return tasks.split(connect.each(cluster.hosts, ask))


def _read(cluster: Cluster) -> dict[str, dict[tuple[str, int], int]]:
    """Return each consumer's committed offsets, without the groups that cannot be asked."""
    found = {}
    readers = {name: consumer.topics for name, consumer in cluster.consumers.items()}
    for name, answer in ask_kafka.groups(readers, cluster.bootstrap.split(","))["groups"].items():
        if "complaint" in answer:
            continue
        found[name] = {
            (topic, int(number)): offset
            for topic, of in answer["committed"].items()
            for number, offset in of.items()
        }
    return found


# --- what is done ---


def _elect(
    cluster: Cluster, console: Console, named: Iterable[tuple[Stranded, Election | str]]
) -> None:
    """Let the chosen copies lead. Raises OSError."""
    chosen = [(one, plan) for one, plan in named if isinstance(plan, Election)]
    for one, plan in chosen:  # name all first: a start gate may wait for several decisions
        _name(cluster, one, plan)
    for one, plan in chosen:
        _lead(cluster, one, plan)
        console.print(f"{one.name}: {plan.host} leads from offset {plan.end} on")
    console.print(
        "next: standfastctl status; then standfastctl audit, with --ledger where there is one"
    )


def begin_empty(cluster: Cluster, lost: Places) -> None:
    """Let partitions begin empty whose replicas were all destroyed: the start gate of one new
    broker then lets it lead. Raises OSError.
    """
    for one in stranded(cluster):
        if one.number in lost.get(one.topic, ()):
            _name(cluster, one, Election(one.isr[0], 0, None, held=True))


def _name(cluster: Cluster, one: Stranded, plan: Election) -> None:
    """Write the chosen replica into ZooKeeper as the only in-sync one. Raises OSError."""
    number = cluster.hosts[plan.host].broker_id
    path = f"/brokers/topics/{one.topic}/partitions/{one.number}/state"
    client = clients.zookeeper(ensemble.serving(cluster), timeout=ANSWER)
    try:
        client.start(timeout=ANSWER)
        data, stat = client.get(path)
        # The controller reads this before it elects. The write is by version: an earlier one wins.
        state = json.loads(data)
        named = number in state["isr"]  # by a command that was interrupted
        alive = set(map(int, client.get_children("/brokers/ids")))
        better = alive & ({state["leader"]} if named else {state["leader"], *state["isr"]})
        gone = number not in alive and not plan.held  # Kafka would elect a shorter one
        decided = {registered.RESCUED: True} if plan.held else {}
        after = {**state, "isr": [number], **decided}
        if after != state and not (better or gone):
            client.set(path, json.dumps(after).encode(), stat.version)
    except registered.errors() as error:
        raise RemoteError(f"{one.name}: ZooKeeper did not take it: {error!r}") from error
    finally:
        client.stop()
        client.close()
    if better or gone:  # things may have changed while the operator was being asked
        now = f"broker {min(better)} is back" if better else f"the broker on {plan.host} is gone"
        raise RefusedError(f"{one.name}: {now}, and nothing was changed")


def _lead(cluster: Cluster, one: Stranded, plan: Election) -> None:
    """Have Kafka's controller elect the chosen replica, and wait for that. If the start gate held
    that broker, the controller elects it by itself when it starts. Raises OSError.
    """
    number = cluster.hosts[plan.host].broker_id
    if not plan.held:
        # Kafka's own tool: the library's call fails (confluent-kafka 2.16: a SystemError).
        elect = (
            'kafka-leader-election.sh --bootstrap-server "$KAFKA" --election-type unclean '
            '${KAFKA_CLIENT:+--admin.config "$KAFKA_CLIENT"} '
            f"--topic {shlex.quote(one.topic)} --partition {one.number}"
        )
        connect.run(cluster, plan.host, tool(elect), TOOL)

    def there() -> str:
        states, _, _ = _partitions(cluster)
        leader = states[one.topic][one.number].leader
        return "" if leader == number else f"its leader is {leader}"

    ensemble.until(there, STARTS if plan.held else LEADS, f"{plan.host} to lead {one.name}")


# --- what is asked ---


def _destroyed(cluster: Cluster, gone: str, found: Iterable[Stranded]) -> list[str]:
    """Return the hosts of --gone. Exit with 2 if one is unknown, or answers."""
    names = [word.strip() for word in gone.split(",") if word.strip()]
    there = {host for one in found for host, copy in one.copies.items() if copy.end}
    for name in names:
        ensemble.chosen(cluster, "rescue: --gone", name, cluster.hosts)
        if name in there:
            connect.die(f"rescue: --gone {name}: it answers, and its disk can be read", code=2)
    return names


def _wanted(elect: str, found: Iterable[Stranded]) -> list[str]:
    names = [one.name for one in found]
    wanted = [word.strip() for word in elect.split(",") if word.strip()]
    if wanted == ["all"]:
        return names
    if unknown := [name for name in wanted if name not in names]:
        there = ", ".join(names)
        connect.die(f"rescue: {unknown[0]}: is not without a leader; these are: {there}", code=2)
    if not wanted:
        connect.die("rescue: --elect names no partition", code=2)
    return list(dict.fromkeys(wanted))
