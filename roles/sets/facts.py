"""What lies under /etc/standfast on a host, and what runs on it."""

from __future__ import annotations

import json
from collections.abc import Iterable

from pyinfra.api import FactBase
from pyinfra.api.exceptions import FactProcessError
from pyinfra.api.host import Host

import roles
from standfastctl.cluster.observed.look_at import asked
from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.cluster.observed.snapshot import MISSHAPEN, NONSENSE, machine
from standfastctl.connect import cluster
from standfastctl.queries.ask import command


class Look(FactBase[MachineSeen | None]):
    """A host as asking/look.py sees it, as for a plan and the verification. One command asks for
    everything, to save round trips. The fact is None if the host has no Python yet, and so nothing
    of Standfast.
    """

    def command(self, of: str) -> str:
        sets = list(roles.rendered(of).values())
        look_at = asked(cluster().machines[of], sets, disks=False)
        return f"{command(look_at)} || [ $? = 127 ]"

    def process(self, output: Iterable[str]) -> MachineSeen | None:
        text = "".join(output)
        try:
            return machine(json.loads(text)) if text.strip() else None
        except OSError as error:
            raise FactProcessError(f"it could not be checked: {error}") from error
        except MISSHAPEN as error:
            raise FactProcessError(f"{NONSENSE} ({error})") from error


def read(of: Host) -> MachineSeen | None:
    """The host as it was when the deploy began."""
    return roles.once(of, Look, of=of.name)
