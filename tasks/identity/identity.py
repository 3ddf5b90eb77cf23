"""`fab identity`: the key and the certificate of an application that runs on another machine."""

from __future__ import annotations

import sys

import connect
from cluster.problems import no_such
from cluster.security.identities import CLUSTER, application, applications
from connect import authority
from standfast.clients import IDENTITY


def main(name: str) -> int:
    """Print the folder with an application's identity, after making or renewing it if due. Exit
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

    try:
        folder = authority.of(cluster).kept(application(cluster, name))
    except OSError as error:
        connect.die(f"identity {name}: {error}")
    print(folder)
    then = f"copy it to the application's machine, for that alone to read, and set {IDENTITY} to it"
    print(f"standfast: {then}", file=sys.stderr)
    return 0
