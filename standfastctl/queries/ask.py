"""Asks a cluster everything at once: its hosts over SSH, its servers over their own protocols.

Each query ends in time, whatever is dead. Its answer is plain JSON, in the shapes that
cluster.observed.snapshot lists: what was seen, or {"complaint": why not}. If this controller
reaches no server, a machine that it reaches over SSH asks the servers instead; "by" names it.
"""

from __future__ import annotations

import json
import logging
import shlex
import threading
import time
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import Future
from pathlib import Path
from typing import Any

from standfast import deadlines
from standfast.deadlines import Deadline
from standfastctl import connect
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.look_at import asked
from standfastctl.cluster.observed.seen import BARE, Control
from standfastctl.cluster.observed.snapshot import NONSENSE, Answer, control
from standfastctl.cluster.system.shell import NO_PYTHON, python, tool
from standfastd.servers import ask, ask_kafka
from standfastd.servers.ask_kafka import complaint

LOOK = Path(__file__).with_name("look.py")
# Silence the libraries' logs about absent servers: the answers' complaints say it better.
for library in ("kafka", "zookeeper"):
    logging.getLogger(f"standfast.{library}").addHandler(logging.NullHandler())
    logging.getLogger(f"standfast.{library}").propagate = False
SERVERS = ("voters", "registry", "brokers", "topics", "groups", "offsets", "controls", "overrides")
EVERYTHING = ("machines", *SERVERS)
DOUBT = 1.0  # seconds without any server's answer, after which a machine asks the servers


def everything(
    cluster: Cluster,
    sets: Mapping[str, Sequence[FileSet]],
    parts: Iterable[str] = EVERYTHING,
    disks: bool = True,
    seconds: float = deadlines.LONGEST,
) -> dict[str, Any]:
    """Return the answers of the whole cluster, or of some `parts`, within `seconds` at most. `sets`
    has the rendered sets of each machine to look at.
    """
    deadline = Deadline(seconds, sum(topic.partitions for topic in cluster.topics.values()))
    found: dict[str, Any] = {"at": time.time()}
    looks: dict[str, Future[Answer]] = {}
    if "machines" in (parts := tuple(parts)):
        for name, mine in sets.items():
            look_at = asked(cluster.machines[name], mine, disks=disks)
            looks[name] = _looking(cluster, name, look_at, deadline)
    if of := request(cluster, parts):
        threading.Thread(target=connect.measure, args=(cluster,), daemon=True).start()
        reached = threading.Event()
        direct = ask.begun(lambda: ask.servers(of, deadline, reached))
        there = bool(looks) and not reached.wait(min(DOUBT, seconds))
        theirs = by_way_of(cluster, looks, of, deadline, reached) if there else {}
        # Servers that were merely slow have answered by now.
        found |= theirs if theirs and not reached.is_set() else direct.result()
    if cluster.deleting:  # it may be the very topic that stops every roll
        found.get("topics", {}).get("topics", {}).pop(cluster.deleting, None)
    for name, look in looks.items():
        found.setdefault("machines", {})[name] = ask.answered(look, deadline)
    return found


def _looking(
    cluster: Cluster, name: str, look_at: Mapping[str, Any], deadline: Deadline
) -> Future[Answer]:
    """Begin to look at a machine. It is waited for once its sshd or one of its servers answers."""

    def look() -> Answer:
        answer = machine(cluster, name, look_at, deadline.limit + 2 * deadlines.MARGIN)
        if "complaint" not in answer:
            deadline.heard(name)
        return answer

    def alive() -> bool:
        return deadline.heard_from(name) or connect.answered_since(cluster, name, deadline.began)

    deadline.expect(future := ask.begun(look), alive)
    return future


def request(cluster: Cluster, parts: Iterable[str]) -> dict[str, Any]:
    """Return the request for common.servers.ask, or {} if `parts` names nothing that the servers
    answer.
    """
    wanted, ports = [part for part in parts if part in SERVERS], cluster.ports
    if not wanted:
        return {}
    hosts = cluster.there(cluster.hosts)
    beside = {}
    if (other := cluster.beside) and "voters" in wanted:
        voters = cluster.there(_voters(other))
        beside = {"beside": {"parts": ["voters"], "metadata": other.metadata, "voters": voters}}
    return beside | {
        "parts": wanted,
        "metadata": cluster.metadata,
        "voters": cluster.there(_voters(cluster)),
        "brokers": {n: f"{h.address}:{ports.kafka}" for n, h in hosts.items()},
        "ids": {name: host.broker_id for name, host in hosts.items()},
        "groups": {name: list(c.topics) for name, c in cluster.consumers.items()},
        "on_each_host": cluster.on_each_host,
    }


def _voters(cluster: Cluster) -> dict[str, str]:
    """Every voter as standfastd.servers.voters takes it, by its machine's name."""
    return {"zookeeper": cluster.voter_addresses, "kraft": cluster.controllers}[cluster.metadata]


def by_way_of(
    cluster: Cluster,
    looks: Mapping[str, Future[Answer]],
    of: Mapping[str, Any],
    deadline: Deadline,
    reached: threading.Event,
) -> dict[str, Any]:
    """Ask the servers through the first machine that answers over SSH; {} if that fails, or if
    the servers were `reached` directly by then.
    """
    names = ask.first(looks, lambda a: "complaint" not in a, deadline)
    if not names or reached.is_set():
        return {}
    left = deadline.remaining()
    line = shlex.join(["standfast", "ask", json.dumps(of), "--seconds", f"{left / 2:.1f}"])
    try:
        printed = connect.run(cluster, names[0], tool(line), left)
        return {**json.loads(printed), "by": names[0]}
    except OSError, ValueError, TypeError:
        return {}


# --- the inventory's own servers, one question ---


def overrides(cluster: Cluster, broker_id: int) -> Answer:
    """Ask for a broker's dynamic settings."""
    connect.measure(cluster)
    return ask_kafka.overrides(broker_id, cluster.bootstrap.split(","))


def topics(cluster: Cluster) -> Answer:
    """Every topic with its partitions and settings."""
    connect.measure(cluster)
    return ask_kafka.topics(cluster.bootstrap.split(","))


def controls(cluster: Cluster, seconds: float = deadlines.ANSWER) -> dict[str, Control]:
    """Ask whether each consumer is paused or rolled back."""
    brokers = list(cluster.there(cluster.brokers).values())
    found = ask_kafka.controls(cluster.consumers, brokers, time.monotonic() + seconds)
    return {name: control(answer) for name, answer in found["controls"].items()}


def registry(cluster: Cluster) -> Answer:
    """What the voters hold of Kafka."""
    connect.measure(cluster)
    return ask.registry(list(_voters(cluster).values()), cluster.metadata)


# --- a machine ---


def machine(cluster: Cluster, name: str, look_at: Mapping[str, Any], seconds: float = 20) -> Answer:
    """Run asking/look.py on a machine. cluster.observed.look_at.asked builds `look_at`."""
    try:
        return read(connect.run(cluster, name, command(look_at), seconds))
    except OSError as error:
        if str(error).endswith(NO_PYTHON):
            return complaint(BARE)
        return complaint(str(error).removeprefix(f"{name}: "))


def read(printed: str) -> Answer:
    """Parse the output of asking/look.py. Malformed JSON becomes a complaint."""
    try:
        answer: Answer = json.loads(printed)
    except ValueError as error:
        return complaint(f"{NONSENSE} ({error})")
    return answer


def command(look_at: Mapping[str, Any]) -> str:
    """The command that looks at a machine, with the machine's own Python."""
    return python("-c", LOOK.read_text(), json.dumps(look_at))
