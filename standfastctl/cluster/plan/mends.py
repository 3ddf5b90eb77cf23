"""What a deploy puts right on the machines, besides staging files."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.look_at import WALL
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.plan import (
    producers,
)
from standfastctl.cluster.plan.fold import Told, folded
from standfastctl.cluster.renewal.certificates import authorities, due
from standfastctl.cluster.renewal.folder import exists
from standfastctl.cluster.security.identities import Identity, of_machine

Sets = Mapping[str, Sequence[FileSet]]


@dataclass(frozen=True)
class Mend(Told):
    """What a deploy puts right beside the files: "kafka.service: does not run, and is started".
    `adds` is the new service whose first start needs it, and `restarts` the unit that it restarts.
    """

    what: str
    adds: str = ""
    restarts: str = ""


def mends(cluster: Cluster, sets: Sets, seen: Snapshot, bare: Sequence[str]) -> list[Mend]:
    """Return the mends of all machines but the `bare` ones."""
    found = _identities(cluster, seen, bare)
    for host, machine in seen.machines.items():
        if machine.firewall and not machine.firewall.holds and host not in bare:
            found.append(Mend((host,), "firewall: load its rules"))
        if host in cluster.producers:
            for unit in producers.restarts(sets[host], machine):
                found.append(Mend((host,), f"{unit}: restart now, with its new files", "", unit))
        elif machine.links.get(WALL) and not any(s.service == "firewall" for s in sets[host]):
            found.append(Mend((host,), "firewall: remove it, since the inventory has none"))
        for wanted in sets[host] if host not in bare else []:
            here = machine.set_of(wanted.service)
            new = wanted.unit and here.good is None and not machine.runs(wanted.unit)
            adds = wanted.service if new else ""
            for path in wanted.unlinked(machine.links):
                found.append(Mend((host,), f"{path}: link it to the current configuration", adds))
            if wanted.unit is None:
                continue
            if not machine.runs(wanted.unit):
                if here.good is None:
                    found.append(Mend((host,), f"{wanted.unit}: start it for the first time", adds))
                elif here.current == wanted.fingerprint or host in cluster.producers:
                    found.append(Mend((host,), f"{wanted.unit}: not running; start it"))
            if here.good is not None and not machine.is_enabled(wanted.unit):
                found.append(Mend((host,), f"{wanted.unit}: enable it at boot"))
    return folded(found)


def _identities(cluster: Cluster, seen: Snapshot, bare: Sequence[str]) -> list[Mend]:
    if not cluster.security or not exists(cluster.security.authority):
        return []
    signs, now = authorities(cluster.security.authority), datetime.fromtimestamp(seen.at, UTC)
    return [
        Mend(
            (host,),
            f"identity {identity.name}: {why}; reissue it{_restarted(identity)}",
            restarts=identity.restarts,
        )
        for host, machine in seen.machines.items()
        if host not in bare
        for identity, why in due(
            of_machine(cluster, cluster.managed[host]), machine.identities, signs, now
        ).items()
    ]


def _restarted(identity: Identity) -> str:
    return f", and restart {identity.restarts}" if identity.restarts else ""
