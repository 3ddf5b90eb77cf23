"""Certificates are made anew under a stream, and on the day after all of them have ended."""

from __future__ import annotations

import pytest

from standfastctl.cluster.model import Cluster
from standfastctl.drills.fab import fab
from standfastctl.drills.hosts import Unit
from tests.drills.test_roll import LITTLE, PAUSE, flowing, servers, went_well
from tests.lab.conftest import Figure

pytestmark = [pytest.mark.drill, pytest.mark.usefixtures("deployed")]


def only_kraft_restarted(cluster: Cluster, before: dict[str, dict[str, Unit]]) -> None:
    """Every server has restarted on KRaft, and none with ZooKeeper."""
    now = servers(cluster)
    same = {now[host][name] == unit for host, of in before.items() for name, unit in of.items()}
    assert same == {cluster.metadata == "zookeeper"}


def test_all_certificates_are_renewed_under_a_stream(cluster: Cluster, figure: Figure) -> None:
    before = servers(cluster)
    with flowing(cluster, "renew", LITTLE) as stream:
        with stream.fault("standfastctl renew"):
            went_well(fab(cluster.path, "renew"))
        figure(
            "standfastctl renew: acknowledgements paused",
            stream.faults[-1].acknowledged.worst,
            PAUSE,
        )
    only_kraft_restarted(cluster, before)
    went_well(fab(cluster.path, "certs"))  # the consumers show theirs as well
