"""A deploy's preliminaries: take the lock, check for refusals, and report what needs a roll.

One host does the last two for the whole cluster.
"""

from __future__ import annotations

import builtins
import json
import os
import select
import sys
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

from pyinfra import host, inventory, logger
from pyinfra.api.exceptions import DeployError

import roles
from roles import consent, identity
from roles.archives.facts import Unpacked
from roles.base.facts import HostsFile, KindOf, SystemOf
from roles.kraft.facts import DisksOf
from roles.sets.facts import read
from roles.topics.facts import differences
from roles.zookeeper.facts import Voter
from standfastctl import request
from standfastctl.cluster.fields import open_to_others
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.observed.seen import MachineSeen, Registry, Snapshot, TopicsSeen
from standfastctl.cluster.observed.snapshot import registry
from standfastctl.cluster.plan import last_stand, metadata_version, occupied, racks, sinks
from standfastctl.cluster.plan.refused import refusals
from standfastctl.cluster.plan.steps import Step, after, steps
from standfastctl.cluster.roll import holds
from standfastctl.connect import cluster, ssh
from standfastctl.queries import ask
from standfastctl.request import Part
from standfastctl.tasks import lock

CONTROLS_SECONDS = 3.0  # behind a bastion Kafka never answers, and the roll asks again
_asking = threading.Lock()
stale: list[Step] = []  # what needs a roll after this deploy, once `report` has run


def lock_others_out() -> None:
    """Take the lock until this deploy ends; call this before looking at any host. A dry run needs
    no lock, and neither does a deploy that the lock's holder started.
    """
    if not (request.current().dry or request.current().locked):
        with _asking:
            _lock()


@cache
def _lock() -> None:
    for one in inventory.get_active_hosts():
        ssh.lent[one.name] = one.connector.client.get_transport()  # type: ignore[attr-defined]
    try:
        lock.Lock(cluster(), cluster().present, "a deploy", _lost).__enter__()  # until the end
    except lock.Held as error:
        raise DeployError(f"not now: {error}") from None
    builtins.input = partial(_answered, input)


def _lost() -> None:
    logger.error(
        f"standfast: the deploy was stalled for {lock.SILENCE} s, and lost its lock: deploy again"
    )
    os._exit(1)  # what the deploy saw of the hosts may be out of date


def _answered(read: Callable[[], str], prompt: object = "") -> str:
    """Replace input(), which pyinfra prompts with and which would block the lock's heartbeat."""
    print(prompt, end="", flush=True)
    select.select([sys.stdin], [], [])  # gevent's select lets the heartbeat run
    try:
        answer = read()
    except EOFError:  # Ctrl-D, or no terminal
        raise DeployError("no answer, so nothing was changed: standfastctl deploy --yes") from None
    try:
        lock.confirm()
    except lock.Held as error:
        raise DeployError(f"{error}: deploy again") from None
    return answer


def look() -> None:
    """Ask a host or a witness what the roles will want to know of it."""
    roles.ask_together(KindOf, SystemOf, HostsFile, Unpacked, Voter, DisksOf)


def refuse() -> None:
    """Raise DeployError, before any host is changed, where something forbids the deploy: the data,
    the running servers, the topics, a last stand, or what others left on a machine.
    """
    if not _is_first():
        read(host)  # all hosts are read in parallel; the first host waits for them
    with _asking:  # all wait for the verdict: a later role would name a consequence, not the cause
        _refuse()


