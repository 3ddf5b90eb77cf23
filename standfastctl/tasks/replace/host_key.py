"""Show a replacement machine's host key beside the old one, and have the operator confirm it."""

from __future__ import annotations

import os
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path

from rich.console import Console

from standfast import textfile
from standfastctl import connect, tasks
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.replace.known_hosts import fingerprint, renewed
from standfastctl.connect.sshsettings import known_keys
from standfastctl.errors import Unreachable

SECONDS = 20.0  # for ssh to show the machine's key
WHERE = "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub"


def take(cluster: Cluster, console: Console, name: str, word: str) -> None:
    """Make sure that ssh knows the machine's key. `word` lists the fingerprints that the operator
    read on the new machines' consoles, or is "" to ask. Exit with 1 if the key is not confirmed.
    """
    line = offered(cluster, name)
    entry, _, key = line.partition(" ")
    known = known_keys(connect.ssh_files(cluster).options[name])
    if key in known:
        return
    with suppress(Unreachable):  # ssh may trust it for its certificate
        connect.session(cluster, name).close()
        return
    new, old = fingerprint(key), [fingerprint(one) for one in known]
    console.print(f"{name} has an unknown SSH host key:")
    console.print(f"  known  {' '.join(old) or 'none'}", soft_wrap=True)
    console.print(f"  now    {new}", soft_wrap=True)
    if word and new not in word.split(","):
        connect.die(f"replace: {name} presents {new}, not {word}: is this the right machine?")
    if not word:
        console.print(f"to check it, on the machine's console: {WHERE}")
    ask = f"is that the new {name}? [yes/no] "
    instead = f"if `{WHERE}` on the new machine prints the same key: --key {new}"
    if not word and not tasks.typed("replace", ask, ["yes"], instead):
        connect.die("replace: its host key was not accepted, and nothing was changed")
    file = cluster.ssh.known_hosts
    if file is None:
        connect.die(
            f"replace: the inventory names no known_hosts, and yours is left alone\n"
            f"next: ssh-keygen -R '{entry}'; echo '{line}' >> ~/.ssh/known_hosts; "
            "then the same command again"
        )
    text = renewed(file.read_text() if file.exists() else "", {name, entry}, line)
    textfile.write(file.resolve(), text)  # atomically: another ssh may be reading it
    connect.read_ssh_anew()
    console.print(f"{os.path.relpath(file)}: updated the host key of {name}")


def offered(cluster: Cluster, name: str) -> str:
    """The key that a machine shows to ssh now, as a line of known_hosts. Raises OSError."""
    with tempfile.TemporaryDirectory() as folder:
        taken = Path(folder, "known_hosts")
        command = ["ssh", "-T", "-F", str(connect.ssh_files(cluster).openssh)]
        for option in (
            *("ControlPath=none", f"UserKnownHostsFile={taken}", "GlobalKnownHostsFile=/dev/null"),
            *("StrictHostKeyChecking=accept-new", "HashKnownHosts=no", "UpdateHostKeys=no"),
            *("ConnectTimeout=5", "LogLevel=ERROR"),
        ):
            command += ["-o", option]
        try:
            done = subprocess.run(
                [*command, name, "true"], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                timeout=SECONDS,
            )  # fmt: skip
            said = next(iter(done.stderr.strip().splitlines()), "no key was shown")
        except subprocess.TimeoutExpired:
            said = f"no answer within {SECONDS:.0f} s"
        if taken.exists():
            return taken.read_text().splitlines()[0]
    raise Unreachable(f"the new {name} is unreachable over SSH ({said}): is it switched on?")
