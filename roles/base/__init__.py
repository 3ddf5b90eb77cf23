"""The base of every host: packages, users, names, the kernel's settings, the clock."""

from __future__ import annotations

from pyinfra import host, logger
from pyinfra.api import deploy

import roles
from cluster.files.layout import SYSCTL
from cluster.releases import RELEASES
from connect import cluster
from roles.base.facts import kind
from roles.base.operations import hosts_file, packages
from roles.sets.operations import activate, stage


@deploy("Install the packages")
def install() -> None:
    """Install the packages in one operation for all machines: pyinfra would serialise two."""
    names = ["postgresql"] if "database" in host.groups else []
    if "node" in host.groups:
        names += [RELEASES[kind().release].java, "prometheus-node-exporter"]
        names += ["dbus|dbus-broker"]  # the probe asks systemd over D-Bus
    if "monitor" in host.groups:
        names += ["prometheus", "prometheus-alertmanager"]
    if host.name in cluster().managed:
        names += ["python3", "systemd-timesyncd|chrony|ntpsec|openntpd"]
        names += ["nftables"] if cluster().firewall else []
    packages(name="Install what is missing", names=names)


@deploy("Prepare the host")
def configure() -> None:
    """Set up what the other roles need: host names, users, kernel settings, the clock."""
    addresses = {name: machine.address for name, machine in cluster().machines.items()}
    hosts_file(name="Name every machine in /etc/hosts", addresses=addresses)
    if host.name not in cluster().managed:
        return
    base = roles.rendered()["base"]
    stage(name="Stage the base's files", sets=[base])
    commands = ["systemd-sysusers", *(_kernel() if "node" in host.groups else [])]
    activate(name="Users, kernel settings, clock", sets=[base], then=" && ".join(commands))


def _kernel() -> list[str]:
    commands = []
    if kind().sysctl:
        commands.append(f"sysctl --quiet --load {SYSCTL}")
    else:
        logger.warning(
            f"[{host.name}] kernel settings (sysctl) are not settable here: left as they are"
        )
    if kind().clock:
        commands.append("systemctl enable --quiet systemd-time-wait-sync")
    return commands
