"""Whether machines are fit to be deployed on, before anything is there; also where all of it runs.

Pure: what was seen of a machine is answered with findings, each with what to do. What holds for a
running cluster as well is judged by cluster.health.machines.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Literal

from cluster.files.hosts_file import with_machines
from cluster.files.layout import DATA, KAFKA, PROGRAMS, ZOOKEEPER
from cluster.files.render import FileSet
from cluster.health import machines as health
from cluster.health.finding import Finding
from cluster.model import Cluster, Host, Machine, Witness
from cluster.observed.seen import MachineSeen
from cluster.plan.refused import Refusal
from cluster.words import listed

TMP = "/tmp"
EXECUTABLE = (PROGRAMS, TMP)
UMASK = 0o022


@dataclass(frozen=True)
class Survey:
    """What only a preflight looks at on a machine (asking/survey.py).

    `noexec` are those folders of EXECUTABLE where nothing can be run; `installing` is the program
    that holds apt's or dpkg's lock, and `interrupted` whether dpkg was; `namespaces` is why there
    are none, `greeting` the first line that a log-in shell prints.
    """

    umask: int
    noexec: tuple[str, ...]
    installing: str
    interrupted: bool
    namespaces: str
    owns_address: bool
    greeting: str
    hosts_file: str


@dataclass(frozen=True)
class Seen:
    """A machine as a preflight sees it; `refusals` are what a deploy would be refused for there,
    `running` is whether Standfast runs on any of the machines already.
    """

    machine: MachineSeen
    survey: Survey
    refusals: tuple[Refusal, ...] = ()
    running: bool = False


Judge = Callable[[Cluster, Machine, Seen], list[Finding]]


# --- the machine ---


def packages(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """apt can install something."""
    if seen.survey.interrupted:
        return [Finding("dpkg", "all is configured", "it was interrupted", "dpkg --configure -a")]
    return []


def runs_programs(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Programs can run where they are put."""
    return [
        Finding(path, "programs can run there", "mounted noexec", f"findmnt -T {path}; /etc/fstab")
        for path in seen.survey.noexec
        if path != TMP
    ]


