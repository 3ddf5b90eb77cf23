"""`fab authority`: other authorities take over. Only on KRaft do the servers restart.

    fab authority            everybody believes old and new; the new sign the applications
    (the operator copies the applications' folders to their machines)
    fab authority --retire   the new sign the servers; nobody believes the old any more
    fab authority --lost     the first step without the old keys (lost.py)

No certificate is presented before everybody trusts its signer. Empty files in the successors'
folder record the progress; deploys follow them too. Each run first brings the machines that far.
"""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Collection
from datetime import UTC, datetime
from pathlib import Path

from standfastctl import connect, resume, tasks
from standfastctl.cluster import modes
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.renewal import folder as folders
from standfastctl.cluster.renewal.certificates import LOST, NEXT, due
from standfastctl.cluster.renewal.folder import HANDED_OUT
from standfastctl.cluster.security.identities import (
    APPLICATIONS,
    CLUSTER,
    OWN,
    SERVERS,
    applications,
    of_machine,
)
from standfastctl.cluster.settings.values import FEED
from standfastctl.connect import authority
from standfastctl.errors import RemoteError, Unreachable, ending
from standfastctl.tasks import lock
from standfastctl.tasks.identity import handout, look, renew, restart
from standfastctl.tasks.identity import lost as recovery
from standfastctl.tasks.identity.certs import begun

BEGIN = "Trust the new authorities as well as the old, and restart the consumers one by one?"
END = "Does every application elsewhere run with its new folder? Any other is locked out."
RESTARTS = "Every broker and voter restarts, one at a time; writes pause if none can be spared."

LOSS = "Is every copy of the authority folder lost? A new one takes over; the consumers restart."


def main(retire: bool, yes: bool, lost: bool = False) -> int:
    """Take the first step, with `lost` without the old keys; or with `retire` the second. Return
    the exit code: 0 done, 1 not, 2 wrong usage, 130 Ctrl-C.
    """
    if retire and lost:
        connect.die("authority: --lost first, then --retire", code=2)
    cluster = begun("authority", "authorities of", may_be_lost=lost)
    assert cluster.security
    if cluster.without and not (
        lost or (retire and not (cluster.security.authority / NEXT).exists())
    ):
        connect.die("authority: every machine has to take part; --without is for --lost", code=2)
    again = resume.command()
    question = END if retire else LOSS if lost else BEGIN
    if not modes.of(cluster).reloads:
        question = f"{RESTARTS} {question}"
    if not tasks.may(cluster, yes, "authority", question):
        return 1
    with (
        ending("authority", again),
        lock.Lock(cluster, cluster.present, "a change of authorities") as held,
    ):
        if lost:
            return _recover(cluster)
        _settle(cluster, held, again)
        return (_retire if retire else _begin)(cluster, held, again)


def _recover(cluster: Cluster) -> int:
    cluster = recovery.introduce(cluster)
    signs = authority.load(cluster)
    for name in (FEED, *cluster.applications):
        if name not in cluster.password_files:
            handout.write(cluster, name)
    (signs.folder / LOST / HANDED_OUT).touch(0o600)
    for name in sorted(cluster.without):
        print(f"{name} was left out: if it comes back, standfastctl status names the step")
    print(f"keep a copy of {signs.folder}")
    print(
        "applications work on, but refuse a broker that is replaced or renewed until you do this:"
    )
    _hand_out(cluster, f"add {signs.folder / f'{CLUSTER}.crt'} to what it trusts")
    print(
        "next: standfastctl status; when every application has its new folder, "
        "standfastctl authority --retire"
    )
    return 0


