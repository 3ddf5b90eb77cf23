"""A monitor: Prometheus, Alertmanager, the page, and an alert service for what they find.

No record waits for any of them, so a deploy makes a change live at once, without a roll.
"""

from __future__ import annotations

from pyinfra import host
from pyinfra.api import deploy
from pyinfra.api.exceptions import DeployError
from pyinfra.operations import server

import roles
from cluster.model import Monitor
from roles.sets.facts import read
from roles.sets.operations import activate

SECONDS = 120
MAIN = "systemctl show --value -p MainPID"


def refuse() -> None:
    """Stop before anything is changed if another program holds one of the monitor's ports."""
    if seen := read(host):
        ours = {process.pid for process in seen.processes.values()}
        for x in seen.listeners:
            if x.port in Monitor.ports.values() and x.pid not in ours:
                raise DeployError(
                    f"refused, and no host was changed: {host.name}: {x.program} listens at"
                    f" {x.port}; name another machine. For your own Prometheus: fab scrape-config"
                )


@deploy("Start the monitor")
def start() -> None:
    """Start the monitor. Runs on every machine: pyinfra orders only by shared operations."""
    server.shell(name="The cluster comes first", commands=[])
    if "monitor" not in host.groups:
        return
    sets, waits = roles.rendered(), {}
    for name, port in Monitor.ports.items():
        holds = f"ss -Hltnp sport :{port} | grep -q pid=$({MAIN} {sets[name].unit}),"
        late = f"{name} did not listen within {SECONDS} s: journalctl -u {sets[name].unit}"
        waits[name] = roles.until(holds, SECONDS, late)
    services = [one for one in sets.values() if one.unit]
    activate(name="Start the monitor's services", sets=services, waits=waits, rolled=False)