def sandbox(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """A unit with PrivateUsers= and PrivateTmp= can start."""
    if not seen.survey.namespaces:
        return []
    look = "sysctl user.max_user_namespaces: 0 forbids them to everybody"
    return [Finding("namespaces", "for the units' sandbox", seen.survey.namespaces, look)]


def address(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """The inventory's address is the machine's own: its servers listen there."""
    if seen.survey.owns_address:
        return []
    what = f"{_section(machine)}.{machine.name}.address"
    look = "ip -brief address; behind NAT the machine's own is wanted, that the others reach"
    return [Finding(what, "an address of this machine", f"{machine.address}, no own one", look)]


def _section(machine: Machine) -> str:
    kinds = {Host: "hosts", Witness: "witnesses"}
    return kinds.get(type(machine), "databases")


def large_enough(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """The disk is as the inventory declares it."""
    assert isinstance(machine, Host)
    return health.large_enough(cluster, machine, DATA, seen.machine)


def room(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """The disk has room for what is promised."""
    return health.room(cluster, DATA, seen.machine)


def file_system(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """The file system keeps what was flushed."""
    return health.file_system(DATA, seen.machine)


# --- what is there already ---


def others(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Nothing that a deploy would refuse to take over."""
    return [
        Finding(r.what.removeprefix(f"{machine.name}: "), r.new, r.old, f"{r.why}; {r.instead}")
        for r in seen.refusals
    ]


def data(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """No data lie there before the first deploy. A machine that was installed anew, its disk kept,
    is welcome back to a cluster that runs.
    """
    if seen.running:
        return []
    found, meta = {}, seen.machine.meta_properties
    if meta and not seen.machine.set_of("kafka").installed:
        there = f"broker {meta.get('broker.id', '?')} of cluster {meta.get('cluster.id', '?')}"
        found[KAFKA] = there
    if seen.machine.myid and not seen.machine.set_of("zookeeper").installed:
        found[ZOOKEEPER] = f"voter {seen.machine.myid} of some ensemble"
    look = "whose are they? Move them away, or take another machine"
    return [Finding(path, "no data", whose, look) for path, whose in found.items()]


def places(cluster: Cluster, machine: Machine) -> dict[int, str]:
    """The ports that others must reach on a machine, each with its service."""
    found = dict.fromkeys(
        cluster.voter_ports if machine.name in cluster.voters else (), "zookeeper"
    )
    kafka = dict.fromkeys(cluster.kafka_ports, "kafka")
    return {**found, **kafka} if isinstance(machine, Host) else found


# --- what a deploy takes as it is ---


def installing(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Nobody installs packages right now."""
    if not (holder := seen.survey.installing):
        return []
    return [Finding("apt's lock is held by", "nobody", holder, "a deploy waits for it")]


def temporary(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Programs can run in /tmp."""
    if TMP not in seen.survey.noexec:
        return []
    why = "Java gets a place of its own for the libraries that it unpacks"
    return [Finding(TMP, "programs can run there", "mounted noexec", why)]


def umask(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """Files are for others to read."""
    if seen.survey.umask == UMASK:
        return []
    why = "a deploy sets the modes of its files itself"
    return [Finding("umask", f"{UMASK:04o}", f"{seen.survey.umask:04o}", why)]


def greeting(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """A log-in shell prints nothing."""
    if not seen.survey.greeting:
        return []
    said = repr(seen.survey.greeting[:40])
    return [Finding("bash -l prints", "nothing", said, "Standfast asks without a log-in shell")]


def names(cluster: Cluster, machine: Machine, seen: Seen) -> list[Finding]:
    """/etc/hosts has no machine of the cluster on a line with other names, or another address."""
    addresses = {name: m.address for name, m in cluster.machines.items()}
    lines = seen.survey.hosts_file.splitlines()
    after = with_machines(seen.survey.hosts_file, addresses).splitlines()
    odd = [line for line in lines if line not in after]
    why = "a deploy gives each machine a line of its own, and leaves the other names"
    return [Finding("/etc/hosts", "the machines alone", repr(odd[0]), why)] if odd else []


def same_files(mine: Iterable[FileSet], seen: MachineSeen) -> list[Finding]:
    """A deploy from here would bring the files that were deployed last: on a second controller, the
    commit, the inventory, the passwords and the archives are the first one's.
    """
    staged = {service: here.staged for service, here in seen.sets.items() if here.staged}
    other = [s.service for s in mine if staged.get(s.service, s.fingerprint) != s.fingerprint]
    why = "fab plan names each difference; a second controller needs the same commit and inventory"
    return [Finding(listed(other), "as they were deployed last", "others", why)] if other else []


@dataclass(frozen=True)
class Check:
    """A row of the table; `on` are the machines that have it."""

    group: str
    label: str
    judge: Judge
    on: Literal["nodes", "hosts"] = "nodes"


CHECKS = (
    Check("machine", "a release with its Python", lambda c, m, s: health.versions(s.machine)),
    Check("machine", "packages can be installed", packages),
    Check("machine", "the inventory's address", address),
    Check("machine", "programs run where they are put", runs_programs),
    Check("machine", "namespaces for the units' sandbox", sandbox),
    Check("machine", "clock synchronised", lambda c, m, s: health.synchronised(s.machine)),
    Check("machine", "disk as large as declared", large_enough, "hosts"),
    Check("machine", "room for what is promised", room, "hosts"),
    Check("machine", "ext4 or XFS, with barriers", file_system, "hosts"),
    Check("there", "units, ports and places free", others),
    Check("there", "no data of another cluster", data),
    Check("noted", "apt is free", installing),
    Check("noted", "programs run in /tmp", temporary),
    Check("noted", "one firewall", lambda c, m, s: health.other_firewalls(c, s.machine)),
    Check("noted", "files for others to read", umask),
    Check("noted", "a log-in shell that is silent", greeting),
    Check("noted", "a plain hosts file", names),
)
