"""Ask the machines and the servers of a cluster that Standfast did not install. Changes nothing."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

from pydantic import TypeAdapter

from standfast.common.servers import questions
from standfast.deadlines import CONNECT
from standfastctl import connect, resume, tasks
from standfastctl.cluster.adoption import obstacles
from standfastctl.cluster.adoption.found import Found, Machine, State
from standfastctl.cluster.files import layout
from standfastctl.cluster.model import Cluster, Host, Witness
from standfastctl.cluster.observed import snapshot
from standfastctl.cluster.observed.seen import TopicsSeen
from standfastctl.cluster.system.shell import python
from standfastctl.errors import RefusedError, RemoteError, Unreachable
from standfastctl.queries import ask
from standfastctl.tasks.adoption import on_machine
from standfastctl.tasks.backup import tree
from standfastctl.tasks.migration.compare import positions
from standfastd.servers.ask_kafka import broker_settings

LAYOUT = json.dumps({key: path for key, path in vars(layout).items() if key.isupper()})
SECONDS = on_machine.STOP_SECONDS + 300.0


def call(cluster: Cluster, name: str, method: str, **own: object) -> Any:
    """Call a method of on_machine.Machine. Raises OSError."""
    script = Path(on_machine.__file__).read_text("utf-8")
    command = python("-I", "-c", script, method, LAYOUT, json.dumps(own))
    try:
        return tasks.read_from(cluster, name, command, lambda answer: answer, SECONDS)
    except RemoteError as error:
        error.what = re.sub(r"(?s)`.*` exited with \d+: ", "", error.what)  # the script's own words
        raise


def everywhere(cluster: Cluster, method: str, **own: object) -> dict[str, Any]:
    """The same on every node. Raises OSError if one fails."""
    answers = connect.each(cluster.nodes, lambda name: call(cluster, name, method, **own))
    if silent := [str(answer) for answer in answers.values() if isinstance(answer, Unreachable)]:
        then = "switch it on, or fix SSH to it; if destroyed, boot a fresh machine there; then"
        raise RemoteError("\n".join(silent), f"{then} {resume.command()}")
    return tasks.all_of(answers)


def states(cluster: Cluster) -> dict[str, State]:
    return TypeAdapter(dict[str, State]).validate_python(everywhere(cluster, "state"))


def refuse(found: Iterable[str]) -> None:
    """Raise RefusedError with all of these obstacles, if there is any."""
    if lines := list(dict.fromkeys(found)):
        raise RefusedError("\n  ".join(["", *lines]), f"correct that, then {resume.command()}")


def topics(cluster: Cluster) -> TopicsSeen:
    """Return every topic with its settings. Raises OSError."""
    seen = snapshot.topics(ask.topics(cluster))
    if why := seen.complaint or seen.unset:
        raise RemoteError(f"the topics cannot be read: {why}")
    return seen


def survey(base: Cluster) -> Found:
    """Return what runs on the machines of `base`, whose ids and ports need not be the right ones.
    Raises RefusedError as soon as it is clear that the servers cannot be asked, or not be adopted.
    """
    answers = everywhere(base, "look", names=list(base.nodes))
    found = Found(TypeAdapter(dict[str, Machine]).validate_python(answers))
    refuse(obstacles.of_machines(base, found))
    cluster = _as_found(base, found)
    registry = snapshot.registry(ask.registry(cluster))
    if registry.complaint:
        raise RemoteError(f"ZooKeeper does not serve: {registry.complaint}")
    ids = {name: host.broker_id for name, host in cluster.hosts.items()}
    if registry.brokers.keys() != set(ids.values()):
        what = f"the brokers {sorted(registry.brokers)} are registered, and {sorted(ids.values())}"
        refuse([f"{what} run on these machines: name every broker's machine, and start them all"])
    advertised = {name: registry.brokers[number] for name, number in ids.items()}
    found = replace(
        found,
        versions={name: _version(at) for name, at in cluster.voter_addresses.items()},
        nodes=tree.read(cluster.zookeeper_connect.split(",")),
        advertised=advertised,
        resolved={n: on_machine.resolved(at.rpartition(":")[0]) for n, at in advertised.items()},
    )
    refuse(obstacles.of_metadata(base, found))
    cluster = _as_found(base, found)
    settings, changed = _settings(cluster)
    seen, offsets = topics(cluster), positions(cluster)
    return replace(found, settings=settings, changed=changed, topics=seen, positions=offsets)


def _as_found(base: Cluster, found: Found) -> Cluster:
    voters = {name: of.number or 0 for name, of in found.servers("zookeeper").items()}
    hosts = {
        name: Host(name, base.nodes[name].address, of.number or 0, voters.get(name, 0))
        for name, of in found.servers("kafka").items()
    }
    witnesses = {
        name: Witness(name, base.nodes[name].address, number)
        for name, number in voters.items()
        if name not in hosts
    }
    return replace(base, hosts=hosts, witnesses=witnesses, ports=replace(base.ports, **found.ports))


def _version(address: str) -> str:
    said = questions.zookeeper_answer(address, "srvr", CONNECT)
    if not (version := re.search(r"version: (\d+\.\d+\.\d+)", said)):
        raise RemoteError(f"ZooKeeper at {address} answers srvr with: {said.strip()}")
    return version[1]


def _settings(cluster: Cluster) -> tuple[dict[str, dict[str, str]], frozenset[str]]:
    """Return each broker's effective settings, and the names of those that somebody has set."""
    settings, changed = {}, set()
    for name, host in cluster.hosts.items():
        found = broker_settings(host.broker_id, cluster.bootstrap.split(","))
        if "complaint" in found:
            raise RemoteError(f"the settings of {name} cannot be read: {found['complaint']}")
        settings[name] = {key: value or "" for key, value in found["settings"].items()}
        changed |= {key for key, source in found["sources"].items() if source != "DEFAULT_CONFIG"}
    return settings, frozenset(changed)