def _begin(cluster: Cluster, held: lock.Lock, again: str) -> int:
    if (authority.load(cluster).folder / LOST).exists():
        connect.die(
            "authority: refused: a lost authority is in use; next: standfastctl authority --retire"
        )
    folder = authority.successors(cluster)
    for mark, then in (
        ("believed", "every server trusts the new authorities as well as the old"),
        (f"{APPLICATIONS}.signs", "every consumer has a certificate of the new authority"),
    ):
        (folder / mark).touch(0o600)
        _settle(cluster, held, again)
        print(then)
    if code := renew.restart_consumers(cluster, held, again):
        return code
    _hand_out(cluster, f"add {folder / f'{CLUSTER}.crt'} to what it trusts")
    (folder / "handed-out").touch(0o600)
    print("next: standfastctl authority --retire")
    return 0


def _retire(cluster: Cluster, held: lock.Lock, again: str) -> int:
    folder = authority.load(cluster).folder
    if (folder / LOST).exists():
        (folder / LOST / f"{CLUSTER}.signs").touch(0o600)
        _settle(cluster, held, again)
        with tempfile.TemporaryDirectory(dir=folder) as gone:
            (folder / LOST).rename(Path(gone, LOST))
        _settle(cluster, held, again, applications(cluster))
        recovery.restart_consumers(cluster)
        print("no machine trusts the lost authority; applications do, until you do this:")
        _hand_out(cluster, f"let it trust {folder / f'{CLUSTER}.crt'} alone")
        return 0
    if (folder / NEXT).exists():
        if not (folder / NEXT / "handed-out").exists():
            connect.die(
                "authority: refused: the first step has not ended; next: standfastctl authority"
            )
        (folder / NEXT / f"{CLUSTER}.signs").touch(0o600)
        _settle(cluster, held, again)
        print("every server shows a certificate of the new authority")
        if (old := folders.read(folder)) and old.made_for not in ("", cluster.name):
            kept = folder.with_name(f"{folder.name}-{old.made_for}")
            skip = shutil.ignore_patterns(NEXT, folders.CLAIM)
            shutil.copytree(folder, kept, ignore=skip, dirs_exist_ok=True)
            print(f"the old keys were made for the cluster {old.made_for}, and stay in {kept}")
        authority.retire(folder)
        _settle(cluster, held, again, applications(cluster))
        print(f"no machine trusts the old authorities any more; keep a new copy of {folder}")
        print("applications elsewhere keep working, and trust the old ones too until you do this:")
        _hand_out(cluster, f"let it trust only {folder / f'{CLUSTER}.crt'}")
    else:
        print("no change of authorities is under way: standfastctl authority begins one")
    return renew.restart_consumers(cluster, held, again)


def _hand_out(cluster: Cluster, with_password: str) -> None:
    """Bring the folders of applications elsewhere up to date, and say what to do with each."""
    signs = authority.load(cluster)
    for name in applications(cluster):
        if any((signs.folder_of(name) / file).exists() for file in (OWN, SERVERS)):
            print(f"- {name}: copy {handout.write(cluster, name)} to its machine, and restart it")
        elif name in cluster.password_files:
            print(f"- {name}: {with_password}, and restart it")


def _settle(cluster: Cluster, held: lock.Lock, again: str, installed: Collection[str] = ()) -> None:
    """Give every machine the identities that the authorities' folder asks for now, and wait until
    each server shows its own. `installed` is as for look.enroll. Raises OSError.
    """
    signs, now = authority.load(cluster), datetime.now(UTC)
    seen = look.held_by(cluster)
    authority.operator(cluster)
    for name, why in seen.unasked.items():
        raise Unreachable(f"every machine has to take part, and {name} could not be asked: {why}")
    tasks.all_of(look.enroll(cluster, seen.machines, installed))
    there = {}
    for name, machine in seen.machines.items():
        wanted = of_machine(cluster, cluster.managed[name])
        if lacks := due(wanted, machine.identities, signs.certificates, now):
            there[name] = list(lacks)
    tasks.all_of(renew.give(cluster, there))
    restart.servers(cluster, held, again)
    for why in renew.late(cluster, cluster.nodes):
        raise RemoteError(why)
