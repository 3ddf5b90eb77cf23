"""KRaft: the disks of controllers and brokers are formatted once, by a deploy.

All controllers are formatted before any starts, and the brokers only once the controllers serve.
So the disks show how far an interrupted first deploy came.
"""

from __future__ import annotations

from collections.abc import Generator

from pyinfra import host, inventory
from pyinfra.api import deploy, operation
from pyinfra.api.exceptions import DeployError

import roles
from roles import voters
from roles.kraft.facts import DisksOf
from standfastctl import request
from standfastctl.cluster.files import formatting
from standfastctl.cluster.model import CONTROLLER
from standfastctl.cluster.plan import disks
from standfastctl.connect import cluster
from standfastctl.request import Part

NEW_ID = disks.new_id()  # for all hosts of this deploy, if it founds the cluster


@deploy("The controllers' disks")
def configure() -> None:
    cluster_id, first = _decided()
    if not voters.is_narrowed():  # the rejoin formats it, when its turn comes
        name = "Format a new controller's disk"
        formatted(name=name, service=CONTROLLER, cluster_id=cluster_id, first=first)


@deploy("The brokers' disks")
def format_broker() -> None:
    """Format an empty disk. The start gate keeps its broker from leading with empty replicas."""
    formatted(name="Format a new broker's disk", service="kafka", cluster_id=_decided()[0])


@operation()
def formatted(service: str, cluster_id: str, first: bool = False) -> Generator[str]:
    """Format a server's disk, unless it is. Fails on leftover data, and where a controller could
    vote with less than the others have committed.
    """
    found = roles.once(host, DisksOf)
    if found.controller if service == CONTROLLER else found.broker:
        host.noop("it is formatted")
        return
    yield formatting.command(roles.rendered()[service], roles.artifacts(), cluster_id, first)


def _decided() -> tuple[str, bool]:
    """Return the cluster's id, and whether its quorum begins. Raises DeployError."""
    seen = {one.name: roles.once(one, DisksOf) for one in inventory.get_group("node")}
    try:
        first = request.current().part is Part.ALL and disks.may_begin(cluster(), seen)
        return disks.cluster_id(cluster(), seen, NEW_ID if first else ""), first
    except ValueError as error:
        raise DeployError(f"refused, and no host was changed: {error}") from error
