"""Upgrades under load: Kafka and ZooKeeper there and back, and Standfast from a release."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest

from drills.faults.clocks import log_starts
from standfastctl import connect
from standfastctl.archives.__main__ import java_archives
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.settings.protocol import PROTOCOL
from standfastctl.connect.inventory import become_operator
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import fab, roll
from standfastctl.demo.outside import outside
from tests.drills.common import MUCH, PAUSE, flowing, staged, went_well
from tests.drills.releases import checkout, deploy_with, follow_upgrade_steps
from tests.lab.common import Figure, everywhere, inventory_with, processes
from tests.lab.states import anew

OLDER = connect.ROOT / "drills/older"
SERVERS = ("kafka", "zookeeper")
pytestmark = pytest.mark.lab("own", zookeeper="long")


@pytest.fixture
def released(cluster, tmp_path):
    """A lab that a release has deployed: its checkout, and its inventory, edited for the update."""
    root = checkout(tmp_path)
    inventory = Path(shutil.copy(root / "inventory/lab.yml", tmp_path))
    anew(cluster, inventory, bare=[])
    deploy_with(root, root / "inventory/lab.yml")
    follow_upgrade_steps(inventory)
    become_operator(load(inventory))
    return root, inventory


def versions(cluster: Cluster) -> set[str]:
    """What runs: "kafka/3.9.2", by the archives that the processes name; whoever makes a class-data
    archive is no server.
    """
    look = "sh -c 'ps -ww -C java -o args= | grep -v Xshare:dump'"
    said = everywhere(cluster.hosts, lambda host: connect.run(cluster, host, look))
    return set(re.findall(r"/opt/standfast/((?:kafka|zookeeper)/[\d.]+)-", "".join(said.values())))


@pytest.mark.lab("bare", zookeeper="long")
def test_an_upgrade_there_and_back_loses_no_record(
    cluster: Cluster, tmp_path: Path, figure: Figure
) -> None:
    """Forward with the old protocol, back, forward again, and then the protocol is raised."""
    folders = [tmp_path / name for name in ("older", "newer")]
    for folder in folders:
        folder.mkdir()
    with outside():  # it downloads the older jars
        built = java_archives(OLDER)
    named = {f"{server}__archive": str(built[server]) for server in SERVERS}
    older = inventory_with(cluster, folders[0], **named)
    newer = inventory_with(cluster, folders[1], kafka__settings={PROTOCOL: "3.8"})
    first = deploy(older)
    assert first.code == 0, first.last_words
    was, now = {"kafka/3.8.1", "zookeeper/3.8.4"}, {"kafka/3.9.2", "zookeeper/3.9.7"}
    assert versions(cluster) == was
    with flowing(cluster, "upgrade", MUCH) as stream:
        at_once = deploy(cluster.path)
        assert at_once.code != 0
        assert "does not know it yet" in at_once.text
        for what, inventory, runs in (
            ("upgrade", newer, now),
            ("the way back", older, was),
            ("upgrade again", newer, now),
            ("the protocol is raised", cluster.path, now),
        ):
            staged(inventory)
            with stream.fault(what):
                done = went_well(roll(inventory, seconds=1800))
            assert versions(cluster) == runs
            pause = stream.faults[-1].acknowledged.worst
            figure(f"{what}: acknowledgements paused", pause, PAUSE)
            figure(f"{what}: the whole", done.seconds)
            open_ = "a downgrade to Kafka 3.8 is still possible" in fab(inventory, "plan").text
            assert open_ == (inventory == newer)
        back = deploy(older)
        assert back.code != 0
        assert "an older Kafka may not be able to read" in back.text


def test_a_cluster_of_a_release_is_updated_under_its_own_feed(released, figure):
    """Deploy, roll and verify with its inventory: no record is lost, and nothing is left to do."""
    root, inventory = released
    cluster = load(inventory)

    def servers():
        found = processes(cluster).items()
        return {
            (h, s): of[f"{s}.service"].pid
            for h, of in found
            for s in SERVERS
            if f"{s}.service" in of
        }

    with flowing(cluster, "update", MUCH, package=root / "consumers") as stream:
        before = servers()
        stream.caught_up()  # each of the release's SQLite files now has a part of the records
        staged(inventory)
        assert servers() == before, "the deploy restarted a server"
        with stream.fault("update"):
            done = went_well(roll(inventory, seconds=1800))
        figure(f"{root.name}: acknowledgements paused", stream.faults[-1].acknowledged.worst, PAUSE)
        figure(f"{root.name}: the whole roll", done.seconds)
        stream.complete(stream.collectors)
    assert not any(log_starts(cluster, stream.topic).values()), "records were deleted early"
    assert versions(cluster) == {"kafka/3.9.2", "zookeeper/3.9.7"}
    went_well(fab(inventory, "verify"))
    assert deploy(inventory).changes == 0
    assert "nothing to roll" in went_well(roll(inventory)).text
