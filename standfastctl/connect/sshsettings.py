"""How the machines are reached over SSH, read in one place for all three tools that connect.

OpenSSH itself reads the user's ssh_config and known_hosts. testinfra runs ssh; pyinfra and fabric
have readers of their own, which know no `Match` and no certificate authority, and take the rest in
two other ways. So these two get OpenSSH's answers, plain.
"""

from __future__ import annotations

import re
import subprocess
from collections import defaultdict
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from standfastctl.cluster.model import Cluster, Machine, Ssh
from standfastctl.errors import RefusedError, ToolError

SECONDS = 10  # for one answer of ssh
LONGEST_SOCKET = 90  # a socket's path has 107 bytes at most, and ssh adds 17 while it binds
DEFAULTS = ("~/.ssh/config", "/etc/ssh/ssh_config")
PUBLIC_KEYS = "cat /etc/ssh/ssh_host_*_key.pub"
Options = Mapping[str, Sequence[str]]  # an option of ssh_config, in lower case, and its values


@dataclass(frozen=True)
class Files:
    """An ssh_config for ssh itself, and one for paramiko, with the machines' keys.

    In both each machine is a `Host` by its name.
    """

    openssh: Path
    plain: Path
    known_hosts: Path


def write(cluster: Cluster, folder: Path) -> Files:
    """Write the files for all machines of `cluster` into `folder`. Raises OSError, with one
    sentence, where ssh cannot read what the inventory names.
    """
    files = Files(folder / "openssh", folder / "plain", folder / "known_hosts")
    files.openssh.write_text(_for_openssh(cluster.ssh, cluster.machines, folder))

    def read(name: str) -> tuple[str, str]:
        options = _options(files.openssh, name)
        return _for_paramiko(files.openssh, name, options), _keys(files.openssh, name, options)

    with ThreadPoolExecutor(max_workers=len(cluster.machines)) as pool:
        configs, keys = zip(*pool.map(read, cluster.machines), strict=True)
    files.plain.write_text("".join(configs))
    files.known_hosts.write_text("".join(keys))
    return files


def _for_openssh(ssh: Ssh, machines: Mapping[str, Machine], folder: Path) -> str:
    """The first value of an option holds: the inventory's, then what the user's file has for the
    machine's name, then what it has for the address.
    """
    if ssh.config and not ssh.config.is_file():
        raise RefusedError(f"ssh.config: there is no file {ssh.config}")
    lines = [f"Host {' '.join(machines)}", f"User {ssh.user}"]
    if ssh.port:
        lines.append(f"Port {ssh.port}")
    if ssh.known_hosts:
        lines.append('UserKnownHostsFile "{}"'.format(str(ssh.known_hosts).replace("%", "%%")))
    # ssh reads the file again once it knows the address: for `Host 10.0.0.*`.
    lines += ["CanonicalizeHostname yes", "Host *", "BatchMode yes", "StrictHostKeyChecking yes"]
    lines += ["ServerAliveInterval 2", "ServerAliveCountMax 4"]
    lines += [f'Include "{path}"' for path in ([ssh.config] if ssh.config else DEFAULTS)]
    for number, (name, machine) in enumerate(machines.items()):
        lines += [f"Host {name}", f"HostName {machine.address}"]
        # testinfra shares a connection only if this is set. Without it each command pays for a
        # login, and from far away a clock cannot be read within half a second.
        if len(socket := str(folder / str(number))) <= LONGEST_SOCKET:
            lines.append('ControlPath "{}"'.format(socket.replace("%", "%%")))
    return "\n".join(lines) + "\n"


def _options(config: Path, name: str) -> Options:
    found: dict[str, list[str]] = defaultdict(list)
    for line in _said("ssh", "-T", "-G", "-F", str(config), name).splitlines():
        option, _, value = line.partition(" ")
        found[option].append(value)
    return found


def _for_paramiko(config: Path, name: str, options: Options) -> str:
    address, port = options["hostname"][0], options["port"][0]
    lines = [f"Host {name}", f"HostName {address}", f"Port {port}", f"User {options['user'][0]}"]
    # Of a key that is not there paramiko would complain, whatever else is wrong.
    keys = [key for key in options["identityfile"] if "%" in key or Path(key).expanduser().exists()]
    lines += [f"IdentityFile {key}" for key in keys]
    lines += [f"IdentityAgent {agent}" for agent in options["identityagent"]]
    for jumps in options["proxyjump"]:
        *first, last = jumps.split(",")
        through = f"-J {','.join(first)} " if first else ""
        target = f"ssh://{last.removeprefix('ssh://')}"
        lines.append(f"ProxyCommand ssh -F {config} {through}-W [{address}]:{port} {target}")
    lines += [f"ProxyCommand {command}" for command in options["proxycommand"]]
    return "\n".join(lines) + "\n"


def _keys(config: Path, name: str, options: Options) -> str:
    """The lines of a known_hosts for one machine, its keys alone."""
    address, port = options["hostname"][0], options["port"][0]
    entry = address if port == "22" else f"[{address}]:{port}"
    files = " ".join([*options["userknownhostsfile"], *options["globalknownhostsfile"]]).split()
    there = [file for file in files if Path(file).is_file()]
    # As ssh has it: a key that is known without the port will do.
    names = options["hostkeyalias"] or dict.fromkeys((entry, address))
    found = [_known(known, there) for known in names]
    keys = next((keys for keys, _ in found if keys), [])
    if not keys and any(authority for _, authority in found):
        # paramiko knows no certificates: over a connection that ssh trusts, the machine tells.
        command = ["ssh", "-T", "-F", str(config), "-o", "ConnectTimeout=5", name, PUBLIC_KEYS]
        try:
            keys = re.findall(r"^((?:ssh|ecdsa)-\S+ \S+)", _said(*command), re.M)
        except OSError:
            return ""  # whoever connects says what is wrong
    return "".join(f"{entry} {key}\n" for key in keys)


def _known(name: str, files: Sequence[str]) -> tuple[list[str], bool]:
    """The keys, each "type base64", that known_hosts files have for a name, and whether they have a
    certificate authority for it.
    """
    found: dict[str, list[list[str]]] = {"": [], "@revoked": [], "@cert-authority": []}
    for file in files:
        for line in _said("ssh-keygen", "-F", name, "-f", file, fails=1).splitlines():
            marker, *words = line.split() if line.startswith("@") else ("", *line.split())
            if words[0] != "#":
                found[marker].append(words[1:3])
    keys = [" ".join(key) for key in found[""] if key not in found["@revoked"]]
    return keys, bool(found["@cert-authority"])


def _said(*command: str, fails: int = 0) -> str:
    """What a command prints; it may end with `fails` too. Raises OSError with what it says."""
    try:
        done = subprocess.run(
            command, capture_output=True, text=True, timeout=SECONDS, stdin=subprocess.DEVNULL
        )
    except subprocess.TimeoutExpired:
        raise ToolError(f"{command[0]} did not answer within {SECONDS} s") from None
    if done.returncode not in (0, fails):
        raise ToolError((done.stderr.strip().splitlines() or [f"{command[0]} failed"])[0])
    return done.stdout
