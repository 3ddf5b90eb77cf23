"""A plaintext cluster moves to TLS under load: half-way and back, and to the end."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from standfast import clients
from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import Running, fab
from tests.drills.common import LITTLE, PAUSE, flowing, staged, wait_for_the_lock, went_well
from tests.drills.intruder import open_nodes
from tests.lab.common import Figure, inventory_with
from tests.lab.states import anew

LONGEST = 3600.0  # seconds for all stages, on a machine with much else to do
pytestmark = [pytest.mark.lab("own", zookeeper="long"), pytest.mark.timeout(2 * LONGEST)]


@pytest.fixture
def plain(cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """New hosts, and the lab's inventory as the previous Standfast could have it: without TLS, a
    firewall and a hardened host.
    """
    tree = yaml.safe_load(cluster.path.read_text())
    for key in ("hardened", "security", "firewall"):
        tree.pop(key, None)
    inventory = tmp_path / "plain.yml"
    inventory.write_text(yaml.safe_dump(tree, sort_keys=False))
    anew(cluster, inventory, bare=[])
    monkeypatch.setenv(clients.IDENTITY, "")
    return inventory


@pytest.fixture
def secure(plain: Path, tmp_path: Path) -> Path:
    """The inventory with TLS, of a cluster that runs without."""
    before = load(plain)
    (folder := tmp_path / "secure").mkdir(mode=0o700)
    (folder / "password").write_text("correct-horse")
    old = {"old": {"reads": ["trades"], "password_file": str(folder / "password")}}
    wanted = {"security": {"authority": str(folder / "authority")}, "applications": old}
    staged(plain)
    same_port = fab(inventory_with(before, folder, **wanted), "secure")
    assert (same_port.code, "ports: {kafka: 9096}" in same_port.text) == (2, True), same_port.text
    return inventory_with(before, folder, **wanted, ports__kafka=9096)


def go_half_way_and_back(cluster: Cluster, secure: Path) -> None:
    """The command is killed in each direction."""
    for stage, words in ((5, ["secure"]), (3, ["secure", "--back"])):
        with Running(secure, *words) as running:
            running.says(f"^stage {stage}: ", LONGEST)
            running.says("healthy after", LONGEST)
        wait_for_the_lock(cluster)
        assert "standfastctl secure" in fab(secure, "status").text
    went_well(fab(secure, "secure", "--back", seconds=LONGEST))
    assert deploy(cluster.path).changes == 0


def test_a_running_cluster_moves_to_tls_and_loses_no_record(
    cluster: Cluster, plain: Path, secure: Path, figure: Figure, monkeypatch: pytest.MonkeyPatch
) -> None:
    before, refused = load(plain), deploy(secure)
    assert (refused.code, "standfastctl secure" in refused.text) == (1, True), refused.text
    with flowing(before, "plaintext", LITTLE) as stream:
        go_half_way_and_back(before, secure)
        with stream.fault("standfastctl secure"):
            done = went_well(fab(secure, "secure", seconds=LONGEST))
        figure(
            "standfastctl secure: acknowledgements paused",
            stream.faults[-1].acknowledged.worst,
            PAUSE,
        )
        figure("standfastctl secure: the whole", done.seconds)
        early = fab(secure, "secure", "--close")
        assert (early.code, "port 9092 still serves" in early.text) == (1, True), early.text
    del stream.seen  # its clients are connected to the plaintext port
    monkeypatch.setenv(clients.IDENTITY, str(secure.parent / "authority/operator"))
    with flowing(load(secure), "tls", LITTLE) as stream:
        with stream.fault("standfastctl secure --close"):
            went_well(fab(secure, "secure", "--close", seconds=LONGEST))
        figure(
            "standfastctl secure --close: acknowledgements paused",
            stream.faults[-1].acknowledged.worst,
            PAUSE,
        )
    assert deploy(secure).changes == 0
    assert fab(secure, "secure", "--back").code == 1
    went_well(fab(secure, "verify"))
    assert open_nodes(before) == []
    said = connect.run(before, next(iter(cluster.hosts)), "journalctl -q -o cat -t standfast")
    assert "begins: a move to TLS by root@" in said
