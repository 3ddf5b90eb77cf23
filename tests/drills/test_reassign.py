"""A fourth broker joins three under load, and goes again."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Mapping
from pathlib import Path

import pytest
import yaml

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed import snapshot
from standfastctl.demo import deploys
from standfastctl.demo.fab import Running, fab
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import LONG, wait_until
from standfastctl.queries import ask
from standfastd.servers import reassignments
from tests.drills.common import follow, no_limit_is_left, replicas, went_well
from tests.drills.own_topic import fill
from tests.lab.common import Figure

NEW = "kafka4"
RATE = 200.0  # records a second
BALLAST = 60_000_000  # bytes to move, beside the stream's
PAUSE = 2.0  # seconds: the target
pytestmark = pytest.mark.lab("bare", zookeeper="long", on="four")


@pytest.fixture
def three(cluster: Cluster, tmp_path: Path) -> Path:
    """The lab's inventory without its fourth broker, deployed."""
    tree = yaml.safe_load(cluster.path.read_text())
    del tree["hosts"][NEW]
    path = tmp_path / "three.yml"
    path.write_text(yaml.safe_dump(tree, sort_keys=False))
    done = deploys.deploy(path)
    assert done.code == 0, done.last_words
    return path


def bytes_of(cluster: Cluster, host: str) -> Mapping[tuple[str, int], int]:
    return reassignments.disk(f"{cluster.hosts[host].address}:{cluster.ports.kafka}").copies


def copied(cluster: Cluster) -> None:
    """Roll, as `add` advises: only then do the others copy the new host's SQLite file."""
    went_well(fab(cluster.path, "roll"))
    wait_until(lambda: fab(cluster.path, "remove", NEW, "--dry").code == 0, LONG, "a copy", every=3)


def test_a_fourth_broker_joins_and_goes(
    cluster: Cluster, three: Path, tmp_path: Path, figure: Figure
) -> None:
    fill(cluster, "ballast", 8, BALLAST)
    folder = connect.ROOT / "build" / "drills" / time.strftime("reassign-%Y%m%d-%H%M%S")
    with Stream(cluster, folder, name="reassign", rate=RATE) as stream:
        stream.thin()
        stream.start()
        stream.flows()
        before, sizes = replicas(cluster), bytes_of(cluster, "kafka1")
        with stream.fault("a fourth broker joins"):
            with Running(cluster.path, "add", NEW, "--rate", "4MB") as first:
                first.says("done, ", 600)  # a step
                first.interrupt()
                assert first.end().code == 130
            no_limit_is_left(cluster)
            done = fab(cluster.path, "add", NEW)
            assert done.code == 0, done.text
        joined = replicas(cluster)
        held = Counter(broker for of in joined.values() for broker in of)
        assert max(held.values()) - min(held.values()) <= 1
        moved = {place: set(of) - set(before.get(place, of)) for place, of in joined.items()}
        assert all(new <= {4} for new in moved.values()), "a copy moved that need not"
        size = sum(sizes.get(place, 0) for place, new in moved.items() if new)
        need = sum(sizes.values()) * 3 / 4
        assert size <= 1.1 * need, f"{size} bytes were moved, and {need:.0f} needed"
        assert "no replica needs to move" in fab(cluster.path, "add", NEW, "--dry").text

        with stream.fault("the others learn of it"):
            copied(cluster)
        with stream.fault("it goes"):
            done = fab(cluster.path, "remove", NEW)
            assert done.code == 0, done.text
        gone = replicas(cluster)
        assert all(4 not in of for of in gone.values())
        registry = snapshot.snapshot(ask.everything(cluster, {}, ["registry"])).registry
        assert {*registry.brokers, *registry.fenced} == {1, 2, 3}
        for place, of in joined.items():
            assert set(of) - {4} <= set(gone[place]), "a copy moved that need not"
        no_limit_is_left(cluster)
        stream.flows()
        assert stream.stop(), "the feed did not have everything acknowledged"
        follow(stream, three)  # the SQLite file of the host that has left ends there
        result = stream.result()
        assert result.problems() == []
        for fault in stream.faults:
            figure(f"{fault.name}: acknowledgements paused", fault.acknowledged.worst, PAUSE)
    cleaned = fab(cluster.path, "remove", NEW, "--clean")
    assert cleaned.code == 0, cleaned.text
    assert connect.run(cluster, NEW, "find /etc /opt -name '*standfast*'") == ""
