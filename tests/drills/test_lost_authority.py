"""The authority folder is lost under load, and a new authority takes over."""

import json
import shutil

import pytest

from standfast import clients
from standfastctl.drills.fab import fab
from tests.drills.test_certificates import only_kraft_restarted
from tests.drills.test_roll import LITTLE, flowing, servers, went_well

pytestmark = [pytest.mark.drill, pytest.mark.usefixtures("deployed")]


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
    only_kraft_restarted(cluster, before)
    went_well(fab(cluster.path, "certs"))
