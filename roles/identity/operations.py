"""Bring identities to a machine, or take them away."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

from pyinfra import host, logger
from pyinfra.api import FunctionCommand, State, StringCommand, operation
from pyinfra.api.host import Host

from cluster.renewal import commands
from cluster.renewal.certificates import due
from cluster.security.identities import Identity
from connect import authority, cluster
from roles.sets.facts import read


@operation()
def renew(wanted: Sequence[Identity]) -> Iterator[FunctionCommand]:
    """Make the identities that are missing, wrong, or expire soon."""

    seen, signs = read(host), authority.of(cluster())
    there = seen.identities if seen else {}
    missing = due(wanted, there, signs.certificates, datetime.now(UTC))
    if not missing:
        host.noop("every identity is good for months")
        return
    yield FunctionCommand(_make, (list(missing),), {})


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
        authority.of(cluster()).give(wanted, run)
    except OSError as error:
        logger.error(f"[{host.name}] standfast: no identity could be made: {error}")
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
