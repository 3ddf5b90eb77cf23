"""Bring identities to a machine, or take them away."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from pyinfra import host, logger
from pyinfra.api import FunctionCommand, State, StringCommand, operation
from pyinfra.api.host import Host

from roles.sets.facts import read
from standfastctl.cluster.model import UNITS
from standfastctl.cluster.renewal import commands, membership
from standfastctl.cluster.renewal import folder as folders
from standfastctl.cluster.renewal.certificates import due
from standfastctl.cluster.security.identities import Identity
from standfastctl.connect import authority, cluster


@operation()
def enroll(machines: membership.Machines) -> Iterator[FunctionCommand]:
    """Write the machine's record of its cluster. The first deploy makes the authority here."""
    seen = read(host)
    if seen and seen.membership == _record(machines):
        host.noop("it is recorded")
        return
    yield FunctionCommand(_enroll, (machines,), {})


def _record(machines: membership.Machines) -> str:
    security = cluster().security
    folder = folders.read(security.authority) if security else None
    return membership.wanted(cluster(), folder, machines).text


def _enroll(state: State, host: Host, machines: membership.Machines) -> bool:
    try:
        if cluster().security:
            authority.operator(cluster())
            authority.claim(cluster())
        command = StringCommand(commands.record(_record(machines)))
    except OSError as error:
        logger.error(f"[{host.name}] standfast: {membership.KEY}: {error}")
        return False
    return bool(host.run_shell_command(command, _sudo=True)[0])


@operation()
def renew(wanted: Sequence[Identity]) -> Iterator[FunctionCommand]:
    """Make the identities that are missing, wrong, or expire soon."""

    seen, security = read(host), cluster().security
    folder = folders.read(security.authority) if security else None
    there = seen.identities if seen else {}
    missing = due(wanted, there, folder.certificates, datetime.now(UTC)) if folder else wanted
    if not missing:
        host.noop("no certificate expires soon")
        return
    # At its start the probe has the broker load a new certificate; otherwise within a minute.
    running = {"kafka"} & there.keys()
    made = [replace(i, restarts=UNITS["probe"]) if i.name in running else i for i in missing]
    yield FunctionCommand(_make, (made,), {})


def _make(state: State, host: Host, wanted: Sequence[Identity]) -> bool:
    """Have the machine make the keys, and sign them here. On failure, log it and return False.
    pyinfra passes `state` and `host`.
    """

    def run(command: str) -> str:
        done, output = host.run_shell_command(StringCommand(command), _sudo=True)
        if not done:
            raise OSError(output.stderr)
        return f"{output.stdout}\n"

    try:
        authority.load(cluster()).give(wanted, run)
    except OSError as error:
        logger.error(f"[{host.name}] standfast: cannot issue a certificate: {error}")
        return False
    return True


@operation()
def remove() -> Iterator[str]:
    """Remove the identities that are left from a time with TLS."""
    seen = read(host)
    if not seen or not seen.identities:
        host.noop("there is none")
        return
    yield commands.forget()
