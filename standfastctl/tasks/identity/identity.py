"""`fab identity`: the credentials and settings of an application that runs on another machine."""

from __future__ import annotations

import sys

from standfast.clients import IDENTITY
from standfastctl import connect, tasks
from standfastctl.cluster.problems import no_such
from standfastctl.cluster.security.identities import applications
from standfastctl.cluster.words import listed
from standfastctl.connect import authority
from standfastctl.errors import RefusedError, ending
from standfastctl.tasks.identity import handout, look
from standfastctl.tasks.identity.settings import JAVA, KAFKACTL, KCAT, LIBRDKAFKA


def main(name: str, installed: bool = False, pkcs12: bool = False) -> int:
    """Print the folder with an application's identity and settings, after making or renewing it if
    due; `pkcs12` adds stores. With `installed`, note instead that the application uses the folder
    as it is. Exit code: 0; 1 if it cannot be made; 2 for an unknown application or wrong usage.
    """
    if installed and pkcs12:
        connect.die(f"identity {name}: --pkcs12 first, then copy the folder, then --installed", 2)
    cluster = connect.begin("identity")
    if not cluster.security:
        connect.die(f"identity: {cluster.name} has no `security`: anybody may connect", code=2)
    known, certified = applications(cluster), name not in cluster.password_files
    if name not in known:
        connect.die(f"identity {name}: no such application{no_such(name, known)}", code=2)
    if installed and not certified:
        connect.die(f"identity {name}: it has a password, so --installed has nothing to note", 2)

    with ending(f"identity {name}"):
        signs, seen = authority.load(cluster), look.held_by(cluster)
        if installed:
            if name not in (one.name for one in look.kept(cluster)) or not seen.machines:
                raise RefusedError("--installed needs its folder here, and a machine that answers")
            if stale := handout.stale(cluster, name):
                what = f"{signs.folder_of(name)} has an outdated {listed(stale)}"
                raise RefusedError(what, f"standfastctl identity {name}, and copy the folder again")
            tasks.all_of(look.enroll(cluster, seen.machines, [name]))
            print(f"noted: {name} uses {signs.folder_of(name)}")
            return 0
        look.enroll(cluster, seen.machines)  # notes what was handed out, before it is replaced
        folder = handout.write(cluster, name, stores=pkcs12)
        look.enroll(cluster, look.ask_machines(cluster).machines)
    print(folder)
    then = f"copy {folder} to the application, readable by it alone"
    if certified:
        then += f", and set {IDENTITY} to it; then: standfastctl identity {name} --installed"
    print(f"standfast: {then}", file=sys.stderr)
    if (folder / JAVA).exists():
        files = f"{JAVA}, {LIBRDKAFKA}, {KCAT} or {KAFKACTL}"
        print(f"standfast: Kafka's clients use {files}", file=sys.stderr)
    if not seen.machines:
        print("standfast: no machine answered: the authority was not checked", file=sys.stderr)
    return 0
