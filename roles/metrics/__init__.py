"""Metrics: on every host and witness node_exporter serves what the machine's services write."""

from __future__ import annotations

from pyinfra.api import deploy

import roles
from roles.sets.operations import activate


@deploy("Start the metrics")
def start() -> None:
    activate(name="Start node_exporter", wanted=roles.rendered()["metrics"])
