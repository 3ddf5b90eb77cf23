"""An inventory whose three hosts answer over SSH on loopback."""

import os
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

from standfastctl import connect
from tests.unit import inventory_base
from tests.unit.ssh_base import Machine, make_key

HOSTS = ("kafka1", "kafka2", "kafka3")
# A bash that gives each machine a /run of its own.
BASH = """#!/bin/sh
script=$(printf %s "$2" | sed "s#/run/standfast#$HOME/run#g"); shift 2
exec /bin/bash -c "$script" "$@"
"""


@contextmanager
def three(folder, *patches, **programs):
    """Yield the inventory's path and the machines, which have these scripts in their PATH."""
    make_key(folder / "id")
    with ExitStack() as stack:
        machines = {n: stack.enter_context(Machine(folder / n, folder / "id")) for n in HOSTS}
        config, known = folder / "ssh_config", folder / "known_hosts"
        config.write_text(
            f"Host kafka*\n  HostName 127.0.0.1\n  IdentityFile {folder / 'id'}\n"
            + "".join(f"Host {name}\n  Port {one.port}\n" for name, one in machines.items())
        )
        known.write_text("".join(f"[127.0.0.1]:{m.port} {m.public}\n" for m in machines.values()))
        for machine in machines.values():
            for name, script in programs.items():
                machine.program(name, script)
        ssh = f"ssh: {{config: {config}, known_hosts: {known}}}"
        less = "{witnesses: REMOVED, consumers: {mine: REMOVED}}"
        yield inventory_base.write(folder, ssh, less, *patches), machines


def pyinfra(*words: str) -> subprocess.CompletedProcess[str]:
    """pyinfra on the inventory, as `make deploy` runs it, with nobody at the keyboard."""
    return subprocess.run(
        [Path(sys.executable).with_name("pyinfra"), "-y", "inventory/hosts.py", *words],
        cwd=connect.ROOT,
        env={**os.environ, "PYTHONPATH": f"{connect.ROOT}:{connect.ROOT}/consumers"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
