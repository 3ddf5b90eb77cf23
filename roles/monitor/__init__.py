"""A monitor: Prometheus, Alertmanager, the page, and an alert service for what they find.

No record waits for any of them, so a deploy makes a change live at once, without a roll.
"""

from __future__ import annotations

from pyinfra import host
from pyinfra.api import deploy
from pyinfra.api.exceptions import DeployError
from pyinfra.operations import server

import roles
from roles.sets.facts import read
from roles.sets.operations import activate, or_roll_back
from standfastctl.cluster.files.layout import BIN
from standfastctl.cluster.model import Monitor
from standfastctl.connect import cluster

SECONDS = 120
MAIN = "systemctl show --value -p MainPID"


def refuse() -> None:
    """Stop before anything is changed if another program holds one of the monitor's ports."""
    if seen := read(host):
        ours = {process.pid for process in seen.processes.values()}
        for x in seen.listeners:
            if x.port in Monitor.ports.values() and x.pid not in ours:
                raise DeployError(
                    f"refused, and no host was changed: {host.name}: {x.program} listens on "
                    f"{x.port}; use another machine. For your own Prometheus: standfastctl "
                    "scrape-config"
                )


@deploy("Start the monitor")
def start() -> None:
    """Start the monitor. Runs on every machine: pyinfra orders only by shared operations."""
    server.shell(name="Wait for the cluster's deploy", commands=[])
    if "monitor" not in host.groups:
        return
    sets, waits, seen = roles.rendered(), {}, read(host)
    good = {name: seen and seen.set_of(name).good for name in Monitor.ports}
    routes = sets["alertmanager"]
    if cluster().monitors[host.name].alertmanager and good["alertmanager"] != routes.fingerprint:
        check = check_routes(host.name, f"{routes.path}/alertmanager.yml", routes.user)
        server.shell(name="Check the site's Alertmanager configuration", commands=[check])
    for name, port in Monitor.ports.items():
        holds = f"ss -Hltnp sport :{port} | grep -q pid=$({MAIN} {sets[name].unit}),"
        late = f"{name} did not listen within {SECONDS} s: journalctl -u {sets[name].unit}"
        waits[name] = roles.until(holds, SECONDS, late)
        if before := good[name]:
            waits[name] = or_roll_back(waits[name], sets[name], before)
    services = [one for one in sets.values() if one.unit]
    activate(name="Start the monitor's services", sets=services, waits=waits, rolled=False)


def check_routes(monitor: str, path: str, user: str) -> str:
    """Return the command that fails unless Alertmanager, run as `user`, accepts the file at `path`.

    amtool quotes what it rejects, which may be a pager's key. So only line numbers are shown.
    """
    amtool = f"amtool check-config {path}"
    where = """$(echo "$said" | grep -Eo 'line [0-9]+:' | head -n 1)"""
    refusal = (
        f"standfast: monitors.{monitor}.alertmanager: {where} Alertmanager rejects this file, and"
        f" keeps the one it has. Fix it and deploy again. For the reason, run on {monitor}:"
        f" sudo {BIN}/{amtool}"
    )
    return f'said=$(runuser -u {user} -- {amtool} 2>&1) || {{ echo "{refusal}" >&2; exit 1; }}'
