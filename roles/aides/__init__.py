"""The aides of each host and witness: the probe, the alert service, and node_exporter."""

from __future__ import annotations

from pyinfra.api import deploy

import roles
from roles.sets.operations import activate


@deploy("Start the support services")
def start() -> None:
    sets = [roles.rendered()[name] for name in ("probe", "alert", "metrics")]
    activate(
        name="Start the probe, the alert service and node_exporter",
        sets=sets,
        waits=roles.ready(sets),
    )
