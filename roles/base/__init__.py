"""The base of every host: packages, users, names, the kernel's settings, the clock."""

from __future__ import annotations

from pyinfra import host, logger
from pyinfra.api import deploy
from pyinfra.operations import server

import roles
from roles.base import clock
from roles.base.facts import Packages, kind
from roles.base.operations import hosts_file, packages
from roles.sets.operations import activate, stage
from standfastctl.cluster.files.difference import properties
from standfastctl.cluster.releases import RELEASES
from standfastctl.connect import cluster


@deploy("Install the packages")
def install() -> None:
    """Install the packages in one operation for all machines: pyinfra would serialise two."""
    names = ["postgresql"] if "database" in host.groups else []
    if "node" in host.groups:
        names += [RELEASES[kind().release].java, "prometheus-node-exporter"]
        names += ["dbus|dbus-broker"]  # the probe asks systemd over D-Bus
    if "monitor" in host.groups:
        names += ["prometheus", "prometheus-alertmanager"]
    if "producer" in host.groups:  # no time daemon: the clock is its owner's
        names += ["python3", "openssl", "prometheus-node-exporter"]
    if host.name in cluster().walled:
        names += ["python3", "|".join(clock.WAITS)]
        names += ["nftables"] if cluster().firewall else []
    packages(name="Install what is missing", names=names)


@deploy("Prepare the host")
def configure() -> None:
    """Set up what the other roles need: host names, users, kernel settings, the clock."""
    addresses = {name: machine.address for name, machine in cluster().machines.items()}
    if "producer" not in host.groups:
        hosts_file(name="Name every machine in /etc/hosts", addresses=addresses)
    if host.name not in cluster().managed:
        return
    base = roles.rendered()["base"]
    stage(name="Stage the base's files", sets=[base])
    node, commands = "node" in host.groups, ["systemd-sysusers"]
    if node and kind().sysctl:
        commands.append(load_sysctl(base.files["sysctl.conf"]))
    elif node:
        logger.warning(
            f"[{host.name}] kernel settings (sysctl) are not settable here: left as they are"
        )
    activate(name="Users and kernel settings", sets=[base], then=" && ".join(commands))
    if node and kind().clock:
        # At every deploy: the time daemon can change while the base's files do not.
        due = clock.commands(roles.once(host, Packages), kind().waits)
        server.shell(name="Wait for the clock at boot", commands=due)


def load_sysctl(conf: str) -> str:
    """Return the command that sets the keys of `conf` as a boot does: a later file of the site's
    wins. Other keys are left alone.
    """
    return " ".join(["/lib/systemd/systemd-sysctl", *(f"--prefix={k}" for k in properties(conf))])
