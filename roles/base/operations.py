"""What the base needs beyond pyinfra's own operations."""

from __future__ import annotations

import io
from collections.abc import Iterator, Mapping

from pyinfra import host
from pyinfra.api import FileUploadCommand, operation
from pyinfra.operations import apt

import roles
from roles.base.facts import HostsFile, Packages
from standfastctl.cluster.files.hosts_file import with_machines
from standfastctl.cluster.maintenance.commands import unlocked


@operation()
def packages(names: list[str]) -> Iterator[str]:
    """Install the missing packages of `names` in one run. The package lists are updated only if
    something is missing.

    For a name like "systemd-timesyncd|chrony" any one package will do; if there is none, the first
    is installed.
    """
    there = roles.once(host, Packages)
    choices = [name.split("|") for name in names]
    missing = [any_of[0] for any_of in choices if not set(any_of) & there.keys()]
    if not missing:
        host.noop("every package is installed")
        return
    # Debian starts these at once, open to everybody. Standfast has units of its own for them.
    if masked := [f"{name}.service" for name in missing if name.startswith("prometheus")]:
        yield f"systemctl mask --quiet --no-reload {' '.join(masked)}"
    for command in apt.packages._inner(packages=missing, update=True, no_recommends=True):
        # needrestart would restart services of the machine's owner.
        yield unlocked(f"export NEEDRESTART_SUSPEND=1; {command}")


@operation()
def hosts_file(addresses: Mapping[str, str]) -> Iterator[str | FileUploadCommand]:
    """Name every machine of the cluster in /etc/hosts, by one block, replaced by a rename."""
    found = roles.once(host, HostsFile)
    if found == with_machines(found, addresses):
        host.noop("the hosts file names every machine")
        return
    wanted = with_machines(host.get_fact(HostsFile), addresses)  # others may have changed it since
    yield FileUploadCommand(io.StringIO(wanted), "/etc/.hosts.standfast")
    yield "chmod 644 /etc/.hosts.standfast && mv /etc/.hosts.standfast /etc/hosts"
