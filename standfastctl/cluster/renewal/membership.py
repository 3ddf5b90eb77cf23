"""The machines' record of their cluster and its authorities, and what contradicts that record.

A machine without a record is judged by its files and certificates, and gets one at the next deploy.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import asdict, dataclass, field

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.cluster.problems import did_you_mean
from standfastctl.cluster.renewal import folder as folders
from standfastctl.cluster.renewal.certificates import LOST, PEM, foreign, key_id, loaded, signed_by
from standfastctl.cluster.renewal.folder import Folder
from standfastctl.cluster.security import identities
from standfastctl.cluster.security.identities import APPLICATIONS, OWN, SERVERS
from standfastctl.cluster.words import listed

Machines = Mapping[str, MachineSeen]
KEY = "security.authority"
RENEW, RECOVER = "standfastctl renew", "standfastctl authority --lost"
RENDERED_FOR = re.compile(r'edit the inventory of "([\w-]+)"')  # in the head of rendered files
APPLICATION = re.compile(rf"CN=([\w-]+)[\w.]*,OU={APPLICATIONS},")


@dataclass(frozen=True)
class Record:
    """`authorities` has the key id of each generation of the cluster authority, the oldest first.
    `applications` names all that ever had an identity. `handed_out` says when the certificate that
    an application elsewhere is taken to use expires (Unix seconds), by its common name.
    """

    cluster: str = ""
    authorities: tuple[str, ...] = ()
    applications: tuple[str, ...] = ()
    handed_out: Mapping[str, int] = field(default_factory=dict)

    @property
    def text(self) -> str:
        """The record as it lies on a machine."""
        return json.dumps({"format": 1, **asdict(self)}, sort_keys=True) + "\n"


@dataclass(frozen=True)
class Mismatch:
    """The inventory's `key` does not fit the machines: `what` is wrong, and what to `do`."""

    key: str
    what: str
    do: str

    def __str__(self) -> str:
        return f"{self.key}: {self.what}; next: {self.do}"


def recorded(seen: MachineSeen) -> Record:
    """A machine's record; an empty one if it has none that can be read."""
    try:
        found = json.loads(seen.membership)
        lists = (tuple(map(str, found[key])) for key in ("authorities", "applications"))
        handed_out = {name: int(at) for name, at in found["handed_out"].items()}
        return Record(str(found["cluster"]), next(lists), next(lists), handed_out)
    except ValueError, KeyError, TypeError, AttributeError:
        return Record()


def holders(machines: Machines) -> dict[str, MachineSeen]:
    """The machines that hold a certificate."""
    return {n: m for n, m in machines.items() if any(of.get(OWN) for of in m.identities.values())}


def generations(machines: Machines) -> tuple[str, ...]:
    """The cluster's authorities so far. A machine that was off may know fewer than the others."""
    known = (recorded(seen).authorities for seen in holders(machines).values())
    return max(known, key=len, default=())


def trusted(seen: MachineSeen) -> set[str]:
    """The key ids in a machine's trust files for servers."""
    texts = (files.get(SERVERS, "") for files in seen.identities.values())
    return {key_id(pem) for text in texts for pem in PEM.findall(text)}


def behind(machines: Machines) -> list[str]:
    """The machines that missed a change of authorities: they trust an earlier one alone."""
    known = generations(machines)
    return [
        name
        for name, seen in holders(machines).items()
        if (keys := trusted(seen)).intersection(known[:-1]) and known[-1] not in keys
    ]


def wanted(
    cluster: Cluster, folder: Folder | None, machines: Machines, installed: Collection[str] = ()
) -> Record:
    """Return the record that every machine should have. The applications in `installed` are known
    to use the certificate that lies in the folder.
    """
    if folder is None:
        return Record(cluster.name)
    records, handed_out = [recorded(seen) for seen in machines.values()], {}
    for name in identities.applications(cluster):
        one = identities.application(cluster, name)
        ends = [of.handed_out[one.common] for of in records if one.common in of.handed_out]
        own = loaded(folder.issued.get(name, ""))
        # A newer certificate in the folder says nothing about the one that the application uses.
        if own and own.subject.rfc4514_string() == one.subject and (name in installed or not ends):
            ends = [int(own.not_valid_after_utc.timestamp())]
        if ends:
            handed_out[one.common] = max(ends)
    known = generations(machines)
    newer = folder.keys[-1:] if known else folder.keys
    applications = sorted(_ever(cluster, folder, machines))
    return Record(
        cluster.name, tuple(dict.fromkeys((*known, *newer))), tuple(applications), handed_out
    )


