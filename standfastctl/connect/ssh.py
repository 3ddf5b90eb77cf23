"""Run commands on the machines over SSH. All callers share one open connection per machine."""

from __future__ import annotations

import atexit
import logging
import re
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial

lazy import paramiko
lazy from fabric import Config, Connection, Result
lazy from paramiko import Channel, SSHClient, SSHConfig, Transport
lazy from pyinfra.api.exceptions import DeployError
lazy from pyinfra.api.host import Host
lazy from pyinfra.connectors import ssh as connector

from standfast import deadlines
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.problems import InventoryError, Problem
from standfastctl.cluster.system.shell import PREAMBLE, python
from standfastctl.connect import sshsettings
from standfastctl.errors import RemoteError, Unreachable

# Silence paramiko's tracebacks about machines that hang: the errors here say it better.
logging.getLogger("paramiko").addHandler(logging.NullHandler())
logging.getLogger("paramiko").propagate = False
# SSH's settings, cached by their inputs: they are read once, though many threads ask at once.
_files: dict[object, sshsettings.Files] = {}
_reading = threading.Lock()
# pyinfra's connections, by machine. A deploy's lock uses these instead of opening its own.
lent: dict[str, Transport] = {}


def ssh_files(cluster: Cluster) -> sshsettings.Files:
    """Return the SSH settings files that all tools use for the machines of `cluster`. Raises
    InventoryError if ssh cannot read the settings.
    """
    with _reading:
        if (key := _inputs(cluster)) not in _files:
            folder = sshsettings.new_folder()
            atexit.register(shutil.rmtree, folder, ignore_errors=True)
            try:
                _files[key] = sshsettings.write(cluster, folder)
            except OSError as error:
                raise InventoryError([Problem("", str(error))], cluster.path) from None
        return _files[key]


def _inputs(cluster: Cluster) -> object:
    return cluster.ssh, tuple((name, one.address) for name, one in cluster.machines.items())


def read_ssh_anew() -> None:
    """Have SSH's settings read once more: a host's key was renewed."""
    with _reading:
        _files.clear()


def carry_pyinfra(files: sshsettings.Files) -> None:
    """Have pyinfra connect through OpenSSH. It takes another connector only from an installed
    package, so its client is replaced.
    """
    from standfastctl.connect.openssh import Client

    # Its connection carries the lock, and is never reopened: hence the longer time.
    connector.SSHClient = partial(Client, files, deadlines.answering)  # type: ignore


def ready(cluster: Cluster, host: Host) -> None:
    """Prepare pyinfra's connection for a deploy. Raises DeployError if `sudo -n` fails: pyinfra
    would otherwise ask the user for a password, once per machine.
    """
    client: SSHClient = host.connector.client  # type: ignore[attr-defined]  # it is over SSH
    _, output, errors = client.exec_command("sudo -n true", timeout=2 * deadlines.answering())
    if output.channel.recv_exit_status():
        said = errors.read().decode(errors="replace").strip()
        raise DeployError(f"{host.name}: {sudo_refused(cluster, host.name, said) or said}")


def user(cluster: Cluster, name: str) -> str:
    """Return the account that ssh logs in to on a machine."""
    return cluster.ssh.user or ssh_files(cluster).options[name]["user"]


def sudo_refused(cluster: Cluster, name: str, said: str) -> str:
    """Return the remedy if `sudo -n` said that it wants a password; otherwise ""."""
    if not re.search(r"^sudo\S*: .*(password|authentication)", said, re.M):
        return ""
    who = user(cluster, name)
    line = f"echo '{who} ALL=(ALL) NOPASSWD: ALL' >> /etc/sudoers.d/standfast"
    return f"{who} may not use sudo without a password; as root there: {line}"


def way(cluster: Cluster, name: str) -> tuple[str, int, bool]:
    """Return SSH's route to a machine: address, port, and whether it uses a jump host."""
    found = ssh_files(cluster).options[name]
    return found["hostname"], int(found["port"]), sshsettings.uses_jump_host(found)


class _Kept:
    """The open connection to one machine, where there is one; whoever finds it dead replaces it."""

    def __init__(self) -> None:
        self.opening = threading.Lock()
        self.connection: Connection | None = None
        self.answered = 0.0  # when its sshd last answered, time.monotonic()


@cache
def _kept(files: sshsettings.Files, name: str) -> _Kept:
    return _Kept()


def _connected(cluster: Cluster, name: str) -> Connection:
    """Return the open connection to a machine, or a new one. An open connection is tested first,
    since the machine may have been restarted meanwhile.
    """
    kept = _kept(ssh_files(cluster), name)
    with kept.opening:
        if kept.connection:
            try:
                # A dead machine ends this sooner: see openssh.Client.
                began = time.monotonic()
                # A refusal is an answer too, and the connection may carry the lock.
                if channel := kept.connection.transport.try_session(timeout=deadlines.answering()):
                    channel.close()
                kept.answered = time.monotonic()
                if way(cluster, name)[2]:  # no socket of ours leads there
                    deadlines.note(name, kept.answered - began)
                return kept.connection
            except OSError, EOFError, AttributeError, paramiko.SSHException:
                kept.connection.close()
                kept.connection = None
        kept.connection = _opened(cluster, name)
        kept.answered = time.monotonic()
        return kept.connection


