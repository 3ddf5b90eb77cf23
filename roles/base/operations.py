"""What the base needs beyond pyinfra's own operations."""

from __future__ import annotations

import io
import shlex
from collections.abc import Iterator, Mapping

from pyinfra import host
from pyinfra.api import FileUploadCommand, operation

import roles
from roles.base.facts import HostsFile
from standfastctl.cluster.files.hosts_file import with_machines
from standfastctl.cluster.files.layout import BIN, PROGRAMS
from standfastctl.cluster.maintenance.commands import unlocked
from standfastctl.cluster.system import needs


@operation()
def provide(packages: list[str], links: Mapping[str, str]) -> Iterator[str]:
    """Install `packages` by apt, then point `links` to their programs."""
    if not packages and not links:
        host.noop("every program is installed")
    if packages:
        yield installing(packages)
    if links:
        yield linking(links)


def installing(packages: list[str]) -> str:
    """Return the command that installs `packages` in one run, and names them if it fails."""
    # Debian starts these at once, open to everybody. Standfast has units of its own for them.
    masked = [f"{name}.service" for name in packages if name.startswith("prometheus")]
    mask = f"systemctl mask --quiet --no-reload {' '.join(masked)} && " if masked else ""
    said = f"standfast: apt could not install {' '.join(packages)}: fix that, and deploy again"
    install = unlocked(needs.install(packages))
    return f"{mask}({install}) || {{ echo '{said}' >&2; exit 1; }}"


def linking(links: Mapping[str, str]) -> str:
    """Return the command that points each link in BIN to its program, by a rename."""
    commands = [f"install -d -m 755 {PROGRAMS} {BIN}"]
    for name, path in links.items():
        said = shlex.quote(f"standfast: {path} is missing: reinstall its package")
        commands += [
            f"{{ test -x {shlex.quote(path)} || {{ echo {said} >&2; exit 1; }}; }}",
            f"ln -sfn {shlex.quote(path)} {BIN}/.{name} && mv -T {BIN}/.{name} {BIN}/{name}",
        ]
    return " && ".join([*commands, f"sync {BIN}"])


@operation()
def hosts_file(addresses: Mapping[str, str]) -> Iterator[str | FileUploadCommand]:
    """Name every machine of the cluster in /etc/hosts, by one block, replaced by a rename."""
    found = roles.once(host, HostsFile)
    if found == with_machines(found, addresses):
        host.noop("the hosts file names every machine")
        return
    wanted = with_machines(host.get_fact(HostsFile), addresses)  # others may have changed it since
    yield roles.upload(io.StringIO(wanted), "/etc/.hosts.standfast")
    move = "chmod 644 /etc/.hosts.standfast && mv /etc/.hosts.standfast /etc/hosts"
    yield f"{move} && {roles.relabel('/etc/hosts')}"
