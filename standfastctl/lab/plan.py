"""What the lab is to be: its machines, read from the inventory, and every name derived from it."""

import ipaddress
import re
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from standfastctl.cluster.inventory.extend import merged
from standfastctl.cluster.problems import InventoryError
from standfastctl.cluster.sizes import parse_size
from standfastctl.lab.shell import Usage
from standfastctl.paths import PROJECT

CACHE = Path("/var/cache/standfast")  # images and packages: every checkout uses the same
USER = "ops"
DEFAULT_DISK = "4GB"
SECURITY_MODULES = ("apparmor", "selinux")
RESERVED = ("lab", "image", "ssh", "forwarding", "bridge", "uplink", "lo", "all", "default")
# RFC 2544 sets 198.18.0.0/15 aside for test networks, so it is nobody's. The hosts live in its
# first half; the second holds the pairs of addresses that lead from a lab to this machine.
HOSTS_NETWORK = ipaddress.IPv4Network("198.18.0.0/16")


@dataclass(frozen=True)
class Machine:
    """One host: its name, its address, the size in bytes of the file system on its disk,
    whether it is as lab/hardened.py makes one, whether it may begin with Java installed, and
    whether it is as lab/foreign.py makes one. `guest` is the security module of a host that has a
    kernel of its own (lab/guest.py), else "".
    """

    name: str
    address: ipaddress.IPv4Address
    disk: int
    hardened: bool = False
    java: bool = True
    foreign: bool = False
    guest: str = ""

    @property
    def door(self) -> tuple[str, int]:
        """The address and the port of its sshd."""
        if self.hardened:
            return str(self.address + 100), 2222
        return str(self.address), 22


@dataclass(frozen=True)
class Plan:
    """A lab. Every name on this machine begins with the lab's, so nothing need be remembered."""

    name: str
    machines: tuple[Machine, ...]
    folder: Path  # keys, ssh_config, disks and consoles of this lab
    source: str  # the inventory, as the user named it
    databases: tuple[ipaddress.IPv4Address, ...] = ()

    @property
    def title(self) -> str:
        """The name of the lab's own namespace, control group and nftables table."""
        return f"{self.name}-lab"

    @property
    def state(self) -> Path:
        """Mount points and SSH's sockets; gone when the lab is down."""
        return Path("/run") / self.title

    @property
    def uplink(self) -> str:
        """The end of the cable to this machine's own network that lies outside the lab."""
        return f"{self.name}-up"

    @property
    def network(self) -> ipaddress.IPv4Network:
        return ipaddress.IPv4Network(f"{self.machines[0].address}/24", strict=False)

    @property
    def controller(self) -> ipaddress.IPv4Address:
        return self.network[1]

    @property
    def uplink_addresses(self) -> tuple[ipaddress.IPv4Address, ipaddress.IPv4Address]:
        """The cable's two ends: this machine's, the lab's."""
        third = self.network.network_address.packed[2]
        pair = ipaddress.IPv4Network(f"198.19.{third}.0/30")
        return pair[1], pair[2]

    def title_of(self, host: str) -> str:
        """The name of a host's network namespace, and of its machine."""
        return f"{self.name}-{host}"

    def disk_of(self, host: str) -> Path:
        return self.folder / "disks" / f"{host}.img"

    def layer_of(self, host: str) -> Path:
        """Return the link to the layer of a host that did not begin as a bare Debian."""
        return self.disk_of(host).with_suffix(".layer")

    def console_of(self, host: str) -> Path:
        return self.folder / f"{host}.console.log"

    def machine(self, host: str) -> Machine:
        for machine in self.machines:
            if machine.name == host:
                return machine
        names = ", ".join(machine.name for machine in self.machines)
        raise Usage(host, f"is no host of the lab {self.name}: it has {names}")


def load(path: str | Path) -> Plan:
    """Read the lab out of an inventory; LabError names the first key that is wrong."""
    source = str(path)
    try:
        inventory = merged(Path(path)).tree
    except InventoryError as error:
        raise Usage(source, str(error.problems[0])) from None
    return _plan(inventory, source)


