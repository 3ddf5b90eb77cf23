"""The shapes of what was seen of a cluster: plain data, which cluster.health judges.

Over 300 lines: it is the one list of these shapes.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from standfastctl.cluster.model import Cluster

NOT_ASKED = "was not asked"
# The complaint about a machine that nothing was ever deployed on.
BARE = "Standfast is not installed there"


# --- the cluster, over the voters' and the brokers' own protocols ---


@dataclass(frozen=True)
class VoterSeen:
    """What a voter reports. `state` is leader, follower, or "" if it does not serve; `trouble` may
    then say why. `members` are the voters in its configuration, as in Cluster.members. `synced` is
    a leader's count of voting followers in sync. `complaint` says why it could not be asked.
    """

    state: str = ""
    members: tuple[str, ...] = ()
    synced: int | None = None
    complaint: str = ""
    trouble: str = ""


@dataclass(frozen=True)
class LastStand:
    """A guardian's record of a last stand. It lasts until every partition has its copies back.

    `broker` is the id of the broker that takes, or took, writes alone. `since` is in Unix seconds.
    `topics` are those whose settings the guardian has not put back yet.
    """

    broker: int
    since: float
    topics: tuple[str, ...] = ()


@dataclass(frozen=True)
class Narrowed:
    """An operator's record of a narrowed ensemble (standfastd.ensemble.ensemble.Record).

    `voters` are the numbers of the voters that are left. `since` is in Unix seconds, and `by` names
    the operator. `epoch` and `zxid` are the last of the data that the ensemble began with.
    """

    voters: tuple[int, ...]
    since: float
    by: str
    epoch: int
    zxid: int


@dataclass(frozen=True)
class Registry:
    """What the voters hold of Kafka: live brokers by id as "host:port", and the active controller's
    id (Cluster.controller_ids). KRaft also has `fenced` brokers, which are registered but starting
    or silent, the level of each of its `features`, and the `unknown` types of its records.
    """

    brokers: Mapping[int, str] = field(default_factory=dict)
    cluster_id: str | None = None
    controller: int | None = None
    complaint: str = ""
    last_stand: LastStand | None = None
    fenced: frozenset[int] = frozenset()
    features: Mapping[str, int] = field(default_factory=dict)
    unknown: tuple[int, ...] = ()


@dataclass(frozen=True)
class BrokerSeen:
    """What a broker answers when it is asked itself: the brokers it knows, by id as "host:port"."""

    brokers: Mapping[int, str] = field(default_factory=dict)
    complaint: str = ""


@dataclass(frozen=True)
class Partition:
    """Broker ids: the leader (-1: none), all replicas (preferred first), the in-sync replicas."""

    leader: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]

    @property
    def behind(self) -> set[int]:
        """The replicas that are not in sync."""
        return set(self.replicas) - set(self.isr)


@dataclass(frozen=True)
class TopicSeen:
    """A topic's partitions in order, its effective `settings`, and those set on it (`own`)."""

    name: str
    partitions: tuple[Partition, ...]
    settings: Mapping[str, str] = field(default_factory=dict)
    own: Mapping[str, str] = field(default_factory=dict)

    @property
    def min_isr(self) -> int | None:
        """How many in-sync replicas a write needs; None if the setting could not be read."""
        value = self.settings.get("min.insync.replicas", "")
        return int(value) if value.isdigit() else None


@dataclass(frozen=True)
class TopicsSeen:
    """Every topic of the cluster, the internal ones included.

    `unset` says why the topics' settings could not be read; they are empty then. `grants` holds
    (principal, kind, name, operation) for each right of an application. `quotas` maps (principal,
    Kafka's name of the quota) to its limit. `passwords` names the users that have a password.
    """

    topics: Mapping[str, TopicSeen] = field(default_factory=dict)
    complaint: str = ""
    unset: str = ""
    grants: frozenset[tuple[str, str, str, str]] = frozenset()
    quotas: Mapping[tuple[str, str], int] = field(default_factory=dict)
    passwords: frozenset[str] = frozenset()


@dataclass(frozen=True)
class Position:
    """A group's next record in a partition. `host` is where the partition is assigned, if known.
    `since` is when the record was stored, in Unix seconds, if it could be fetched.
    """

    topic: str
    partition: int
    offset: int
    host: str = ""
    since: float | None = None

    def __str__(self) -> str:
        where = f", on {self.host}" if self.host else ""
        return f"{self.topic}/{self.partition}, offset {self.offset}{where}"


