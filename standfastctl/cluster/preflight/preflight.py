"""Check whether machines are fit for a deploy, whether they are bare or already in use.

Pure: each check returns findings on what was seen of a machine, with remedies. The checks that also
apply to a running cluster are in cluster.health.machines.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Literal

from standfastctl.cluster.files.hosts_file import with_machines
from standfastctl.cluster.files.layout import DATA, KAFKA, PROGRAMS, SPOOLS
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.health import machines as health
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.health.servers import broker_id
from standfastctl.cluster.inventory.check_unsupported import ADOPTING
from standfastctl.cluster.model import Cluster, Host, Machine, Monitor, Producer, Witness
from standfastctl.cluster.observed.look_at import PLACES
from standfastctl.cluster.observed.seen import Listener, MachineSeen
from standfastctl.cluster.plan.refused import Refusal
from standfastctl.cluster.preflight.listeners import cut_off
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.words import listed

TMP = "/tmp"
EXECUTABLE = (PROGRAMS, TMP)
UMASK = 0o022


@dataclass(frozen=True)
class Survey:
    """What only a preflight looks at on a machine (asking/survey.py).

    `noexec` lists the folders of EXECUTABLE that are mounted noexec. `installing` is the program
    that holds apt's or dpkg's lock; `interrupted` says that dpkg was interrupted. `namespaces` says
    why none can be created. `greeting` is the first line that a login shell prints. `selinux` is
    its mode, "" if it is off. `sockets` are the listeners by kind: tcp, udp and raw. `fapolicyd`
    says that it enforces its rules, and that none allows Standfast's programs. `denies_execmem`
    says that SELinux's boolean `allow_execmem` is off.
    """

    umask: int
    noexec: tuple[str, ...]
    installing: str
    interrupted: bool
    namespaces: str
    owns_address: bool
    greeting: str
    hosts_file: str
    selinux: str = ""
    denies_execmem: bool = False
    fapolicyd: bool = False
    sockets: Mapping[str, Sequence[Listener]] = field(default_factory=dict)


@dataclass(frozen=True)
class Seen:
    """A machine as a preflight sees it. `refusals` are the reasons to refuse a deploy there.
    `running` says whether Standfast already runs on any of the machines. `python` looked.
    """

    machine: MachineSeen
    survey: Survey
    refusals: tuple[Refusal, ...] = ()
    running: bool = False
    python: str = "python3"


Judge = Callable[[Cluster, Machine, Seen], list[Finding]]


# --- the machine ---


def runs_programs(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if Standfast's programs lie on a noexec mount, or a policy denies them."""
    if seen.survey.selinux == "enforcing" and seen.survey.denies_execmem:
        # A Java that a unit's script starts stays in the script's domain, and needs it there.
        return [Finding("SELinux's allow_execmem", "on", "off", "setsebool -P allow_execmem on")]
    if seen.survey.fapolicyd:
        remedy = "add the rules in docs/start/systems.md#fapolicyd"
        return [Finding(PROGRAMS, "programs can run there", "fapolicyd denies them", remedy)]
    return [
        Finding(path, "programs can run there", "mounted noexec", f"findmnt -T {path}; /etc/fstab")
        for path in seen.survey.noexec
        if path != TMP
    ]


