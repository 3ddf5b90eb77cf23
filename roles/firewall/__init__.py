"""The firewall: each machine admits the declared networks, and never locks out its operator.

New rules hold for a minute. The old rules then come back by themselves, unless the machines have
reached each other and this controller has got in over a new connection.
"""

from __future__ import annotations

from pyinfra import host, logger
from pyinfra.api import deploy
from pyinfra.api.exceptions import DeployError

import roles
from roles.firewall.facts import CameFrom
from roles.firewall.operations import is_kept, keep, load, reach, remove
from roles.sets.facts import read
from roles.sets.operations import stage
from standfastctl.cluster.files.entrances import admitted, entrances
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.health.machines import other_firewalls
from standfastctl.cluster.observed.look_at import WALL
from standfastctl.connect import cluster


def refuse() -> None:
    """Stop before anything is changed where the rules would not let this controller in again."""
    wall, wanted = cluster().firewall, _wanted()
    if wall is None or wanted is None or is_kept(wanted, read(host)):
        return
    address, port = host.get_fact(CameFrom, _sudo=False)
    if not admitted(entrances(cluster(), wall), address, port):
        raise DeployError(
            f"refused, and no host was changed: the control node connects to {host.name} from "
            f"{address} on port {port}, which the new firewall rules would block; add the address "
            "to firewall.controllers (the jump host's, if there is one), and the port to "
            "firewall.ssh_ports"
        )


@deploy("Configure the firewall")
def configure() -> None:
    """Load the rules, at once and at each boot; take them away where the inventory has none."""
    wanted, seen = _wanted(), read(host)
    if wanted is None:
        if seen and seen.links.get(WALL):
            remove(name="Remove the firewall")
        return
    stage(name="Stage the firewall rules", sets=[wanted])
    if is_kept(wanted, seen):
        return
    for other in other_firewalls(cluster(), seen) if seen else []:
        logger.warning(f"[{host.name}] {other.what} is active as well: {other.look}")
    load(name="Load the firewall rules on trial, for a minute", wanted=wanted)
    if "node" in host.groups:
        reach(name="Check that the machines can reach each other", cluster=cluster())
    keep(name="Confirm the firewall rules", wanted=wanted)


def _wanted() -> FileSet | None:
    return roles.rendered().get("firewall")