@dataclass(frozen=True)
class GroupSeen:
    """A consumer group's positions.

    `committed` has the next offset to read by topic and partition, where the group committed one.
    `waiting` is when (Unix seconds) its oldest unread record was stored; None where it read all.
    `held` has the offsets at which open transactions begin; no consumer gets what lies behind them.
    `behind` has the partitions whose next record is some seconds old, or cannot be fetched. The
    `members` are counted only if there are such partitions.
    """

    committed: Mapping[str, Mapping[int, int]] = field(default_factory=dict)
    waiting: float | None = None
    complaint: str = ""
    held: Mapping[str, Mapping[int, int]] = field(default_factory=dict)
    behind: tuple[Position, ...] = ()
    members: int | None = None

    @property
    def commits(self) -> bool:
        """Whether the group has committed any offset."""
        return any(self.committed.values())

    def offset(self, topic: str, partition: int) -> int:
        """The next offset to read. Without a commit that is the log's start (auto.offset.reset)."""
        return self.committed.get(topic, {}).get(partition, 0)


@dataclass(frozen=True)
class OffsetsSeen:
    """Offset and metadata of every commit: by group, then by topic and partition. `lag` has the
    unread records of the applications' groups; None where that is unknown.
    """

    commits: Mapping[str, Mapping[tuple[str, int], tuple[int, str]]] = field(default_factory=dict)
    complaint: str = ""
    lag: Mapping[str, int | None] = field(default_factory=dict)


@dataclass(frozen=True)
class Control:
    """What `standfastctl consumer` has decided for a consumer. It is paused if `paused_by` names
    somebody. The `rejected` versions were rolled back, the last of them to the version `back_to`.
    Times are Unix seconds, and only for display.
    """

    paused_by: str = ""
    paused_at: float = 0
    rejected: tuple[str, ...] = ()
    back_to: str = ""
    rolled_back_by: str = ""
    rolled_back_at: float = 0
    complaint: str = ""


@dataclass(frozen=True)
class OverridesSeen:
    """A broker's own dynamic settings: those that it was given while it ran."""

    settings: Mapping[str, str] = field(default_factory=dict)
    complaint: str = ""


# --- a machine, over SSH ---


@dataclass(frozen=True)
class FileSeen:
    """A file: SHA-256 (hexadecimal), permission bits, owner, and its text unless it is a secret."""

    digest: str
    mode: int
    owner: str
    text: str | None = None


@dataclass(frozen=True)
class SetSeen:
    """The sets of one service on one machine, each named by its fingerprint.

    `staged`, `current` and `good` are what its three links name. `started` is the set that its
    process started with. `running` is that too, or the set that a roll applied to it since.
    `files` maps a fingerprint to that set's files by name. `previous` is a consumer's last good
    set of another version.
    """

    staged: str | None = None
    current: str | None = None
    good: str | None = None
    running: str | None = None
    started: str | None = None
    files: Mapping[str, Mapping[str, FileSeen]] = field(default_factory=dict)
    previous: str | None = None

    @property
    def installed(self) -> bool:
        """Whether a deploy ever brought this service to the machine."""
        return bool(self.staged or self.current)


@dataclass(frozen=True)
class ProcessSeen:
    """A unit's main process; `open_files` is the soft limit (None: unlimited). `zk_threads` counts
    the threads through which a broker in ZooKeeper mode talks to controllers.
    """

    pid: int
    open_files: int | None
    oom_score_adj: int
    program: str
    zk_threads: int = 0


@dataclass(frozen=True)
class FolderSeen:
    """A directory's owner and permission bits."""

    owner: str
    mode: int


@dataclass(frozen=True)
class DiskSeen:
    """The file system under a directory, in bytes. `used` is the directory's share; `recent` is the
    part of `used` in files written within the last 24 hours. `inodes` is 0 if they have no limit.
    """

    size: int
    free: int
    used: int
    kind: str
    options: tuple[str, ...]
    recent: int = 0
    inodes: int = 0
    free_inodes: int = 0


@dataclass(frozen=True)
class GrowthSeen:
    """What a host's probe says of the last minutes: when its broker's disk is full, if that is
    within a day, and the topic that grows most, if one stands out.
    """

    forecast: str = ""
    topic: str = ""


