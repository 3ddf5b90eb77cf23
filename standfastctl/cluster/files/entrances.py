"""Who may reach what on a machine: what templates/firewall/firewall.nft.j2 lets in."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from standfastctl.cluster.model import EXTERNAL, Cluster, Firewall, Monitor, PostgresqlSink
from standfastctl.cluster.networking import PROTOCOLS, opening

SSH = 22
LOOPBACK = "127.0.0.1"
FAMILIES = {4: "ip", 6: "ip6"}  # as nftables calls them
RULE = re.compile(r"saddr \{ (.+) \} (?:(tcp|udp) dport \{ (.+) \}|meta l4proto (\d+)) accept")


@dataclass(frozen=True)
class Entrance:
    """The `ports` of `protocol` that some networks may reach; `whose` labels them for people. A
    protocol other than TCP and UDP is given by its number, and has no ports.
    """

    whose: str
    networks: tuple[str, ...]
    ports: Sequence[int]
    protocol: str = "tcp"

    @property
    def families(self) -> Mapping[str, Sequence[str]]:
        """The networks by nftables' name for their family. A network inside another is dropped,
        because nftables refuses overlaps.
        """
        found: dict[str, list[str]] = {}
        every = {ipaddress.ip_network(text) for text in self.networks}
        for one in sorted(every, key=lambda n: (n.version, n)):
            if not any(one != other and _inside(one, other) for other in every):
                text = str(one[0]) if one.num_addresses == 1 else str(one)
                found.setdefault(FAMILIES[one.version], []).append(text)
        return found

    @property
    def match(self) -> str:
        """The protocol and the ports, as a rule of nftables matches them."""
        if not self.ports:
            return f"meta l4proto {self.protocol}"
        if isinstance(self.ports, range):
            return f"{self.protocol} dport {{ {self.ports[0]}-{self.ports[-1]} }}"
        return f"{self.protocol} dport {{ {', '.join(map(str, self.ports))} }}"

    def opens(self, protocol: str, port: int | None = None) -> bool:
        """Whether anybody comes in here with "tcp" or "udp" at `port`, or with another protocol,
        by name or number.
        """
        same = self.protocol == str(PROTOCOLS.get(protocol, protocol))
        return same and (not self.ports or port in self.ports)

    def admits(self, address: str, port: int) -> bool:
        """Whether a TCP connection from that address comes in here."""
        at = ipaddress.ip_network(address)
        within = any(_inside(at, ipaddress.ip_network(text)) for text in self.networks)
        return within and self.opens("tcp", port)


def _inside(
    one: ipaddress.IPv4Network | ipaddress.IPv6Network,
    other: ipaddress.IPv4Network | ipaddress.IPv6Network,
) -> bool:
    return one.version == other.version and one.subnet_of(other)  # type: ignore[arg-type]


def entrances(cluster: Cluster, wall: Firewall) -> list[Entrance]:
    """Return the entrances, which are the same on each node. An open port without a listener is
    harmless, and a voter may join or leave a machine while others still look for it there.
    """
    ports = cluster.ports
    asked = (*cluster.kafka_ports, *(of.quorum.port for of in cluster.quorums.values()))
    machines = (*(node.address for node in cluster.nodes.values()), *cluster.leaving)
    found = [
        Entrance(
            "the controllers", wall.controllers, (*ssh_ports(cluster, wall), *asked, ports.metrics)
        ),
        Entrance("the cluster's machines", machines, (*cluster.kafka_ports, *cluster.voter_ports)),
    ]
    internal = tuple(port for name, port in cluster.listeners.items() if name != EXTERNAL)
    if wall.clients:
        found.append(Entrance("the clients", wall.clients, internal))
    if wall.external and EXTERNAL in cluster.listeners:
        found.append(Entrance("the second network", wall.external, (ports.kafka_external,)))
    if producers := tuple(one.address for one in cluster.producers.values()):
        found.append(Entrance("the producers", producers, internal))
    if readers := (*(one.address for one in cluster.monitors.values()), *wall.monitoring):
        found.append(Entrance("the monitoring", readers, (ports.metrics,)))
    return found + _also(wall)


def of_monitor(cluster: Cluster, wall: Firewall, monitor: Monitor) -> list[Entrance]:
    """Every way into a monitor. Alertmanager listens on loopback alone: it can silence alerts."""
    shown = (monitor.ports["page"], monitor.ports["prometheus"])
    found = [Entrance("the controllers", wall.controllers, (*ssh_ports(cluster, wall), *shown))]
    if wall.monitoring:
        found.append(Entrance("the monitoring", wall.monitoring, shown))
    hosts = tuple(host.address for host in cluster.hosts.values())
    # The machine may be a sink's as well, under any name or address.
    if sinks := {s.port for s in cluster.sinks.values() if isinstance(s, PostgresqlSink)}:
        found.append(Entrance("the collectors", hosts, tuple(sorted(sinks))))
    return found + _also(wall)


def listens(cluster: Cluster, monitor: Monitor) -> str:
    """Return the address of a monitor's page and Prometheus. Neither authenticates its clients, so
    without a firewall they listen on loopback, to be reached over SSH.
    """
    return monitor.address if cluster.firewall else LOOPBACK


def _also(wall: Firewall) -> list[Entrance]:
    found = []
    for name, networks in wall.also.items():
        protocol, ports = opening(name)
        found.append(Entrance("the site's own", networks, ports, protocol))
    return found


def ssh_ports(cluster: Cluster, wall: Firewall) -> tuple[int, ...]:
    """Where sshd listens, as the inventory says."""
    return wall.ssh_ports or (cluster.ssh.port or SSH,)


def in_rules(text: str) -> list[Entrance]:
    """Read the entrances back from a rendered firewall.nft."""
    return [
        Entrance("", tuple(networks.split(", ")), _ports(ports), protocol or number)
        for networks, protocol, ports, number in RULE.findall(text)
    ]


def _ports(text: str) -> Sequence[int]:
    return opening(text)[1] if "-" in text else tuple(map(int, re.findall(r"\d+", text)))


def admitted(found: Iterable[Entrance], address: str, port: int) -> bool:
    """Whether a TCP connection from that address to that port comes in anywhere."""
    return any(entrance.admits(address, port) for entrance in found)