def _opened(cluster: Cluster, name: str) -> Connection:
    """Log in to a machine."""
    from standfastctl.connect.openssh import Client

    connection = Connection(name, config=Config(ssh_config=SSHConfig()))  # it is for ssh to read
    connection.client = Client(ssh_files(cluster), deadlines.connecting)
    connection.open()
    return connection


def answered_since(cluster: Cluster, name: str, when: float) -> bool:
    """Whether a machine's sshd has answered since `when`, a time.monotonic()."""
    files = _files.get(_inputs(cluster))
    return files is not None and _kept(files, name).answered >= when


def answer(cluster: Cluster, names: Iterable[str]) -> list[str]:
    """Return the machines that answer at any port, if only with a refusal."""
    from standfast.common.servers import questions

    def reached(name: str) -> bool:
        host, port, through = way(cluster, name)
        address, ports = cluster.machines[name].address, (cluster.quorum.port, cluster.ports.kafka)
        places = [f"{host}:{port}", *(f"{address}:{number}" for number in ports)]
        if questions.machines_that_answer(places, deadlines.CONNECT):
            return True
        return through and bool(run(cluster, name, "echo yes"))

    return [name for name, found in each(sorted(names), reached).items() if found is True]


def run(cluster: Cluster, name: str, command: str, seconds: float = 30) -> str:
    """Run `command` as root on the machine `name`, and return its output. Raises OSError with one
    sentence if it fails or takes longer than `seconds`.
    """
    result = ended(cluster, name, command, seconds)
    if result.exited == -1:  # paramiko's word for no exit code
        raise Unreachable(f"{name}: the connection was lost, or the command was killed: try again")
    if result.exited:
        shown = command.replace(python(), "python3").replace(f"{PREAMBLE} && ", "")
        shown = shown if len(shown) < 200 else f"{shown[:60]}…"
        raise RemoteError(f"{name}: `{shown}` exited with {result.exited}: {result.stderr.strip()}")
    return str(result.stdout)


def ended(cluster: Cluster, name: str, command: str, seconds: float = 30) -> Result:
    """Run `command` as root on the machine `name`; return `exited`, `stdout` and `stderr`. Raises
    OSError with one sentence if it cannot be run, or takes longer than `seconds`.
    """
    try:
        # in_stream: fabric would hand this process's own input to the remote command.
        connection = _connected(cluster, name)
        seconds = deadlines.stretched(seconds)
        result = connection.run(
            f"sudo -n {command}", hide=True, warn=True, timeout=seconds, in_stream=False
        )
    except InventoryError:
        raise
    except Exception as error:  # fabric, paramiko and socket raise each their own
        why = next(iter(str(error).strip().splitlines()), type(error).__name__)
        raise Unreachable(f"{name}: unreachable over SSH: {why}") from error
    if refused := sudo_refused(cluster, name, result.stderr):
        raise RemoteError(f"{name}: {refused}")
    return result


def anew(cluster: Cluster, name: str, command: str, seconds: float) -> None:
    """Run `command` on the machine `name`, as root, over a new connection. That proves that the
    firewall lets one in. Raises OSError with one sentence.
    """
    # ssh's ConnectTimeout covers the key exchange too.
    alone = ["-o", "ControlPath=none", "-o", f"ConnectTimeout={deadlines.answering():.0f}"]
    seconds = round(deadlines.stretched(seconds, 2 * deadlines.TRIPS), 1)
    ssh = ["ssh", "-T", "-F", str(ssh_files(cluster).openssh), *alone, name, f"sudo -n {command}"]
    try:
        with sshsettings.login_slot(ssh_files(cluster).options[name]):
            done = subprocess.run(
                ssh, capture_output=True, text=True, timeout=seconds, stdin=subprocess.DEVNULL
            )
    except subprocess.TimeoutExpired:
        raise Unreachable(f"{name}: a new connection did not answer within {seconds:g} s") from None
    if done.returncode:
        said = (done.stderr.strip().splitlines() or [f"exited with {done.returncode}"])[-1]
        raise RemoteError(f"{name}: over a new connection: {said}")


def session(cluster: Cluster, name: str) -> Channel:
    """Open a bare session on the machine `name`, for a long-lived command. Raises OSError."""
    try:
        transport = lent.get(name) or _connected(cluster, name).transport
        channel: Channel = transport.open_session(timeout=deadlines.answering())
    except (OSError, EOFError, paramiko.SSHException) as error:
        raise Unreachable(f"{name}: unreachable over SSH: {error}") from error
    return channel


def each[T](names: Iterable[str], work: Callable[[str], T]) -> dict[str, T | OSError]:
    """Call `work(name)` for all machines at once. Return each machine's result, or the OSError that
    its call raised.
    """

    def guarded(name: str) -> T | OSError:
        try:
            return work(name)
        except OSError as error:
            return error

    names = list(names)
    with ThreadPoolExecutor(max_workers=max(1, len(names))) as pool:
        return dict(zip(names, pool.map(guarded, names), strict=True))