@dataclass(frozen=True)
class Listener:
    """A listening TCP socket; `address` "*" means all. `program` and `pid` are set if known."""

    address: str
    port: int
    program: str = ""
    pid: int = 0


@dataclass(frozen=True)
class Sysctl:
    """A kernel setting, and whether this machine lets anybody change it."""

    value: str
    writable: bool


@dataclass(frozen=True)
class ClockSeen:
    """Seconds that a machine's clock is ahead of the controller's, give or take `uncertainty`."""

    offset: float
    uncertainty: float


@dataclass(frozen=True)
class AlarmSeen:
    """The last log line of an alarm's cause on a machine. `at` is in Unix seconds, by the machine's
    clock. `unit` wrote the line ("": a person). `over` says that the line ended the alarm.
    """

    cause: str
    sentence: str
    at: float
    unit: str = ""
    over: bool = False


@dataclass(frozen=True)
class FirewallSeen:
    """Our own table of nftables on a machine.

    `loaded` are its rules, "" where there are none. `meant` are the rules of the file in use, ""
    where they could not be tried. `enabled` says whether they are loaded at boot. `beside` names
    the other firewalls there.
    """

    loaded: str = ""
    meant: str = ""
    enabled: bool = False
    beside: tuple[str, ...] = ()

    @property
    def holds(self) -> bool:
        """Whether the current file's rules are in force, now and after a boot."""
        return self.enabled and self.as_meant

    @property
    def as_meant(self) -> bool:
        """Whether rules are loaded, and are not known to differ from the file in use."""
        return bool(self.loaded) and self.loaded == (self.meant or self.loaded)


@dataclass(frozen=True)
class MachineSeen:
    """A machine, as one look over SSH showed it (asking/look.py)."""

    container: str  # the kind of container; "" if it is none
    may_raise_limits: bool  # whether its init has CAP_SYS_RESOURCE
    most_open_files: int | None  # its init's own limit
    release: str  # Debian's codename
    python: str
    java: Mapping[str, str]  # the version that each running server has, by unit
    units: Mapping[str, Mapping[str, str]]  # systemd's properties, by unit
    sets: Mapping[str, SetSeen]  # by service
    links: Mapping[str, str | None]  # where each path leads; None where it is no link
    processes: Mapping[str, ProcessSeen]  # by unit
    folders: Mapping[str, FolderSeen]
    disks: Mapping[str, DiskSeen]
    listeners: tuple[Listener, ...]
    whole: frozenset[str]  # the archives that were unpacked completely
    sysctl: Mapping[str, Sysctl]
    meta_properties: Mapping[str, str]
    synchronised: bool
    can_synchronise: bool
    standfast: str = ""  # the version of Standfast's programs on it; "" without them
    myid: str = ""  # the number in its voter's data; "" without data
    voter_data: bool = True  # whether its voter has a snapshot or a transaction log
    voter_cluster_id: str = ""  # what a KRaft controller's disk was formatted for
    left_out: bool = False  # whether its voter waits for `standfastctl rejoin`
    replacing: bool = False  # whether `standfastctl replace` has begun on it, and not ended
    adoption: str = ""  # its cluster.plan.adoption.Stage
    monotonic: float = 0.0  # seconds since its boot: the clock of systemd's time stamps
    journal: tuple[Mapping[str, Any], ...] = ()  # the latest entries of rolls, the oldest first
    last_stand: LastStand | None = None  # what its guardian saw
    ensemble: Narrowed | None = None  # what `standfastctl last-stand` left on it
    alarms: tuple[AlarmSeen, ...] = ()  # the last line of each cause, for a day
    # The certificates of each identity, by the file's name.
    identities: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    firewall: FirewallSeen | None = None  # None where the inventory has none
    peers: tuple[tuple[str, int], ...] = ()  # who is connected from elsewhere, and to which port
    consumer_units: tuple[str, ...] = ()  # those installed, also where the inventory lacks them
    membership: str = ""  # its record of its cluster, for cluster.renewal.membership
    losses: tuple[str, ...] = ()  # its findings of lost records (standfastd.salvage.findings)
    damaged_segments: tuple[str, ...] = ()  # each with its damage, as the probe found it
    segments_wait: str = ""  # why their repair waits; without any, why the check fails
    older: str = ""  # why its start gate keeps the broker's disk from leading
    unfetched: tuple[str, ...] = ()  # in-sync replicas that its broker no longer fetches
    growth: GrowthSeen | None = None  # None where no probe measures it

    def set_of(self, service: str) -> SetSeen:
        """The sets of a service; an empty SetSeen where the machine has none."""
        return self.sets.get(service, SetSeen())

    def runs(self, unit: str) -> bool:
        """Whether systemd calls the unit active."""
        return self.units.get(unit, {}).get("ActiveState") == "active"

    def is_down(self, unit: str) -> bool:
        """Whether systemd says that the unit is not active. A unit that systemd did not report is
        not down, because a roll's gate is more lenient with a unit that is down.
        """
        return self.units.get(unit, {}).get("ActiveState", "active") != "active"

    def is_enabled(self, unit: str) -> bool:
        """Whether the unit starts at boot."""
        return self.units.get(unit, {}).get("UnitFileState") == "enabled"


