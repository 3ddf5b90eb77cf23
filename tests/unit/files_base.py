"""The lab's rendered files, and a firewall to render."""

from dataclasses import replace
from pathlib import Path

from standfastctl.cluster.files.render import Artifact, Artifacts, FileSet, file_sets
from standfastctl.cluster.model import Cluster, Firewall

CONTROLLER, CLIENT, MONITOR, STRANGER = "10.0.9.4", "10.0.1.20", "10.0.8.5", "10.0.0.99"
WALL = Firewall(
    controllers=("10.0.9.0/24",),
    clients=("10.0.1.0/24", "10.0.1.20"),  # one inside the other: nftables refuses such
    ssh_ports=(22, 2222),
    also={"9100": (MONITOR,), "161/udp": ("fd00::/64", MONITOR)},
)
ROOT = Path(__file__).resolve().parents[2]
ARTIFACTS = Artifacts(
    crypto=Artifact("/opt/standfast/crypto/fff"),
    agent=Artifact("/opt/standfast/agent/eee"),
    kafka=Artifact("/opt/standfast/kafka/aaa"),
    zookeeper=Artifact("/opt/standfast/zookeeper/bbb"),
    host=Artifact("/opt/standfast/host/ccc", link="/opt/standfast/host/current"),
)


def rules(cluster: Cluster) -> str:
    return wall(cluster).files["firewall.nft"]


def wall(cluster: Cluster) -> FileSet:
    sets = file_sets(replace(cluster, consumers={}), cluster.hosts["kafka1"], ARTIFACTS)
    return next(s for s in sets if s.service == "firewall")


def sets_of(cluster: Cluster, name: str, artifacts: Artifacts = ARTIFACTS) -> dict[str, FileSet]:
    return {s.service: s for s in file_sets(cluster, cluster.machines[name], artifacts)}
