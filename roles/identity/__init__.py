"""Identities: a key of its own for each program of a machine, signed by the cluster's authority."""

from __future__ import annotations

from collections.abc import Mapping

from pyinfra import host
from pyinfra.api import deploy

from cluster.observed.seen import MachineSeen
from cluster.renewal.certificates import foreign
from cluster.security.identities import of_machine
from connect import authority, cluster
from roles.identity.operations import remove, renew


@deploy("Identities")
def configure() -> None:
    """With `security`, give an identity to every program that connects to a server."""
    machine = cluster().managed[host.name]
    if cluster().security:
        renew(name="Make and renew the identities", wanted=of_machine(cluster(), machine))


@deploy("No identities")
def forget() -> None:
    """Without `security`, remove all identities: a program that finds one speaks TLS."""
    if not cluster().security:
        remove(name="Keep no identity: there is no TLS")


def refusals(machines: Mapping[str, MachineSeen]) -> list[str]:
    """Return a refusal for each machine whose certificates other authorities signed than the
    inventory's. Machines with new certificates could not talk to those with old ones.
    """
    if not cluster().security:
        return []

    signs = authority.of(cluster())
    return [
        f"security.authority: {signs.folder} did not sign the certificates on {name}; name the "
        "folder that did, or bring it back"
        for name, seen in machines.items()
        if any(foreign(files, signs.certificates) for files in seen.identities.values())
    ]
