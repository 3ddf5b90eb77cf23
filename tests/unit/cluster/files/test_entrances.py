"""A firewall for tests. tests/servers/test_entrances.py tries its rules in a real kernel."""

from __future__ import annotations

from dataclasses import replace

from standfastctl.cluster.files.render import FileSet, file_sets
from standfastctl.cluster.model import Cluster, Firewall
from tests.unit.verify_base import ARTIFACTS, lab

CONTROLLER, CLIENT, MONITOR, STRANGER = "10.0.9.4", "10.0.1.20", "10.0.8.5", "10.0.0.99"
WALL = Firewall(
    controllers=("10.0.9.0/24",),
    clients=("10.0.1.0/24", "10.0.1.20"),  # one inside the other: nftables refuses such
    ssh_ports=(22, 2222),
    also={"9100": (MONITOR,), "161/udp": ("fd00::/64", MONITOR)},
)


def rules(cluster: Cluster) -> str:
    return wall(cluster).files["firewall.nft"]


def wall(cluster: Cluster) -> FileSet:
    sets = file_sets(replace(cluster, consumers={}), cluster.hosts["kafka1"], ARTIFACTS)
    return next(s for s in sets if s.service == "firewall")


def test_without_the_key_no_machine_gets_a_rule() -> None:
    sets = file_sets(replace(lab(), consumers={}), lab().hosts["kafka1"], ARTIFACTS)
    assert "firewall" not in {s.service for s in sets}
    assert not any("nft" in text for s in sets for text in s.files.values())
