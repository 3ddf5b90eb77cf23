"""The inventory in hand: which cluster a command acts on, and the network that its hosts are in."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable
from dataclasses import asdict, replace
from functools import cache
from pathlib import Path
from typing import Any

from standfast import clients, textfile
from standfastctl import project, request, resume
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.migration import phases
from standfastctl.cluster.model import Cluster, Migrating, Securing
from standfastctl.cluster.problems import no_such
from standfastctl.cluster.secure import stages
from standfastctl.cluster.security.identities import CLUSTER, operator
from standfastctl.connect import quick, ssh
from standfastctl.errors import CommandError, UsageError
from standfastctl.paths import HOME, INSTALLED

WITHOUT = "WITHOUT"  # names the machines that are down for days; set for make, or by --without
# Beside the authorities: the stage that each of the two last deployed.
NOTE, MIGRATION = "securing.json", "migrating.json"


@cache
def cluster() -> Cluster:
    """The cluster that INVENTORY names (a checkout's default: the lab), minus WITHOUT's machines;
    in a step of another command, the cluster of that command's request.

    Call it only where a process begins, and in pyinfra's roles and pytest's checks, which cannot be
    passed a cluster. All other code takes the cluster as a parameter. Raises InventoryError, with
    all problems of the file, and UsageError.
    """
    if given := request.current().cluster:
        return given
    if INSTALLED and not os.environ.get("INVENTORY"):
        raise UsageError(
            "no inventory: name one with --inventory FILE, or make one: standfastctl init DIR"
        )
    path = project.find(os.environ.get("INVENTORY") or str(HOME / "inventory" / "lab.yml"))
    found = load(path)
    away = request.names(os.environ.get(WITHOUT, ""))
    for name in sorted(away - found.machines.keys()):
        raise UsageError(f"without {name}: no such machine{no_such(name, found.machines)}")
    if not found.nodes.keys() - away:
        raise UsageError("--without excludes every machine")
    return at_its_stage(replace(found, without=away))


def at_its_stage(of: Cluster) -> Cluster:
    """Return the cluster at the stage that `secure` or `standfastctl migrate` noted, which
    every command acts on.
    """
    if move := _noted(of, NOTE, stages.read, "secure"):
        of = stages.at(of, move)
    if phases.asked_for(of):
        of = phases.at(of, _noted(of, MIGRATION, phases.read, "migrate") or phases.START)
    return of


def _noted[T](of: Cluster, name: str, read: Callable[[Any], T], command: str) -> T | None:
    if not of.security or not (path := of.security.authority / name).exists():
        return None
    try:
        return read(json.loads(path.read_text("utf-8")))
    except (OSError, KeyError, TypeError, ValueError) as error:
        then = f"standfastctl {command} --dry reads it from the machines"
        raise CommandError(f"{path} cannot be read ({error}): remove it; {then}") from None


def note(of: Cluster, move: Securing | Migrating | None, name: str = NOTE) -> None:
    """Note the stage of an inventory's cluster, None for no move. Raises OSError."""
    assert of.security
    if move:
        textfile.write(of.security.authority / name, json.dumps(asdict(move)))
    else:
        (of.security.authority / name).unlink(missing_ok=True)


def become_operator(of: Cluster) -> None:
    """Ask the servers as the operator from now on, in this process and in those that it starts.
    Raises OSError.
    """
    os.environ[clients.IDENTITY] = ""
    if of.security:
        # They load cryptography, which nothing else here needs.
        from standfastctl.connect import authority, authority_upgrade

        authority_upgrade.move_identities(of.security.authority)
        own = authority.operator(of)
        os.environ[clients.IDENTITY] = str(own) if of.tls else ""


def _without_authority(of: Cluster, folder: Path, may_be_new: bool) -> None:
    """Go on with SSH alone: only the machines know whether the folder is lost or not made yet. A
    first deploy puts the operator's identity where this process will look for it.
    """
    from standfastctl.connect import authority

    if not may_be_new:
        print(f"standfast: {authority.missing(folder)}", file=sys.stderr, flush=True)
    os.environ[clients.IDENTITY] = str(folder / operator(of).name) if of.tls else ""


@cache
def begin(doing: str, may_be_new: bool = False) -> Cluster:
    """Begin a command: load the inventory, print what it acts on, and enter a lab's network.

    `doing` names the command in that line ("plan for"). Returns the cluster. Raises CommandError if
    the operator's identity cannot be made, or a machine that --without names can be reached and is
    no producer. It never makes an authority, and warns if there is none, unless the command is also
    for a cluster that `may_be_new`.
    """
    quick.start()
    found = cluster()
    shown = os.path.relpath(found.path)
    names = " ".join(name for name in found.machines if name not in found.without)
    away = f", without {' '.join(sorted(found.without))}" if found.without else ""
    away += f", at {stages.named(found.stage)}" if found.securing else ""
    away += f", at {phases.named(found.migrating)}" if found.migrating else ""
    print(f"standfast: {doing} {found.name} ({shown}): {names}{away}", file=sys.stderr, flush=True)
    try:
        if found.security and not (found.security.authority / f"{CLUSTER}.crt").exists():
            _without_authority(found, found.security.authority, may_be_new)
        else:
            become_operator(found)
    except OSError as error:
        raise CommandError(f"{shown}: security.authority: {error}") from None
    if found.lab:
        from standfastctl.lab.machine import LabError, enter

        try:
            enter(found.lab)
        except LabError as error:
            raise CommandError(str(error)) from None
    off = found.without - found.producers.keys()  # an application's machine may be left out anyhow
    if off and (there := ssh.answer(found, off)):
        rest = ",".join(sorted(found.without - {*there}))
        again = f"run {resume.command(without=rest or False)}"
        raise CommandError(
            f"{', '.join(there)} can be reached: --without is for a machine that is off",
            again if rest else f"unset {WITHOUT} if it is set, and {again}",
        )
    return found