def _plan(inventory: dict[str, Any], source: str) -> Plan:
    name = inventory.get("lab")
    if name is None:
        raise Usage(source, "has no `lab:`, so its hosts are not a lab's and are left alone")
    # No hyphen, so that one lab's names never begin with another's; 15 characters for a link.
    if not isinstance(name, str) or not re.fullmatch(r"[a-z][a-z0-9]{0,11}", name):
        raise Usage(f"{source}: lab", f"must be 1 to 12 lower-case letters and digits, is {name!r}")
    promise = inventory.get("promise")
    default = promise.get("disk") if isinstance(promise, dict) else None
    machines: list[Machine] = []
    for section in ("hosts", "witnesses", "databases", "monitors", "producers"):
        entries = inventory.get(section) or {}
        if not isinstance(entries, dict):
            raise Usage(f"{source}: {section}", "must be a mapping of hosts")
        for host, entry in entries.items():
            disk = default if section == "hosts" else None
            machine = _machine(f"{source}: {section}.{host}", str(host), entry, disk)
            if section == "monitors" and host in (inventory.get("databases") or {}):
                continue
            for other in machines:
                if machine.name == other.name or machine.address == other.address:
                    raise Usage(
                        f"{source}: {section}.{host}",
                        f"name or address is taken by {other.name} ({other.address})",
                    )
            machines.append(replace(machine, java=section != "producers"))
    if not machines:
        raise Usage(f"{source}: hosts", "names no host")
    hardened = inventory.get("hardened")
    if hardened not in (None, *(machine.name for machine in machines)):
        raise Usage(f"{source}: hardened", f"must be a host, is {hardened!r}")
    foreign, names = inventory.get("foreign"), [machine.name for machine in machines]
    foreign = [] if foreign is None else foreign
    if not isinstance(foreign, list) or any(host not in names for host in foreign):
        raise Usage(f"{source}: foreign", f"must be a list of hosts, is {foreign!r}")
    machines = [
        replace(machine, hardened=machine.name == hardened, foreign=machine.name in foreign)
        for machine in machines
    ]
    if (guest := inventory.get("guest")) is not None:
        machines = _with_guest(f"{source}: guest", guest, machines)
    ssh = inventory.get("ssh")
    config = ssh.get("config") if isinstance(ssh, dict) else None
    folder = (PROJECT / (str(config) if config else "build/lab/ssh_config")).parent
    databases = (one.address for one in machines if one.name in (inventory.get("databases") or {}))
    plan = Plan(name, tuple(machines), folder, source, tuple(databases))
    for machine in machines:
        if machine.address not in plan.network or machine.address.packed[3] in (0, 1, 255):
            raise Usage(
                f"{source}: {machine.name}.address",
                f"must lie in the lab's network {plan.network} and not be {plan.controller}, "
                f"the controller's, is {machine.address}",
            )
    return plan


def _with_guest(place: str, guest: object, machines: list[Machine]) -> list[Machine]:
    for one in machines:
        for module in SECURITY_MODULES:
            if guest == {one.name: module} and not (one.hardened or one.foreign):
                return [replace(m, guest=module) if m is one else m for m in machines]
    modules = " or ".join(SECURITY_MODULES)
    raise Usage(place, f"must map one host, not hardened or foreign, to {modules}, is {guest!r}")


def _machine(place: str, name: str, entry: object, default_disk: object) -> Machine:
    if name in RESERVED or not re.fullmatch(r"[a-z][a-z0-9-]{0,14}", name):
        raise Usage(
            place,
            "a host's name must be 1 to 15 lower-case letters, digits and hyphens, and none of "
            + ", ".join(RESERVED),
        )
    if not isinstance(entry, dict):
        raise Usage(place, "must be a mapping with an `address:`")
    try:
        address = ipaddress.IPv4Address(str(entry.get("address")))
    except ValueError:
        raise Usage(
            f"{place}.address", f"must be an IPv4 address, is {entry.get('address')!r}"
        ) from None
    if address not in HOSTS_NETWORK:
        raise Usage(
            f"{place}.address",
            f"must lie in {HOSTS_NETWORK}, which is set aside for tests, is {address}",
        )
    size = entry.get("disk") or default_disk or DEFAULT_DISK
    try:
        disk = parse_size(size)
    except ValueError:
        raise Usage(f"{place}.disk", f"must be a size such as 2GB, is {size!r}") from None
    if disk < 10**9:
        raise Usage(f"{place}.disk", f"must be at least 1GB, is {disk} bytes")
    return Machine(name, address, disk)
