"""What a deploy and the services leave on a machine, as the request for on_machine.py.

The files of a set need no entry here: they lie in layout.SETS, and are found by their links.
"""

from __future__ import annotations

import re
from typing import Any

from standfastctl.cluster.files import hosts_file, layout
from standfastctl.cluster.model import CONTROLLER, RELAY_UNIT, UNITS, Cluster, Monitor
from standfastctl.paths import HOME

# Patterns of units, in the order in which they stop. A probe would take a stopping server for a
# hung one, and a guardian would begin a last stand.
MONITORS = [f"standfast-{name}.service" for name in Monitor.ports]
STOPS = {
    "the alarms": [UNITS["alert"]],
    "the probes and guardians": [UNITS["probe"], UNITS["guardian"], UNITS["metrics"]],
    "the consumers": ["consumer-*.service"],
    "the brokers": [UNITS["kafka"], "kafka-classes.service"],
    "the voters": [f"{n}{s}.service" for n in ("zookeeper", CONTROLLER) for s in ("", "-classes")],
}
# They would load firewall rules, or start a controller, after the removal.
TIMERS = ["standfast-firewall-back.timer", "standfast-controller-again.timer"]
HOMES = {"kafka": layout.KAFKA, "zookeeper": layout.ZOOKEEPER, CONTROLLER: layout.CONTROLLER}
# What a server and its start gate put into its home. The home may be a disk with others' files.
IN_HOME = [
    "data", "log", "data.formatted", "damaged", "damaged-*", "before-*", "salvage", "held-*",
    "truncations.log", "refetch.json", "check-every-segment", "clock-is-right", "left-out",
    "forked", "wider-quorum", "classes.jsa", "classes.new", "heap.hprof",
]  # fmt: skip
# Folders that a deploy makes for its links, and that go if they are empty.
MADE = ["/etc/needrestart/conf.d", "/etc/needrestart", "/etc/sysusers.d"]


def users() -> dict[str, str]:
    """Return the comment of each user that a deploy may create, by name."""
    template = (HOME / "templates/base/sysusers.conf.j2").read_text("utf-8")
    return dict(re.findall(r'^u (\S+) - "(.*?)"', template, re.MULTILINE))


def in_state() -> list[str]:
    """Return the names in layout.STATE that are Standfast's although root may own them."""
    paths = [path for path in vars(layout).values() if isinstance(path, str)]
    inside = (path for path in paths if path.startswith(f"{layout.STATE}/"))
    return sorted({path.split("/")[4] for path in inside if path != layout.METRICS})


def request(cluster: Cluster, name: str) -> dict[str, Any]:
    """Return what on_machine.py needs to know. A Kafka on a producer or a monitor is not ours."""
    homes = HOMES if name in cluster.nodes else {}
    stopped = (unit for units in STOPS.values() for unit in units)
    return {
        "cluster": cluster.name,
        "name": name,
        "layout": {key: path for key, path in vars(layout).items() if key.isupper()},
        "units": [*MONITORS, RELAY_UNIT, *stopped, layout.FIREWALL],
        "timers": TIMERS,
        "users": {user: text for user, text in users().items() if homes or user not in HOMES},
        "homes": homes,
        "in_home": IN_HOME,
        "in_state": in_state(),
        "made": MADE,
        "hosts_file": [hosts_file.BEGIN, hosts_file.END, hosts_file.REPLACED],
        "ports": cluster.kafka_ports if name in cluster.hosts else [],
    }
