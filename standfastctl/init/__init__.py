"""`standfastctl init`: write a new project folder. It changes no machine."""

from __future__ import annotations

import ipaddress
import os
import re
import shlex
import socket
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import jinja2
import yaml

from standfastctl.cluster.inventory.check_unsupported import IPV6, IPV6_ADDRESS
from standfastctl.cluster.inventory.extend import as_text
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.inventory.strict_yaml import read
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.problems import InventoryError, shown
from standfastctl.cluster.reassignment import advice
from standfastctl.errors import RefusedError, ToolError, UsageError
from standfastctl.init.environment import add
from standfastctl.paths import HOME
from standfastctl.project import IGNORED, inventories

EXAMPLE = "inventory/production.example.yml"
COPIED = (EXAMPLE, "inventory/schema.json", "inventory/checks/test_example.py")
HANDLER = ("large_trades.py", "test_large_trades.py")
# Without --hosts. These addresses are reserved for documentation (RFC 5737): no machine has them.
PLACEHOLDERS = "192.0.2.11,192.0.2.12,192.0.2.13"
PLACEHOLDER_NETWORK = "192.0.2.0/24"
ARCHIVES = {"zookeeper": "build/dist/kafka-3.9.2.tar", "kraft": "build/dist/kafka-4.4.0.tar"}
NEXT = ("try large-trades", "preflight", "deploy", "verify")
SECONDS = 10  # for ssh to read its configuration
Machines = Sequence[tuple[str, str]]  # name and address


def main(
    folder: Path,
    hosts: str,
    witnesses: str,
    user: str,
    ssh_config: str,
    metadata: str = "",
    environment: str = "",
    adopt: bool = False,
) -> int:
    """Write the project, or add an `environment` to it; print the next steps, and return 0. Raises
    UsageError on a wrong option. Raises RefusedError if a file is in the way.
    """
    folder = folder.expanduser()
    if environment and not re.fullmatch(r"[a-z][a-z0-9-]{0,30}", environment):
        what = "must be up to 31 lower-case letters, digits and hyphens, such as staging"
        raise UsageError(f"--environment: {what}; is {shown(environment)}")
    if inventories(folder) and not environment:
        again = "name a new folder, or add to it with --environment NAME --hosts HOSTS"
        raise RefusedError(f"nothing was written: {folder} is a project already", again)
    if inventories(folder) and not hosts:
        raise UsageError("--environment needs --hosts in an existing project")
    if adopt and (not hosts or witnesses or metadata or inventories(folder)):
        what = "a new folder and --hosts with all of the cluster's machines, ZooKeeper's too"
        raise UsageError(f"--adopt takes {what}; neither --witnesses nor --metadata")
    if metadata and metadata not in ARCHIVES:
        raise UsageError(f"--metadata: must be {' or '.join(ARCHIVES)}, is {shown(metadata)}")
    brokers = _machines("--hosts", hosts or PLACEHOLDERS, "kafka")
    voters = _machines("--witnesses", witnesses, "witness")
    if len(voters) not in (0, 2):
        raise UsageError(f"--witnesses: give two or none, not {len(voters)}")
    if voters and not hosts:
        raise UsageError("--witnesses needs --hosts")
    config = Path(ssh_config).expanduser().resolve() if ssh_config else None
    if config and not config.is_file():
        raise UsageError(f"--ssh-config: there is no file {ssh_config}")
    machines = [*brokers, *voters]
    options = [_ssh_options(name, address, config) for name, address in machines]
    ssh = {"user": user} if user else {}
    if config:
        inside = config.is_relative_to(folder.resolve())
        ssh["config"] = str(config.relative_to(folder.resolve()) if inside else config)
    sources = {_source(address) for _, address in machines} if hosts else {None}
    controllers = sorted(filter(None, sources))
    ports = sorted({int(one["port"]) for one in options})
    voting = 5 if len(brokers) >= 5 and not voters else 3
    entries = _entries(brokers, voters, voting)
    if inventories(folder):
        wall = {"controllers": controllers, "ssh_ports": ports}
        own = {"name": environment, "metadata": metadata, "firewall": wall}
        add(folder, own | ({"ssh": ssh} if ssh else {}) | entries)
        return 0
    metadata, environment = metadata or "zookeeper", environment or "production"
    inventory = f"inventory/{environment}.yml"
    template = Path(__file__).with_name("production.yml.j2").read_text("utf-8")
    text = jinja2.Template(template, trim_blocks=True, keep_trailing_newline=True).render(
        environment=environment,
        ssh=_flow(ssh),
        controllers=controllers or [PLACEHOLDER_NETWORK],
        ports=ports,
        example=read(HOME / EXAMPLE),
        metadata=metadata,
        archive=ARCHIVES[metadata],
        machines={key: {n: _flow(one) for n, one in of.items()} for key, of in entries.items()},
    )
    copies = {name: (HOME / name).read_text("utf-8") for name in COPIED}
    for name in HANDLER:
        copies[f"app/{name}"] = Path(__file__).with_name(f"{name}.j2").read_text("utf-8")
    copies |= {f"roles/iostat/{name}": text for name, text in example_role().items()}
    files = {inventory: text, **copies, ".gitignore": IGNORED}
    base = _validate(files, inventory)
    if adopt:
        from standfastctl.init import running

        base = replace(base, ssh=replace(base.ssh, config=config))
        files[inventory] = running.inventory(base, yaml.safe_load(text))
        files = {name: files[name] for name in (inventory, *COPIED[:2], ".gitignore")}
    _write(folder, files)
    print(f"Created in {folder}:", *files, sep="\n  ")
    for line in advice.of_size(metadata, len(brokers), "init again with --metadata kraft"):
        print(line)
    steps = [] if folder.resolve() == Path.cwd() else [f"cd {shlex.quote(str(folder))}"]
    if adopt:
        print("Next:", *steps, "standfastctl adopt", sep="\n  ")
        return 0
    if not hosts:
        steps.append(f"# edit {inventory}: the hosts' addresses, and firewall.controllers")
    elif None in sources or any({"proxyjump", "proxycommand"} & one.keys() for one in options):
        steps.append(
            "# this machine has no direct route to every host: add the address that they see SSH\n"
            f"  # come from to firewall.controllers in {inventory}"
        )
    steps += [f"standfastctl {name}" for name in NEXT]
    print("Next:", *steps, sep="\n  ")
    print(
        "Then send a file. Its records wait in the spool until the cluster has them:",
        'export STANDFAST_IDENTITY="$(standfastctl identity feed)"',
        f"standfast feed --bootstrap {brokers[0][1]}:9092 --topic trades --csv trades.csv"
        " --key symbol --spool trades.spool",
        sep="\n  ",
    )
    return 0