@dataclass(frozen=True)
class Snapshot:
    """All that was seen of a cluster at about `at` (Unix seconds, the controller's clock). Mappings
    are by machine, but `groups` is by consumer, and `ends` has the high watermarks by topic and
    partition. `unasked` says why a machine could not be asked. `by` is the machine that asked the
    servers on behalf of a controller that has SSH only. `stalled` has the consumers' positions
    that were then watched, and did not move.
    """

    at: float
    voters: Mapping[str, VoterSeen]
    registry: Registry
    brokers: Mapping[str, BrokerSeen]
    topics: TopicsSeen
    machines: Mapping[str, MachineSeen] = field(default_factory=dict)
    unasked: Mapping[str, str] = field(default_factory=dict)
    groups: Mapping[str, GroupSeen] = field(default_factory=dict)
    ends: Mapping[str, Mapping[int, int]] = field(default_factory=dict)
    overrides: Mapping[str, OverridesSeen] = field(default_factory=dict)
    by: str = ""
    beside: Mapping[str, VoterSeen] = field(default_factory=dict)  # the voters of Cluster.beside
    stalled: frozenset[tuple[str, Position]] = frozenset()
    offsets: OffsetsSeen = OffsetsSeen(complaint=NOT_ASKED)
    controls: Mapping[str, Control] = field(default_factory=dict)  # by consumer

    @property
    def paused(self) -> frozenset[str]:
        """The consumers that are known to be paused."""
        return frozenset(name for name, control in self.controls.items() if control.paused_by)

    def control(self, consumer: str) -> Control:
        """Whether a consumer is paused or rolled back."""
        return self.controls.get(consumer, Control())

    def voters_of(self, cluster: Cluster, service: str) -> Mapping[str, VoterSeen]:
        """What the voters of one of `cluster.quorums` said."""
        return self.voters if service == cluster.quorum.service else self.beside

    def voter(self, name: str) -> VoterSeen:
        """What a machine's voter said."""
        return self.voters.get(name) or VoterSeen(complaint=NOT_ASKED)

    def broker(self, name: str) -> BrokerSeen:
        """What a host's broker said."""
        return self.brokers.get(name) or BrokerSeen(complaint=NOT_ASKED)

    def group(self, consumer: str) -> GroupSeen:
        """How far a consumer has read."""
        return self.groups.get(consumer) or GroupSeen(complaint=NOT_ASKED)

    def overridden(self, host: str) -> OverridesSeen:
        """The dynamic settings of a host's broker."""
        return self.overrides.get(host) or OverridesSeen(complaint=NOT_ASKED)

    def staged(self, host: str, service: str) -> str | None:
        """The staged set of a service on a host; None if there is none, or it was not seen."""
        return self.machines[host].set_of(service).staged if host in self.machines else None

    def served(self, service: str) -> bool:
        """Whether the service was ever healthy on one of the machines that were looked at."""
        return any(machine.set_of(service).good for machine in self.machines.values())

    def silence(self, name: str) -> str:
        """Why a machine could not be looked at; "" where it was."""
        return "" if name in self.machines else self.unasked.get(name, NOT_ASKED)


def texts(here: SetSeen, fingerprint: str | None) -> dict[str, str]:
    """Return a set's texts by file name. A secret's digest stands in for its text."""
    files = here.files.get(fingerprint or "", {})
    return {n: f.digest if f.text is None else f.text for n, f in files.items()}
