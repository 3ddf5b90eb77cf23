"""Which identity each program has: whose key, signed by whom, and read by whom.

Two authorities sign. The cluster's own is believed by everybody; that of the applications by Kafka
alone, since whoever may connect to ZooKeeper may read all that it holds.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from cluster.model import Cluster, Host, Monitor, Node
from cluster.settings.values import FEED

CLUSTER, APPLICATIONS = "cluster", "applications"
OWN = "identity.pem"  # an identity's key and certificate, in one file: they change together
SERVERS = "ca.crt"  # who signs the servers' certificates
CLIENTS = "clients.crt"  # who signs those of a broker's clients, and of both ends of a scrape
MONITORING = "monitoring"  # who reads the metrics
BELIEVE_BOTH = ("kafka", "metrics", MONITORING)


@dataclass(frozen=True)
class Identity:
    """A key and its certificate. `name` is that of its folder, `common` the subject's; `user` runs
    the programs that have it; `address` is where they serve, "" where they are clients alone.
    """

    name: str
    common: str
    cluster: str
    user: str
    address: str = ""
    authority: str = CLUSTER

    @property
    def subject(self) -> str:
        """As Kafka and ZooKeeper write it."""
        return subject(self.cluster, self.common, self.authority)

    @property
    def believed(self) -> dict[str, tuple[str, ...]]:
        """The files beside the key: the authorities whose certificates are believed, by name."""
        brokers = {CLIENTS: (CLUSTER, APPLICATIONS)} if self.name in BELIEVE_BOTH else {}
        return {SERVERS: (CLUSTER,), **brokers}


def subject(cluster: str, common: str, authority: str = CLUSTER) -> str:
    """The subject of a certificate, the most specific part first. ZooKeeper and Kafka compare it
    letter by letter.
    """
    unit = f"OU={APPLICATIONS}," if authority == APPLICATIONS else ""
    return f"CN={common},{unit}O={cluster}"


def of_machine(cluster: Cluster, node: Node | Monitor) -> list[Identity]:
    """The identities that a machine holds.

    Its root has the operator's identity: root on a voter or a broker can change all that these hold
    anyway. All brokers share one subject, since each must change nodes in ZooKeeper that another
    one made.
    """
    if isinstance(node, Monitor):
        return [replace(application(cluster, MONITORING), user="standfast-monitor")]
    found = [Identity("root", "operator", cluster.name, "root")]
    if node.name in cluster.voters:
        found.append(Identity("zookeeper", "zookeeper", cluster.name, "zookeeper", node.address))
    if isinstance(node, Host):
        found.append(Identity("kafka", "kafka", cluster.name, "kafka", node.address))
        found += [application(cluster, name) for name in cluster.consumers]
    # Not of the cluster's authority: with that its key would open ZooKeeper.
    user = "standfast-metrics"
    return [*found, Identity("metrics", "metrics", cluster.name, user, node.address, APPLICATIONS)]


def operator(cluster: Cluster) -> Identity:
    """Who works on the controller."""
    return Identity("operator", "operator", cluster.name, "")


def principal(cluster: Cluster, name: str) -> str:
    """An application as Kafka calls it."""
    shown = name if name in cluster.password_files else application(cluster, name).subject
    return f"User:{shown}"


def applications(cluster: Cluster) -> list[str]:
    """Every application that the inventory knows: the feed, the consumers, the user's own, and
    the monitoring.
    """
    return [FEED, *cluster.consumers, *cluster.applications, MONITORING]


def application(cluster: Cluster, name: str) -> Identity:
    """The identity of one of applications(). Kafka denies a revoked name for ever, so its successor
    gets another: after feed comes feed.2.
    """
    revoked = cluster.security.revoked if cluster.security else ()
    names = (name, *(f"{name}.{number}" for number in range(2, len(revoked) + 2)))
    common = next(one for one in names if one not in revoked)
    return Identity(name, common, cluster.name, "standfast", authority=APPLICATIONS)