def example_role() -> dict[str, str]:
    """Return the example role's files, by their paths in its folder."""
    top = Path(__file__).with_name("role")
    found = sorted(top.rglob("*.j2"))
    return {str(path.relative_to(top).with_suffix("")): path.read_text("utf-8") for path in found}


def _machines(option: str, text: str, stem: str) -> Machines:
    """Parse `name=address,address,…`. An address alone is named by `stem` and its position."""
    found = []
    for number, entry in enumerate(text.replace(",", " ").split(), 1):
        name, equals, address = entry.rpartition("=")
        try:
            ipaddress.IPv4Address(address)
        except ValueError:
            what = f"{shown(address)} is no IPv4 address, such as 10.0.0.11"
            what += f"; {IPV6}" * bool(IPV6_ADDRESS.search(address))
            raise UsageError(f"{option}: {what}") from None
        if equals and not re.fullmatch(r"[a-z0-9][a-z0-9.-]*", name):
            raise UsageError(
                f"{option}: {entry}: a name has lower-case letters, digits and hyphens"
            )
        found.append((name or f"{stem}{number}", address))
    return found


def _entries(brokers: Machines, voters: Machines, voting: int) -> dict[str, dict[str, Any]]:
    """Return the sections `hosts` and `witnesses`. The first `voting` hosts vote."""
    names = [name for name, _ in (*brokers, *voters)]
    if twice := [name for name in names if names.count(name) > 1]:
        raise UsageError(f"two machines are named {twice[0]}: give each its own name")
    hosts = {
        name: {"address": address, "broker_id": n} | ({"voter_id": n} if n <= voting else {})
        for n, (name, address) in enumerate(brokers, 1)
    }
    witnesses = {
        name: {"address": address, "voter_id": n}
        for n, (name, address) in enumerate(voters, voting + 1)
    }
    return {"hosts": hosts} | ({"witnesses": witnesses} if witnesses else {})


def _ssh_options(name: str, address: str, config: Path | None) -> dict[str, str]:
    """Return what ssh's configuration has for a machine, by its name and then by its address."""
    command = ["ssh", "-T", "-G", *(["-F", str(config)] if config else [])]
    command += ["-o", f"HostName={address}", "-o", "CanonicalizeHostname=yes", name]
    try:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS
        )
    except FileNotFoundError:
        raise ToolError("ssh is not installed: install OpenSSH's client") from None
    except subprocess.TimeoutExpired:
        raise ToolError(f"ssh -G {name} did not answer within {SECONDS} s") from None
    if done.returncode:
        raise ToolError(f"ssh cannot read its configuration: {done.stderr.strip()}")
    return dict(line.partition(" ")[::2] for line in done.stdout.splitlines())


def _source(address: str) -> str | None:
    """Return this machine's address on its route to `address`, or None without a route."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect((address, 22))  # for UDP this only looks up the route
        except OSError:
            return None
        source = str(probe.getsockname()[0])
    return None if ipaddress.IPv4Address(source).is_loopback else source


def _flow(entry: dict[str, Any]) -> str:
    return as_text(entry).strip()


def _validate(files: Mapping[str, str], inventory: str) -> Cluster:
    """Return the cluster. Raises UsageError unless it passes the checks of every other command."""
    with tempfile.TemporaryDirectory() as trial:
        _write(Path(trial), files)
        try:
            return load(Path(trial, inventory), Path(trial))
        except InventoryError as error:
            raise UsageError(
                "\n".join([*map(str, error.problems), "nothing was written"])
            ) from None


def _write(folder: Path, files: Mapping[str, str]) -> None:
    """Write all of the files, or none. Raises OSError."""
    paths = {folder / name: text for name, text in files.items()}
    taken = {path for path in paths if os.path.lexists(path)}
    taken |= {up for path in paths for up in path.parents if up.exists() and not up.is_dir()}
    if taken:
        names = ", ".join(sorted(map(str, taken)))
        raise RefusedError(f"nothing was written; in the way: {names}\nnext: name a new folder")
    written = []
    try:
        for path, text in paths.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            with path.open("x", encoding="utf-8") as file:
                written.append(path)
                file.write(text)
    except BaseException:
        for path in written:
            path.unlink()
        raise
