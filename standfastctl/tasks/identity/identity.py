"""`fab identity`: the key and the certificate of an application that runs on another machine."""

from __future__ import annotations

import sys

from standfast.clients import IDENTITY
from standfastctl import connect, tasks
from standfastctl.cluster.problems import no_such
from standfastctl.cluster.security.identities import CLUSTER, application, applications
from standfastctl.connect import authority
from standfastctl.errors import RefusedError, ending
from standfastctl.tasks.identity import look


def main(name: str, installed: bool = False) -> int:
    """Print the folder with an application's identity, after making or renewing it if due. With
    `installed`, note instead that the application uses the folder as it is. Exit
    code: 0; 1 if it cannot be made; 2 if the inventory has no such application with a certificate.
    """
    cluster = connect.begin("identity")
    if not cluster.security:
        connect.die(f"identity: {cluster.name} has no `security`: anybody may connect", code=2)
    known = applications(cluster)
    if name not in known:
        connect.die(f"identity {name}: no such application{no_such(name, known)}", code=2)
    if name in cluster.password_files:
        believed = cluster.security.authority / f"{CLUSTER}.crt"
        connect.die(f"identity {name}: it shows a password; it needs {believed} alone", code=2)

    with ending(f"identity {name}"):
        signs, seen = authority.load(cluster), look.held_by(cluster)
        if installed:
            if name not in (one.name for one in look.kept(cluster)) or not seen.machines:
                raise RefusedError("--installed needs its folder here, and a machine that answers")
            tasks.all_of(look.enroll(cluster, seen.machines, [name]))
            print(f"noted: {name} uses {signs.folder / name}")
            return 0
        look.enroll(cluster, seen.machines)  # notes what was handed out, before it is replaced
        folder = signs.kept(application(cluster, name))
        look.enroll(cluster, look.ask_machines(cluster).machines)
    print(folder)
    then = f"copy {folder} to the application, readable by it alone, and set {IDENTITY} to it"
    print(f"standfast: {then}; then: standfastctl identity {name} --installed", file=sys.stderr)
    if not seen.machines:
        print("standfast: no machine answered: the authority was not checked", file=sys.stderr)
    return 0
