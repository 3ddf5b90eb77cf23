"""The identity of each program: its key, the authority that signs it, and who may read it.

There are two authorities. Everybody trusts the cluster's. Kafka also trusts the applications', but
the voters do not: any client of ZooKeeper may read all that it holds, and no application has any
business with a KRaft controller.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from standfastctl.cluster.model import (
    CONTROLLER,
    RELAY,
    RELAY_UNIT,
    Cluster,
    Host,
    Managed,
    Monitor,
    Producer,
)
from standfastctl.cluster.settings import migration
from standfastctl.cluster.settings.values import FEED

CLUSTER, APPLICATIONS = "cluster", "applications"
OWN = "identity.pem"  # an identity's key and certificate, in one file: they change together
SERVERS = "ca.crt"  # the authority of the servers' certificates
CLIENTS = "clients.crt"  # the authorities of a broker's clients, and of both ends of a scrape
MONITORING = "monitoring"  # the identity that reads the metrics
BELIEVE_BOTH = ("kafka", "metrics", MONITORING)


@dataclass(frozen=True)
class Identity:
    """A key and its certificate. `name` is its folder's name, and `common` its subject's CN. `user`
    runs the programs that use it. `address` is where they serve, or "" for pure clients.
    `restarts` is a unit that reads the files only once, and is restarted whenever they change.

    `names` are the other DNS names and addresses that its certificate must have; with None, any DNS
    names will do. `default_name` is issued too, but not demanded: earlier releases left it out.
    """

    name: str
    common: str
    cluster: str
    user: str
    address: str = ""
    authority: str = CLUSTER
    restarts: str = ""
    names: tuple[str, ...] | None = None
    default_name: str = ""

    @property
    def alt_names(self) -> tuple[str, ...]:
        """The addresses and DNS names that a new certificate gets."""
        every = (self.address, self.default_name, *(self.names or ()))
        return tuple(dict.fromkeys(filter(None, every)))

    @property
    def subject(self) -> str:
        """The subject, as Kafka and ZooKeeper write it."""
        return subject(self.cluster, self.common, self.authority)

    @property
    def believed(self) -> dict[str, tuple[str, ...]]:
        """The trust files beside the key, each with the names of the authorities in it."""
        brokers = {CLIENTS: (CLUSTER, APPLICATIONS)} if self.name in BELIEVE_BOTH else {}
        return {SERVERS: (CLUSTER,), **brokers}


def subject(cluster: str, common: str, authority: str = CLUSTER) -> str:
    """The subject of a certificate, the most specific part first. ZooKeeper and Kafka compare it
    letter by letter.
    """
    unit = f"OU={APPLICATIONS}," if authority == APPLICATIONS else ""
    return f"CN={common},{unit}O={cluster}"


def of_machine(cluster: Cluster, node: Managed) -> list[Identity]:
    """The identities that a machine holds.

    A node's root has the operator's identity: root on a voter or a broker can change all that these
    hold anyway. All brokers share one subject, since each must change nodes in ZooKeeper that
    another one made.
    """
    if isinstance(node, Monitor):
        return [replace(application(cluster, MONITORING), user="standfast-monitor")]
    # The applications' authority signs this one: the cluster's would let its key open ZooKeeper.
    user = "standfast-metrics"
    metrics = Identity("metrics", "metrics", cluster.name, user, node.address, APPLICATIONS)
    if isinstance(node, Producer):
        own = application(cluster, node.name)
        return [replace(own, name=RELAY, user="standfast-relay", restarts=RELAY_UNIT), metrics]
    found = [Identity("root", "operator", cluster.name, "root")]
    if node.name in cluster.voters:
        found += [Identity(one, one, cluster.name, one, node.address) for one in cluster.quorums]
        if cluster.beside:
            found.append(
                Identity(migration.IDENTITY, "kafka", cluster.name, CONTROLLER, node.address)
            )
    if isinstance(node, Host):
        found.append(broker(cluster, node))
        found += [application(cluster, name) for name in cluster.consumers]
    return [*found, metrics]


def broker(cluster: Cluster, host: Host) -> Identity:
    """The identity of a host's broker. A company's signer is asked only for the names that the
    inventory states: its policy may refuse the host's own. While there are none, it may add any.
    """
    plain = Identity("kafka", "kafka", cluster.name, "kafka", host.address)
    names = tuple(filter(None, (*(host.names or ()), host.external_host)))
    if host.names is not None:
        return replace(plain, names=names)
    if cluster.security and cluster.security.sign:
        return replace(plain, names=names or None)
    return replace(plain, names=names, default_name=host.name)


def operator(cluster: Cluster) -> Identity:
    """Return the identity of the operator on the controller."""
    return Identity("operator", "operator", cluster.name, "")


def principal(cluster: Cluster, name: str) -> str:
    """Return an application's principal in Kafka."""
    shown = name if name in cluster.password_files else application(cluster, name).subject
    return f"User:{shown}"


def applications(cluster: Cluster) -> list[str]:
    """Every application that the inventory knows: the feed, the consumers, the user's own, the
    producers' relays, and the monitoring.
    """
    return [FEED, *cluster.consumers, *cluster.applications, *cluster.producers, MONITORING]


def application(cluster: Cluster, name: str) -> Identity:
    """The identity of one of applications(). Kafka denies a revoked name for ever, so its successor
    gets another: after feed comes feed.2.
    """
    revoked = cluster.security.revoked if cluster.security else ()
    names = (name, *(f"{name}.{number}" for number in range(2, len(revoked) + 2)))
    common = next(one for one in names if one not in revoked)
    return Identity(name, common, cluster.name, "standfast", authority=APPLICATIONS)