def mismatches(cluster: Cluster, machines: Machines) -> list[Mismatch]:
    """Find why the inventory or its authority folder is not that of these machines."""
    if (found := list(renamed(cluster, machines))) or not cluster.security:
        return found
    path, held = cluster.security.authority, holders(machines)
    try:
        claimed, folder = folders.check_claim(cluster, path), folders.read(path)
    except OSError as error:
        return [Mismatch(KEY, str(error), "fix that; then standfastctl status")]
    if folder is None:
        what = f"{path} holds no authority, and the machines have certificates of one"
        return [Mismatch(KEY, what, folders.how_to_get(path))] if held else []
    if not held and not claimed and folder.made_for not in ("", cluster.name):
        what = f"{path} was made for the cluster {folder.made_for}"
        return [Mismatch(KEY, what, "name a new folder: the first deploy makes it")]
    if why := outdated(folder, machines):
        return [Mismatch(KEY, f"{path} {why}", folders.how_to_get(path))]
    missed = listed(behind(machines))
    if folder.change == LOST and (missed or not folder.halfway):
        what = f"the new authority is not in place{f' on {missed}' if missed else ''} yet"
        return [Mismatch(KEY, what, RECOVER)]
    if missed and not folder.change:
        return [Mismatch(KEY, f"{missed} missed a change of authorities", RENEW)]
    return []


def renamed(cluster: Cluster, machines: Machines) -> Iterator[Mismatch]:
    """Yield a mismatch for each other cluster that some of the machines belong to."""
    others: dict[str, list[str]] = {}
    for name, seen in machines.items():
        own = recorded(seen).cluster
        names = {own} if own else set(RENDERED_FOR.findall(_texts(seen)))
        if not names and (root := loaded(seen.identities.get("root", {}).get(OWN, ""))):
            names = {root.subject.rfc4514_string().rpartition("O=")[2]}
        if names and cluster.name not in names:
            others.setdefault(min(names), []).append(name)
    for other, names_of in others.items():
        what = f"the cluster on {listed(names_of)} is {other}, not {cluster.name}"
        do = f"use the inventory of {other}, or correct the addresses: a cluster cannot be renamed"
        yield Mismatch("name", what, do)


def outdated(folder: Folder, machines: Machines) -> str:
    """Return why a folder is foreign, or an older state of the cluster's; "" if it is neither."""
    known, newest, missed = generations(machines), folder.keys[-1], behind(machines)
    if newest in known[:-1]:
        number = known.index(newest) + 1
        return f"holds generation {number} of the authority, and the cluster is at {len(known)}"
    if known and known[-1] not in folder.keys:
        return f"does not hold generation {len(known)} of the cluster's authority"
    for name, seen in holders(machines).items():
        if name in missed:
            continue
        if any(foreign(files, folder.certificates) for files in seen.identities.values()):
            return f"did not sign the certificates on {name}"
        if newest in (keys := trusted(seen)) and keys.isdisjoint(folder.keys[:-1] or keys):
            return f"would restore a key that is retired on {name}"
        own = filter(None, (loaded(files.get(OWN, "")) for files in seen.identities.values()))
        if any(signed_by(one, pem) for one in own for pem in folder.waiting):
            return f"was copied during a change of authorities that has gone further on {name}"
    return ""


def revoking_nobody(cluster: Cluster, machines: Machines) -> list[Mismatch]:
    """Find revoked names that no application of this cluster ever had."""
    if not cluster.security or not cluster.security.revoked:
        return []
    try:
        folder = folders.read(cluster.security.authority)
    except OSError:
        folder = None  # `mismatches` reports it
    known = _ever(cluster, folder, machines)
    return [
        Mismatch(
            f"security.revoked[{index}]",
            f"no application of this cluster was ever named {name}{did_you_mean(name, known)}",
            "correct the name: as it is, it revokes nobody",
        )
        for index, name in enumerate(cluster.security.revoked)
        if holders(machines) and name.partition(".")[0] not in known
    ]


def _ever(cluster: Cluster, folder: Folder | None, machines: Machines) -> set[str]:
    """The names of the applications that the cluster has or had."""
    found = {*identities.applications(cluster), *(folder.issued if folder else ())}
    for seen in machines.values():
        found |= {*recorded(seen).applications, *APPLICATION.findall(_texts(seen))}
    return found - {identities.operator(cluster).name}


def _texts(seen: MachineSeen) -> str:
    sets = (files for here in seen.sets.values() for files in here.files.values())
    return "\n".join(file.text or "" for files in sets for file in files.values())
