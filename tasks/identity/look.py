"""Looks at every certificate of a cluster: in the files, and as the servers show it."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime
from pathlib import Path

import connect
import tasks
from asking import ask, shown
from cluster.model import Cluster
from cluster.observed.seen import Snapshot
from cluster.observed.snapshot import snapshot
from cluster.renewal.certificates import foreign
from cluster.renewal.overview import Held, held, listeners
from cluster.security import identities
from cluster.security.identities import APPLICATIONS, CLUSTER, OWN, Identity
from connect import authority
from tasks.maintenance import machines

HERE = "controller"
SHOWN = Path(shown.__file__).read_text("utf-8")
Shown = Mapping[str, Mapping[str, str]]


def everything(cluster: Cluster, processes: bool = True) -> tuple[list[Held], dict[str, str]]:
    """Return all certificates, this controller's first, and by machine why it could not be asked.
    With `processes`, also check that each consumer has read its own, which takes some seconds.
    """
    seen = _machines(cluster)
    serve = servers(cluster, seen.machines)
    needs = machines.look(cluster, seen.machines.keys() & cluster.nodes.keys() if processes else ())
    now, unasked = datetime.now(UTC), dict(seen.unasked)
    found = here(cluster, now)
    for name, machine in seen.machines.items():
        answer, need = serve[name], needs.get(name)
        if isinstance(answer, OSError) or isinstance(need, OSError):
            unasked[name] = str(answer if isinstance(answer, OSError) else need)
            continue
        node, units = cluster.managed[name], cluster.units(name)
        for one in identities.of_machine(cluster, node):
            pem = machine.identities.get(one.name, {}).get(OWN, "")
            shows = {place: answer[place] for place in listeners(cluster, node).get(one.name, ())}
            used = need.replaced.get(units.get(one.name, ""), ()) if need else ()
            stale = any(file.endswith(f"/{OWN}") for file in used)
            found.append(held(name, one.name, pem, now, shows, stale))
    return found, unasked


def held_by(cluster: Cluster) -> Snapshot:
    """Return a snapshot of the machines' certificates. Raises OSError if this controller's
    authorities did not sign them: new certificates from here would lock everybody else out.
    """
    signs, seen = authority.of(cluster), _machines(cluster)
    for name, machine in seen.machines.items():
        if any(foreign(files, signs.certificates) for files in machine.identities.values()):
            raise OSError(
                f"{signs.folder} did not sign the certificates on {name}: get the one that did"
            )
    return seen


def _machines(cluster: Cluster) -> Snapshot:
    names = cluster.there(cluster.managed)
    return snapshot(ask.everything(cluster, {n: [] for n in names}, ["machines"], False))


def servers(cluster: Cluster, names: Iterable[str]) -> dict[str, Shown | OSError]:
    """Run asking/shown.py on each machine for its own servers. Return its output or error."""

    def one(name: str) -> Shown:
        places = [p for of in listeners(cluster, cluster.managed[name]).values() for p in of]
        return tasks.read_from(cluster, name, shlex.join(["python3", "-c", SHOWN, *places]), dict)

    return connect.each(names, one)


def here(cluster: Cluster, now: datetime) -> list[Held]:
    """Return the authorities' certificates, and those of the identities on this controller."""
    signs = authority.of(cluster)
    own = [(f"{name} authority", signs.certificates[name]) for name in (CLUSTER, APPLICATIONS)]
    own += [(i.name, (signs.folder / i.name / OWN).read_text("ascii")) for i in kept(cluster)]
    return [held(HERE, name, pem, now) for name, pem in own]


def kept(cluster: Cluster) -> list[Identity]:
    """The identities that lie on this controller: the operator's, and those of applications that
    `fab identity` made.
    """
    folder = authority.of(cluster).folder
    known = [identities.application(cluster, name) for name in identities.applications(cluster)]
    return [identities.operator(cluster), *(i for i in known if (folder / i.name / OWN).exists())]
