"""Three voters become five, three again, and one moves, under load."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from standfastctl import connect
from standfastctl.cluster.health import servers as health
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.demo import deploys
from standfastctl.demo.fab import Running, fab
from standfastctl.demo.stream import Stream
from standfastctl.queries import ask
from tests.drills.common import LONGEST, wait_for_the_lock, went_well
from tests.lab.common import Figure

RATE = 200.0  # records a second
PAUSE = 2.0  # seconds: the target
pytestmark = pytest.mark.lab("bare", zookeeper="long", on="voters")


@pytest.fixture(scope="module")
def inventories(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """The lab's inventory with three voters, and with five."""
    tree, folder = yaml.safe_load(cluster.path.read_text()), tmp_path_factory.mktemp("voters")
    del tree["witnesses"]
    (three := folder / "three.yml").write_text(yaml.safe_dump(tree, sort_keys=False))
    return {"three": three, "five": cluster.path}


@pytest.fixture(scope="module")
def stream(cluster: Cluster, inventories: dict[str, Path]) -> Iterator[Stream]:
    """A load on the cluster with three voters."""
    done = deploys.deploy(inventories["three"])
    assert done.code == 0, done.last_words
    folder = connect.ROOT / "build" / "drills" / time.strftime("voters-%Y%m%d-%H%M%S")
    with Stream(cluster, folder, name="voters", rate=RATE) as it:
        it.thin()
        it.start()
        it.flows()
        yield it


def voting(path: Path) -> None:
    """The inventory's voters, and no others, are the ensemble."""
    cluster = load(path)
    seen = snapshot(ask.everything(cluster, {}, ("voters",))).voters
    lacks = health.ensemble(cluster, seen)
    assert lacks + [f for n, of in seen.items() for f in health.membership(cluster, n, of)] == []


@pytest.mark.parametrize("name", ["five", "three"])
def test_the_ensemble_gets_the_voters_of_the_inventory(
    stream: Stream, inventories: dict[str, Path], name: str, figure: Figure
) -> None:
    path = inventories[name]
    refused = deploys.deploy(path)
    assert refused.code, "a deploy changed the voters"
    assert "standfastctl move-voter" in refused.text
    with stream.fault(f"{name}: the voters change"):
        done = fab(path, "move-voter")
        assert done.code == 0, done.text
    figure(f"voters: {name}", done.seconds)
    figure(f"voters: {name}: acknowledgements paused", stream.faults[-1].acknowledged.worst, PAUSE)
    voting(path)
    assert "nothing to move" in fab(path, "move-voter").text
    verified = fab(path, "verify")
    assert verified.code == 0, verified.text


def test_who_votes_no_more_has_nothing_to_vote_with(stream: Stream, cluster: Cluster) -> None:
    for name in cluster.witnesses:
        left = connect.run(cluster, name, "find /var/lib/zookeeper -name myid -o -name 'version-2'")
        assert all("/before-" in path for path in left.splitlines())
        assert "zookeeper" not in connect.run(cluster, name, "ls /etc/systemd/system")


def test_a_vote_moves_to_a_witness_though_the_command_is_killed(
    stream: Stream, cluster: Cluster, tmp_path: Path
) -> None:
    """It is killed while the voters run with different lists."""
    tree, path = yaml.safe_load(cluster.path.read_text()), tmp_path / "moved.yml"
    del tree["hosts"]["kafka3"]["voter_id"], tree["witnesses"]["witness2"]
    path.write_text(yaml.safe_dump(tree, sort_keys=False))
    for _ in range(2):
        with Running(path, "move-voter") as running:
            running.says(r"\d voters: \w+ (comes|goes)$", LONGEST)
            running.says("healthy after", LONGEST)
        wait_for_the_lock(load(path))
    went_well(fab(path, "move-voter", seconds=LONGEST))
    voting(path)


def test_no_acknowledged_record_is_missing_or_there_twice(stream: Stream) -> None:
    stream.healthy()
    assert stream.stop(), "the feed did not have everything acknowledged"
    assert stream.result().problems() == []
