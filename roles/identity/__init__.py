"""Identities: a key of its own for each program of a machine, signed by the cluster's authority."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime

from pyinfra import host, inventory
from pyinfra.api import deploy
from pyinfra.api.exceptions import DeployError

from roles.identity.operations import enroll, remove, renew
from roles.sets.facts import read
from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.cluster.renewal import folder as folders
from standfastctl.cluster.renewal import membership
from standfastctl.cluster.renewal.certificates import due
from standfastctl.cluster.security.identities import of_machine
from standfastctl.connect import authority, cluster, handshake


@deploy("Identities")
def configure() -> None:
    """Record the cluster; with `security`, give an identity to every program that connects."""
    machine = cluster().managed[host.name]
    looks = {one.name: read(one) for one in (*inventory.get_group("node"), host)}
    seen = {name: found for name, found in looks.items() if found is not None}
    # A monitor or a producer may be deployed alone, without the checks of roles/before.py.
    if "node" not in host.groups and (found := refusals(seen)):
        raise DeployError(f"refused, and no host was changed: {found[0]}")
    enroll(name="Record the cluster's name", machines=seen)
    if cluster().security:
        renew(name="Issue and renew the certificates", wanted=of_machine(cluster(), machine))


@deploy("No identities")
def forget() -> None:
    """Without `security`, remove all identities: a program that finds one speaks TLS."""
    if not cluster().security:
        remove(name="Remove the certificates: TLS is off")


def refusals(machines: Mapping[str, MachineSeen]) -> list[str]:
    """Return why the inventory or its authority folder must not be deployed on these machines."""
    of = cluster()
    found = membership.mismatches(of, machines) or membership.revoking_nobody(of, machines)
    if found or not of.security or not folders.exists(of.security.authority):
        return [str(one) for one in found]
    try:
        signs, now = authority.load(of), datetime.now(UTC)
        there = {name: seen.identities for name, seen in machines.items()}
        if any(
            due(of_machine(of, node), there.get(name, {}), signs.certificates, now)
            for name, node in of.present.items()
        ):
            handshake.trial(of, signs.files, signs.folder)
    except OSError as error:
        return [f"{membership.KEY}: {error}"]
    return []
