"""`fab authority`: other authorities take over, and no server restarts.

    fab authority            everybody believes old and new; the new sign the applications
    (the operator copies the applications' folders to their machines)
    fab authority --retire   the new sign the servers; nobody believes the old any more

No certificate is presented before everybody trusts its signer. Empty files in the successors'
folder record the progress; deploys follow them too. Each run first brings the machines that far.
"""

from __future__ import annotations

from datetime import UTC, datetime

import connect
import tasks
from cluster.model import Cluster
from cluster.renewal.certificates import NEXT, due
from cluster.security.identities import APPLICATIONS, CLUSTER, of_machine
from connect import authority
from tasks import lock
from tasks.identity import look, renew
from tasks.identity.certs import begun

BEGIN = "Let new authorities be believed beside the old, and restart the consumers one by one?"
END = "Does every application elsewhere run with its new folder? Any other is locked out."


def main(retire: bool, yes: bool) -> int:
    """Take the first step, or with `retire` the second. Return the exit code: 0 done, 1 not, 2
    wrong usage, 130 Ctrl-C.
    """
    cluster = begun("authority", "authorities of")
    again = "fab authority --retire" if retire else "fab authority"
    if not tasks.may(cluster, yes, "authority", END if retire else BEGIN):
        return 1
    with (
        lock.ending("authority", again),
        lock.Lock(cluster, cluster.nodes, "a change of authorities") as held,
    ):
        _settle(cluster)
        return (_retire if retire else _begin)(cluster, held, again)


def _begin(cluster: Cluster, held: lock.Lock, again: str) -> int:
    folder = authority.successors(cluster)
    for mark, then in (
        ("believed", "every server believes the new authorities beside the old"),
        (f"{APPLICATIONS}.signs", "every consumer has a certificate of the new authority"),
    ):
        (folder / mark).touch(0o600)
        _settle(cluster)
        print(then)
    if code := renew.restart_consumers(cluster, held, again):
        return code
    _hand_out(cluster, f"add {folder / f'{CLUSTER}.crt'} to what it believes")
    (folder / "handed-out").touch(0o600)
    print("next: fab authority --retire")
    return 0


def _retire(cluster: Cluster, held: lock.Lock, again: str) -> int:
    folder = authority.of(cluster).folder
    if (folder / NEXT).exists():
        if not (folder / NEXT / "handed-out").exists():
            connect.die("authority: refused: the first step has not ended; next: fab authority")
        (folder / NEXT / f"{CLUSTER}.signs").touch(0o600)
        _settle(cluster)
        print("every server shows a certificate of the new authority")
        authority.retire(folder)
        _settle(cluster)
        print(f"no machine believes the old authorities any more; keep a new copy of {folder}")
        print("applications elsewhere work on, and believe the old ones too until you do this:")
        _hand_out(cluster, f"let it believe {folder / f'{CLUSTER}.crt'} alone")
    else:
        print("no change of authorities is under way: fab authority begins one")
    return renew.restart_consumers(cluster, held, again)


def _hand_out(cluster: Cluster, with_password: str) -> None:
    """Bring the folders of applications elsewhere up to date, and say what to do with each."""
    signs = authority.of(cluster)
    for one in look.kept(cluster):
        if one.authority == APPLICATIONS:
            print(f"- {one.name}: copy {signs.kept(one)} to its machine, and restart it")
    for name in cluster.password_files:
        print(f"- {name}: {with_password}, and restart it")


def _settle(cluster: Cluster) -> None:
    """Give every machine the identities that the authorities' folder asks for now, and wait until
    each server shows its own. Raises OSError.
    """
    signs, now = authority.of(cluster), datetime.now(UTC)
    authority.operator(cluster)
    seen = look.held_by(cluster)
    for name, why in seen.unasked.items():
        raise OSError(f"every machine has to take part, and {name} could not be asked: {why}")
    there = {}
    for name, machine in seen.machines.items():
        wanted = of_machine(cluster, cluster.managed[name])
        if lacks := due(wanted, machine.identities, signs.certificates, now):
            there[name] = list(lacks)
    tasks.all_of(renew.give(cluster, there))
    for why in renew.late(cluster, cluster.nodes):
        raise OSError(why)
