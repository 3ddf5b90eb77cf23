"""What was found of a cluster that Standfast did not install."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from standfastctl.cluster.observed.seen import TopicSeen, TopicsSeen
from standfastctl.cluster.settings.protocol import PROTOCOL

TICK_MS = 3000  # ZooKeeper's default


@dataclass(frozen=True)
class Server:
    """A broker or a voter. `settings` are those in its file `config` and its arguments. `number`
    is the id in its data. `private`: it sees other files than the machine does. `volatile`: a boot
    may delete its data. `moves`: its log can be renamed into Standfast's folder. `unit` runs it
    alone; `supervised` says that this restarts it, also at a boot.
    """

    number: int | None
    config: str
    settings: Mapping[str, str]
    folders: Sequence[str]
    heap: str = ""
    private: bool = False
    volatile: bool = False
    moves: bool = False
    unit: str = ""
    supervised: bool = False

    @property
    def members(self) -> dict[int, list[str]]:
        """A voter's server.N lines: host, peer port, election port, and what follows."""
        lines = ((key.removeprefix("server."), at) for key, at in self.settings.items())
        return {int(n): at.partition(";")[0].split(":") for n, at in lines if n.isdecimal()}

    @property
    def client_port(self) -> int:
        """Where a voter takes clients without TLS; 0 if nowhere."""
        own = self.settings.get(f"server.{self.number}", "").partition(";")[2].rpartition(":")[2]
        port = self.settings.get("clientPort", own)
        return int(port) if port.isdecimal() else 0


@dataclass(frozen=True)
class Machine:
    """`servers` are by kind, kafka or zookeeper. `replicas` has the bytes of each, and the Unix
    time and the format of its first batch. `free` is the room for them. `disk` is the size and the
    room for Standfast's log, which is `occupied` if it has other files. `addresses` are what names
    resolve to there, and `sockets` the two ends of each connection.
    """

    servers: Mapping[str, Sequence[Server]]
    replicas: Mapping[str, tuple[int, float, int]]
    free: int
    disk: tuple[int, int]
    occupied: bool
    addresses: Mapping[str, Sequence[str]]
    sockets: Sequence[tuple[str, str]]


@dataclass(frozen=True)
class State:
    """A machine during an adoption: its `stage`, the kinds of old servers that are `running`, and
    those that were `recorded` at the start. `whole` says that the old log is where it was,
    `has_tree` that the old voter's data are, and `deployed` that Standfast's broker has run there.
    """

    stage: str
    running: Sequence[str]
    recorded: Mapping[str, Server]
    whole: bool
    has_tree: bool
    deployed: bool


@dataclass(frozen=True)
class Found:
    """The whole cluster; mappings are by machine. `versions` are the voters'. `nodes` is
    ZooKeeper's tree. `advertised` is each broker's "host:port", and `resolved` what the control
    node makes of that host. `settings` are a broker's effective ones, of which the `changed` are
    not Kafka's defaults. `positions` are the groups' offsets, as cluster.migration.facts has them.
    """

    machines: Mapping[str, Machine]
    versions: Mapping[str, str] = field(default_factory=dict)
    nodes: Mapping[str, Any] = field(default_factory=dict)
    advertised: Mapping[str, str] = field(default_factory=dict)
    resolved: Mapping[str, Sequence[str]] = field(default_factory=dict)
    settings: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    changed: frozenset[str] = frozenset()
    topics: TopicsSeen = field(default_factory=TopicsSeen)
    positions: Mapping[str, str | int] = field(default_factory=dict)

    def servers(self, kind: str) -> dict[str, Server]:
        """The brokers or the voters, by machine."""
        return {name: one for name, of in self.machines.items() for one in of.servers[kind]}

    @property
    def voter(self) -> Server:
        """Any voter: they agree on the members and the ports."""
        return next(iter(self.servers("zookeeper").values()))

    @property
    def ports(self) -> dict[str, int]:
        """The inventory's `ports`. The brokers' is known once `advertised` is."""
        _, peer, election, *_ = next(iter(self.voter.members.values()))
        at = min(self.advertised.values(), default="")
        found = {"kafka": int(at.rpartition(":")[2])} if at else {}
        found |= {"zookeeper": self.voter.client_port, "zookeeper_peer": int(peer)}
        return found | {"zookeeper_election": int(election)}

    @property
    def protocol(self) -> str:
        """What the brokers speak among themselves, such as 2.8-IV1."""
        return next(iter(self.settings.values()))[PROTOCOL]

    @property
    def sync_limit(self) -> int:
        """The seconds that Standfast's voters must wait for an old leader, which pings them twice
        in each of its ticks.
        """
        ticks = (of.settings.get("tickTime", TICK_MS) for of in self.servers("zookeeper").values())
        return 2 + -(-max(map(int, ticks)) // 2000)

    @property
    def sizes(self) -> dict[str, int]:
        """The bytes of each partition's largest replica, by "trades-0"."""
        every = (item for of in self.machines.values() for item in of.replicas.items())
        return {name: size for name, (size, _, _) in sorted(every, key=lambda item: item[1])}


def listable(topics: TopicsSeen) -> dict[str, TopicSeen]:
    """Return the topics that belong into an inventory: neither Kafka's own nor Standfast's."""
    return {n: of for n, of in topics.topics.items() if not n.startswith(("__", "standfast."))}
