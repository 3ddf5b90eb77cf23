"""Ask the machines what Standfast has there, and refuse those of another cluster."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from standfastctl import connect, resume, tasks
from standfastctl.cluster.files.layout import SETS
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.renewal import folder as folders
from standfastctl.cluster.renewal.membership import RENDERED_FOR
from standfastctl.cluster.system.shell import python, sh
from standfastctl.cluster.words import listed
from standfastctl.errors import RefusedError
from standfastctl.tasks.destroy import footprint

SCRIPT = Path(__file__).with_name("on_machine.py")
LOOK_SECONDS, CHANGE_SECONDS = 120.0, 1800.0  # systemd gives a broker 600 s to stop
OTHER = "use that cluster's inventory, or correct the addresses in this one"


@dataclass(frozen=True)
class Seen:
    """A machine. `record` is its record of its cluster, and `rendered` one of its files. `machines`
    are those in its hosts file. `installed` says that it has more than `data`, which take `size`
    bytes. `linked` are those of Standfast's folders that are symbolic links. `saved` says that it
    keeps records which the log lacks.
    """

    record: Mapping[str, Any]
    rendered: str
    cluster_ids: Sequence[str]
    machines: Sequence[str]
    units: Sequence[str]
    users: Sequence[str]
    installed: bool
    data: Sequence[str]
    size: int
    linked: Sequence[str]
    clients: Sequence[str]
    narrowed: bool
    saved: bool

    @property
    def noted(self) -> Mapping[str, Any]:
        """What an earlier run has noted there since the last deploy."""
        return dict(self.record.get("destroy", {}))


def call(cluster: Cluster, name: str, method: str, **own: object) -> Any:
    """Call a method of on_machine.Machine. A bare machine without Python answers None. Raises
    OSError.
    """
    asked = json.dumps(footprint.request(cluster, name))
    program = python("-I", "-c", SCRIPT.read_text("utf-8"), method, asked, json.dumps(own))
    command = sh(f"{{ {program} || {{ [ $? = 127 ] && [ ! -e {SETS} ] && echo null; }}; }}")
    seconds = LOOK_SECONDS if method == "look" else CHANGE_SECONDS
    return tasks.read_from(cluster, name, command, lambda answer: answer, seconds)


def survey(cluster: Cluster) -> dict[str, Seen]:
    """Return each machine that is not bare of Python. Raises RefusedError if one does not answer,
    or if the inventory is not that of these machines.
    """
    asked = connect.each(cluster.there(cluster.machines), lambda name: call(cluster, name, "look"))
    answers, silent = tasks.split(asked)
    if silent:
        without = ",".join(sorted({*cluster.without, *silent}))
        then = f"repair that; or, for a machine that is off, {resume.command(without=without)}"
        raise RefusedError("\n".join(silent.values()), then)
    seen = {name: Seen(**answer) for name, answer in answers.items() if answer}
    _check_membership(cluster, seen)
    _check_whole(cluster, seen)
    return seen


def _check_membership(cluster: Cluster, seen: Mapping[str, Seen]) -> None:
    """Two clusters may have one name: then their authorities or their disks tell them apart."""
    for name, of in seen.items():
        own = of.record.get("cluster") or next(iter(RENDERED_FOR.findall(of.rendered)), "")
        if own not in ("", cluster.name):
            raise RefusedError(f"{name} belongs to the cluster {own}, not to {cluster.name}", OTHER)
    keys = {name: {*of.record.get("authorities", ())} for name, of in seen.items()}
    folder = folders.read(cluster.security.authority) if cluster.security else None
    ours = {*folder.keys} if folder else max(keys.values(), key=len, default=set())
    ours = ours.union(*(its for its in keys.values() if its & ours))  # earlier generations
    if others := [name for name, its in keys.items() if its and not its & ours]:
        what = f"{listed(others)}: the cluster there has this name, but another authority"
        raise RefusedError(what, f"{OTHER}; check security.authority too")
    ids = Counter(one for of in seen.values() for one in of.cluster_ids)
    for other, _ in ids.most_common()[1:]:
        on = listed(name for name, of in seen.items() if other in of.cluster_ids)
        raise RefusedError(f"{on}: the data there are of another Kafka cluster, {other}", OTHER)


def _check_whole(cluster: Cluster, seen: Mapping[str, Seen]) -> None:
    """Refuse an inventory that lacks a machine which all the others know: that would run on."""
    known = [set(of.machines) for of in seen.values() if of.machines]
    if known and (lacking := set.intersection(*known) - cluster.machines.keys()):
        what = f"the cluster also has {listed(sorted(lacking))}, which the inventory lacks"
        raise RefusedError(what, "use the inventory of the last deploy, or deploy this one first")
