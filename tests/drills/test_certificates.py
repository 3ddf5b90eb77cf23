"""Certificates are renewed, and a lost authority is replaced, under load.

On KRaft every server restarts for that, and with ZooKeeper none.
"""

from __future__ import annotations

import json
import shutil

import pytest

from standfast import clients
from standfastctl.cluster.model import Cluster
from standfastctl.demo.fab import fab
from tests.drills.common import LITTLE, PAUSE, flowing, servers, went_well
from tests.lab.common import Figure

pytestmark = pytest.mark.lab("deployed", kraft="long")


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
    now = servers(cluster)
    assert all(now[host][name] != unit for host, of in before.items() for name, unit in of.items())
    went_well(fab(cluster.path, "certs"))  # the consumers show theirs as well


@pytest.mark.lab("deployed", zookeeper="long")
def test_a_lost_authority_is_replaced_under_load(cluster, tmp_path, monkeypatch):
    folder, before = cluster.security.authority, servers(cluster)
    monkeypatch.setenv(
        clients.IDENTITY, str(shutil.copytree(folder / "operator", tmp_path / "old"))
    )
    with flowing(cluster, "lost", LITTLE):
        shutil.rmtree(folder)
        said = fab(cluster.path, "status", "--json").text
        assert json.loads(said[said.index("{") :])["next"].startswith("copy the cluster's")
        assert not folder.exists()
        went_well(fab(cluster.path, "authority", "--lost"))
    monkeypatch.setenv(clients.IDENTITY, str(folder / "operator"))
    with flowing(cluster, "retire", LITTLE):
        went_well(fab(cluster.path, "authority", "--retire"))
    assert servers(cluster) == before
    went_well(fab(cluster.path, "certs"))