@cache
def _refuse() -> None:
    with ThreadPoolExecutor(1) as beside:
        asked = beside.submit(differences, inventory.get_group("kafka")[0])
        machines, topics = _machines(), json.loads(asked.result() or "[]")
    sets, whole = _sets(machines), request.current().part is Part.ALL
    topics = topics if whole else []
    found = [
        *(last_stand.refusals(cluster(), _snapshot(machines)) if whole else []),
        *occupied.refusals(cluster(), sets, machines),
        *refusals(cluster(), sets, machines, topics, cluster().moving, request.current().staging),
        *sinks.refusals(cluster(), sets, machines),
        *(racks.refusals(cluster(), machines, topics) if whole else []),
        *metadata_version.refusals(cluster(), sets, machines, _features(sets, machines)),
        *identity.refusals(machines),
    ]
    if found:
        lines = "".join(f"\n  {one}" for one in found)
        raise DeployError(
            f"refused, and no host was changed:{lines}\n  standfastctl plan shows all of it"
        )
    if whole or not cluster().adopting:  # the old brokers' defaults still rule the topics
        consent.require(cluster(), sets, machines, asked.result())


def _features(sets: metadata_version.Sets, machines: dict[str, MachineSeen]) -> Mapping[str, int]:
    """KRaft's feature levels, if this deploy depends on them and the controllers answer."""
    if not metadata_version.in_question(cluster(), sets, machines):
        return {}
    return registry(ask.registry(cluster())).features


def close_secrets(secrets: Mapping[Path, bool]) -> None:
    """Take each file that is not encrypted away from the other users of the control node. Raises
    DeployError where that fails.
    """
    for path in (path for path, encrypted in secrets.items() if not encrypted):
        if open_to_others(path):
            what = f"other users of this machine could read {path}"
            try:
                path.chmod(path.stat().st_mode & 0o700)
            except OSError as error:
                step = "move it into a folder of mode 700, or have its owner run chmod 600"
                raise DeployError(f"{what} ({error.strerror}): {step}") from None
            logger.warning(f"{what}; now only its owner can. If one may have, change the secret")


def report() -> None:
    """Warn of each service that runs another set than will be staged, and so needs a roll."""
    if not _is_first():
        return
    if not request.current().dry:
        close_secrets(cluster().secrets)
    machines = _machines()
    due = steps(cluster(), _sets(machines), _snapshot(machines))
    if any(step.service in cluster().consumers for step in due):  # else Kafka need not be asked
        controls, sets = ask.controls(cluster(), CONTROLS_SECONDS), _sets(machines)
        due = steps(cluster(), sets, replace(_snapshot(machines), controls=controls))
        staged = {name: after(machine, sets[name]) for name, machine in machines.items()}
        for sentence in holds.notes(controls, staged):
            logger.warning(sentence)
    stale[:] = [step for step in due if step.kind != "apply" or step.changes]
    warn = logger.getChild("staged").warning  # `standfastctl deploy` has these in its summary
    for step in stale:
        warn(f"[{', '.join(step.hosts)}] {step.unit} {_stale(step)}")
        for change in step.changes:
            warn(f"    {change.what}")
    if stale:
        warn("standfastctl plan shows what a roll would do; standfastctl roll makes it live")


def _stale(step: Step) -> str:
    if step.down:
        return "is not running, and has a new staged configuration: left to the roll"
    if step.kind == "stop":
        return "is no longer in the inventory: the roll stops it"
    if step.kind == "confirm":
        return "has not passed a health check with its configuration: the roll checks it again"
    how = "only a restart" if step.kind == "restart" else "the roll, without a restart,"
    return f"is stale: {how} makes it live"


def _is_first() -> bool:
    active = inventory.get_active_hosts()
    return bool(host == next(h for h in inventory.get_group("node") if h in active))


def _machines() -> dict[str, MachineSeen]:
    """Return every node as it was seen, except those that are still bare."""
    looks = {h.name: read(h) for h in inventory.get_group("node")}
    return {name: seen for name, seen in looks.items() if seen is not None}


def _snapshot(machines: dict[str, MachineSeen]) -> Snapshot:
    """Return a snapshot of the machines only: a deploy asks no server."""
    why = "was not asked"
    return Snapshot(0.0, {}, Registry(complaint=why), {}, TopicsSeen(complaint=why), machines)


def _sets(names: dict[str, MachineSeen]) -> dict[str, list[FileSet]]:
    return {name: list(roles.rendered(name).values()) for name in names}
