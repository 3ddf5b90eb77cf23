"""The off-site copy: the encrypted project folder for it, and a shipper on each host."""

from __future__ import annotations

import base64
from collections.abc import Generator
from functools import cache

from pyinfra import host, logger
from pyinfra.api import FunctionCommand, State, StringCommand, deploy, operation
from pyinfra.api.host import Host

import roles
from roles.sets.operations import LINE, activate
from standfastctl.cluster.files.layout import SHIPPED_PROJECT
from standfastctl.cluster.model import OFFSITE
from standfastctl.connect import cluster
from standfastctl.tasks.backup import backup
from standfastctl.tasks.offsite import project

FOLDER = SHIPPED_PROJECT.rpartition("/")[0]
WRITE = (
    f"mkdir -p {FOLDER} && base64 -d > {FOLDER}/new && [ $(wc -c < {FOLDER}/new) = {{}} ] && "
    f"chmod 755 {FOLDER} && chmod 644 {FOLDER}/new && sync {FOLDER}/new && "
    f"mv {FOLDER}/new {SHIPPED_PROJECT}"
)


@deploy("The off-site copy")
def start() -> None:
    hand_over(name="Hand over the project folder, encrypted")
    sets = [roles.rendered()[OFFSITE]]
    activate(name="Start the shipper", sets=sets, waits=roles.ready(sets))


@operation()
def hand_over() -> Generator[FunctionCommand]:
    """It is packed when its turn comes: the first deploy makes the authority on its way."""
    (head,) = host.get_fact(roles.Outputs, [f"head -c 64 {SHIPPED_PROJECT} 2>/dev/null; echo ."])
    if (digest := roles.or_stop(project.digest)(cluster())) and head.startswith(digest):
        host.noop("it is current")
        return
    yield FunctionCommand(_write, (), {})


@cache
def _packed() -> bytes:
    for what in backup.role_and_hook_files(cluster())[1]:
        logger.warning(f"the off-site copy lacks {what}; deploy again from a whole project")
    return project.packed(cluster())


def _write(state: State, host: Host) -> bool:
    try:
        content = _packed()
    except OSError as error:
        logger.error(f"[{host.name}] standfast: the project folder cannot be copied: {error}")
        return False
    lines = [base64.b64encode(content[n : n + LINE]).decode() for n in range(0, len(content), LINE)]
    command = StringCommand(WRITE.format(len(content)))
    return bool(host.run_shell_command(command, _sudo=True, _stdin=lines)[0])