def sandbox(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if a unit with PrivateUsers= and PrivateTmp= could not start."""
    if not seen.survey.namespaces:
        return []
    look = "sysctl user.max_user_namespaces: 0 forbids them to everybody"
    return [Finding("namespaces", "for the units' sandbox", seen.survey.namespaces, look)]


def address(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if the machine does not own the address that its servers listen at."""
    if seen.survey.owns_address:
        return []
    what = f"{_section(machine)}.{machine.name}.address"
    look = "ip -brief address; behind NAT the machine's own is wanted, that the others reach"
    return [Finding(what, "an address of this machine", f"{machine.address}, no own one", look)]


def _section(machine: Machine) -> str:
    kinds = {Host: "hosts", Witness: "witnesses", Monitor: "monitors", Producer: "producers"}
    return kinds.get(type(machine), "databases")


def large_enough(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if the disk is missing, or smaller than the inventory declares."""
    assert isinstance(machine, Host)
    return health.large_enough(cluster, machine, DATA, seen.machine)


def room(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return findings if the disk lacks room for the promise, or is nearly full."""
    return health.room(cluster, DATA, seen.machine)


def file_system(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if the file system might lose flushed data."""
    return health.file_system(DATA, seen.machine)


def spools(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return findings if the disk cannot hold a producer's spools, or might lose flushed data."""
    assert isinstance(machine, Producer)
    here, needed = seen.machine.disks[SPOOLS], machine.spool * len(machine.topics)
    look = f"mount a disk with ext4 or XFS at {SPOOLS}"
    found = [
        replace(one, look=look) if one.settable and one.found == here.kind else one
        for one in health.file_system(SPOOLS, seen.machine)
    ]
    if (room := here.free + here.used) < needed:
        expected = f"room for {len(machine.topics)} x {show_size(machine.spool)}"
        look += f", or lower producers.{machine.name}.spool"
        found.append(Finding(SPOOLS, expected, show_size(room), look))
    return found


# --- what is there already ---


def others(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding for each thing that a deploy would refuse to take over."""
    return [
        Finding(r.what.removeprefix(f"{machine.name}: "), r.new, r.old, f"{r.why}; {r.instead}")
        for r in seen.refusals
    ]


def data(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Find a broker's or a voter's data that are there before the first deploy. If the cluster runs
    already they are accepted: a reinstalled machine may have kept its disk.
    """
    if seen.running:
        return []
    found, meta = {}, seen.machine.meta_properties
    if meta and not seen.machine.set_of("kafka").installed:
        there = f"broker {broker_id(meta) or '?'} of cluster {meta.get('cluster.id', '?')}"
        found[KAFKA] = there
    voter, of = cluster.quorum.service, seen.machine.voter_cluster_id
    if seen.machine.myid and not seen.machine.set_of(voter).installed:
        whose = f"cluster {of}" if of else "some ensemble"
        found[PLACES[voter][0]] = f"voter {seen.machine.myid} of {whose}"
    look = f"whose are they? Take another machine, or move them away; {ADOPTING}"
    return [Finding(path, "no data", whose, look) for path, whose in found.items()]


def places(cluster: Cluster, machine: Machine) -> dict[int, str]:
    """The ports that others must reach on a machine, each with its service."""
    found = dict.fromkeys(
        cluster.voter_ports if machine.name in cluster.voters else (), cluster.quorum.service
    )
    kafka = dict.fromkeys(cluster.kafka_ports, "kafka")
    return {**found, **kafka} if isinstance(machine, Host) else found


# --- what a deploy takes as it is ---


def packages(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if dpkg was interrupted, so that apt refuses to install."""
    if not seen.survey.interrupted:
        return []
    remedy = "a deploy finishes that before it installs anything"
    return [Finding("dpkg", "all is configured", "it was interrupted", remedy)]


def installing(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if another program is installing packages right now."""
    if not (holder := seen.survey.installing):
        return []
    return [Finding("apt's lock is held by", "nobody", holder, "a deploy waits for it")]


def temporary(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if /tmp is mounted noexec."""
    if TMP not in seen.survey.noexec:
        return []
    why = "Java gets a place of its own for the libraries that it unpacks"
    return [Finding(TMP, "programs can run there", "mounted noexec", why)]


def umask(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if the umask is not 022."""
    if seen.survey.umask == UMASK:
        return []
    why = "a deploy sets the modes of its files itself"
    return [Finding("umask", f"{UMASK:04o}", f"{seen.survey.umask:04o}", why)]


def greeting(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if a login shell prints anything."""
    if not seen.survey.greeting:
        return []
    said = repr(seen.survey.greeting[:40])
    return [Finding("bash -l prints", "nothing", said, "Standfast asks without a log-in shell")]


def names(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if /etc/hosts gives a cluster machine other names or another address."""
    addresses = {name: m.address for name, m in cluster.machines.items()}
    lines = seen.survey.hosts_file.splitlines()
    after = with_machines(seen.survey.hosts_file, addresses).splitlines()
    odd = [line for line in lines if line not in after]
    why = "a deploy gives each machine a line of its own, and leaves the other names"
    return [Finding("/etc/hosts", "the machines alone", repr(odd[0]), why)] if odd else []


def listeners(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if the firewall would cut off one of the site's own services."""
    return cut_off(cluster, machine, seen.survey.sockets)


def selinux(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Return a finding if SELinux is on."""
    if not (mode := seen.survey.selinux):
        return []
    denials = "`ausearch -m avc -ts recent` shows"
    why = (
        f"Standfast has no policy module; if a unit fails, {denials} why"
        if mode == "enforcing"
        else f"it denies nothing; before you enforce it, {denials} what it would deny"
    )
    return [Finding("SELinux is", "", mode, f"{why}; see docs/start/systems.md#selinux")]


def same_files(mine: Iterable[FileSet], seen: MachineSeen) -> list[Finding]:
    """Return a finding if this controller renders other files than were deployed last. A second
    controller needs the first one's commit, inventory, passwords and archives.
    """
    staged = {service: here.staged for service, here in seen.sets.items() if here.staged}
    other = [s.service for s in mine if staged.get(s.service, s.fingerprint) != s.fingerprint]
    why = (
        "standfastctl plan names each difference; "
        "a second controller needs the same commit and inventory"
    )
    return [Finding(listed(other), "as they were deployed last", "others", why)] if other else []


@dataclass(frozen=True)
class Check:
    """A row of the preflight's table; `on` says which machines are checked."""

    group: str
    label: str
    judge: Judge
    on: Literal["all", "walled", "nodes", "hosts", "producers"] = "nodes"


CHECKS = (
    Check("machine", "the inventory's address", address, "all"),
    Check("machine", "programs run where they are put", runs_programs, "all"),
    Check("machine", "namespaces for the units' sandbox", sandbox),
    Check("machine", "clock synchronised", lambda c, m, s: health.synchronised(s.machine)),
    Check("machine", "disk as large as declared", large_enough, "hosts"),
    Check("machine", "room for what is promised", room, "hosts"),
    Check("machine", "ext4 or XFS, with barriers", file_system, "hosts"),
    Check("machine", "a disk fit for the spools", spools, "producers"),
    Check("there", "units, ports and places free", others, "all"),
    Check("there", "no data of another cluster", data),
    Check("noted", "packages can be installed", packages, "all"),
    Check("noted", "apt is free", installing, "all"),
    Check("noted", "programs run in /tmp", temporary),
    Check("noted", "one firewall", lambda c, m, s: health.other_firewalls(c, s.machine, m), "all"),
    Check("noted", "no listener cut off", listeners, "walled"),
    Check("noted", "SELinux is off", selinux, "all"),
    Check("noted", "files for others to read", umask),
    Check("noted", "a log-in shell that is silent", greeting),
    Check("noted", "a plain hosts file", names),
)
