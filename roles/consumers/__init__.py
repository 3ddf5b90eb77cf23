"""The consumers: Standfast's collectors and the users' own scripts, all on every host."""

from __future__ import annotations

from pyinfra.api import deploy

import roles
from roles.consumers.operations import try_sink
from roles.sets.operations import activate
from standfastctl.connect import cluster


@deploy("Start the consumers")
def start() -> None:
    for name in cluster().with_sinks:
        if not cluster().in_parts(name):
            # A collector waits for its sink for ever, so the deploy would report success.
            wanted = roles.rendered()[name]
            try_sink(name=f"Test the sink of {name}", wanted=wanted, tool=roles.program())
    sets = [roles.rendered()[name] for name in cluster().consumers]
    activate(name="Start the consumers", sets=sets, waits=roles.ready(sets))
