"""What an authority folder holds, and which cluster it belongs to. No private key is read."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.renewal.certificates import (
    AUTHORITIES,
    LOST,
    NEXT,
    authorities,
    key_id,
    loaded,
    signing,
)
from standfastctl.cluster.security.identities import CLUSTER, OWN

CLAIM = "cluster.json"  # names the cluster that the folder belongs to
FORMAT = 1  # of the folder; one without CLAIM has this format too
HANDED_OUT = "handed-out"  # in NEXT or LOST: the first step of a change has finished
PASSPHRASE = "passphrase"
# An application may have one of these names, but none with a dot or an underscore.
OURS, APART = (LOST, NEXT, PASSPHRASE), "_identity"


@dataclass(frozen=True)
class Folder:
    """`certificates` is the result of `authorities`. `keys` has the key ids of the cluster
    authorities among them, the oldest first. `issued` has the certificates that lie in the folder,
    by identity. `change` is NEXT or LOST while authorities are being replaced, and `halfway` says
    that the first step of that has finished. `waiting` has the successors that do not sign yet.
    """

    path: Path
    certificates: Mapping[str, str]
    keys: tuple[str, ...]
    issued: Mapping[str, str]
    change: str = ""
    halfway: bool = False
    waiting: tuple[str, ...] = ()

    @property
    def made_for(self) -> str:
        """The cluster for which Standfast made the folder's authority; "" for a company's."""
        own = loaded((self.path / f"{CLUSTER}.crt").read_text("ascii", "ignore"))
        subject = own.subject.rfc4514_string() if own else ""
        found = re.fullmatch(rf"CN={CLUSTER} authority(?: \S+ \S+)?,O=([\w-]+)", subject)
        return found[1] if found else ""


def exists(path: Path) -> bool:
    """Whether a folder holds an authority."""
    return (path / f"{CLUSTER}.crt").exists()


def how_to_get(path: Path) -> str:
    """The next step without the cluster's current folder. It is no command to paste: replacing the
    authorities locks out every colleague who still has the folder.
    """
    return (
        f"copy the cluster's current authority folder to {path}, from a colleague or an encrypted "
        "backup; only if no copy is left: docs/operate/certificates.md#the-authority-folder-is-lost"
    )


def of_identity(path: Path, name: str) -> Path:
    """The folder of an identity in the authority folder `path`. It is never one of our own."""
    return path / (name + APART if name in OURS else name)


def read(path: Path) -> Folder | None:
    """Read a folder; None if it holds no authority. Raises OSError."""
    if not exists(path):
        return None
    change = LOST if (path / LOST).exists() else NEXT * (path / NEXT / "believed").exists()
    files = [*sorted(path.glob(f"{LOST}/{CLUSTER}-*.crt")), path / f"{CLUSTER}.crt"]
    files += [path / NEXT / f"{CLUSTER}.crt"] if change == NEXT else []
    try:
        found = authorities(path)
        waiting = [name for name in AUTHORITIES if change == NEXT and signing(path, name) == path]
        return Folder(
            path,
            found,
            tuple(dict.fromkeys(key_id(file.read_text("ascii", "ignore")) for file in files)),
            {
                own.parent.name.removesuffix(APART): own.read_text("ascii", "ignore")
                for own in path.glob(f"*/{OWN}")
            },
            change,
            bool(change) and (path / change / HANDED_OUT).exists(),
            tuple(found[f"other {name}"] for name in waiting),
        )
    except OSError as error:
        raise OSError(f"{error.filename} cannot be read ({error.strerror})") from None


def claim(cluster: Cluster) -> str:
    """The text of CLAIM for a cluster."""
    addresses = sorted(node.address for node in cluster.nodes.values())
    return json.dumps({"format": FORMAT, "cluster": cluster.name, "addresses": addresses}) + "\n"


def check_claim(cluster: Cluster, path: Path) -> bool:
    """Return whether the folder names `cluster` as its own; False if it names none. Raises OSError
    if it is another cluster's: one with another name, or with none of these addresses.
    """
    file = path / CLAIM
    try:
        found = json.loads(file.read_text("utf-8"))
        if (version := int(found["format"])) <= FORMAT:  # a newer one may have other keys
            name, addresses = found["cluster"], set(found["addresses"])
    except FileNotFoundError, NotADirectoryError:
        return False
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise OSError(f"{file} cannot be read ({error}): remove it; a deploy writes it") from None
    if version > FORMAT:
        raise OSError(
            f"{path} has format {version}, this release reads {FORMAT}: update standfastctl"
        )
    own = (
        "name a folder of this cluster's own: a new one before its first deploy, or else a copy "
        f"of this one without {CLAIM}"
    )
    if name != cluster.name:
        raise OSError(
            f"{path} belongs to the cluster {name}, not to {cluster.name}: put `name` back, since "
            f"a cluster cannot be renamed; or {own}"
        )
    if addresses.isdisjoint(node.address for node in cluster.nodes.values()):
        at = ", ".join(sorted(addresses))
        raise OSError(f"{path} belongs to another cluster named {name}, at {at}: {own}")
    return True
