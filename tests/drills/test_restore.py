"""Every voter's data are destroyed under load, and restored."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from drills.ground import Ground
from drills.judge.log import in_log
from standfast.feed.ledger import read_ledger
from standfastctl import connect
from standfastctl.cluster.files.layout import METADATA, SNAPSHOTS, TRANSACTIONS
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import sh
from standfastctl.demo.fab import Running, fab
from standfastctl.demo.spool.judge import problems
from standfastctl.demo.spool.remote import Application, producer_of
from standfastctl.demo.wait import LONG, wait_until
from tests.drills.common import wait_for_the_lock, went_well
from tests.drills.own_topic import send, topic
from tests.lab.common import Figure, everywhere

pytestmark = pytest.mark.lab("deployed", zookeeper="long")
DATA = {"zookeeper": f"{SNAPSHOTS} {TRANSACTIONS}", "kraft": METADATA}
# When a restore has read the disks, and when it has begun to write to the voters.
STAGES = {
    "zookeeper": ("reading their disks", "with an empty tree"),
    "kraft": ("reading their disks", "writing a snapshot"),
}


@pytest.fixture
def whole(ground: Ground) -> Iterator[Ground]:
    """A load; at its end no record is missing or twice in a sink."""
    yield ground
    stream = ground.stream
    stream.healthy()
    assert stream.stop(), "the feed did not have everything acknowledged"
    assert stream.result().problems() == []


def destroy(cluster: Cluster) -> None:
    """Every voter at once: the brokers go on without, for as long as nobody has to be elected."""
    unit, data = cluster.quorum.unit, DATA[cluster.metadata]
    command = sh(f"systemctl kill -s KILL {unit}", f"systemctl stop {unit}", f"rm -r {data}")
    everywhere(cluster.there(cluster.voters), lambda name: connect.run(cluster, name, command, 60))


@pytest.mark.lab("deployed", zookeeper="long", kraft="release")
def test_what_came_after_the_backup_is_there_as_well(
    whole: Ground, cluster: Cluster, tmp_path: Path, figure: Figure
) -> None:
    """A topic, records, and leaders whose epochs the backup does not know."""
    file = str(tmp_path / "backup.tar.gz")
    went_well(fab(cluster.path, "backup", f"--to={file}"))
    refused = fab(cluster.path, "restore", file)
    assert refused.code == 1
    assert f"{cluster.quorum.title} is serving" in refused.text
    connect.run(cluster, next(iter(cluster.hosts)), "systemctl restart kafka.service", 120)
    whole.stream.whole(elect=True)
    with topic(cluster, "later", 3) as later:
        (tmp_path / later).mkdir()
        other = send(cluster, tmp_path / later, later, 300)
        with whole.stream.fault("every voter's data are gone"):
            destroy(cluster)
            done = went_well(fab(cluster.path, "restore", file))
            whole.stream.flows()
        figure("every voter's data are gone: restored", done.seconds)
        ledger = read_ledger(other.ledger)
        assert not ledger.acknowledged - in_log(cluster, later, ledger.feed).sequences


@pytest.mark.lab("deployed", zookeeper="long", kraft="long")
def test_without_a_backup_the_disks_say_all_that_matters(whole: Ground, cluster: Cluster) -> None:
    """Interrupted on its way, and run again."""
    destroy(cluster)
    for word in STAGES[cluster.metadata]:
        with Running(cluster.path, "restore", "none") as running:
            running.says(word, 120)
            running.kill()
        wait_for_the_lock(cluster)
    went_well(fab(cluster.path, "restore", "none"))


def test_a_witness_that_was_left_out_returns_with_old_data_and_follows(whole, cluster):
    away = list(cluster.witnesses)[-1]
    whole.kill(away)
    whole.flows()
    destroy(replace(cluster, without=frozenset([away])))
    refused = fab(cluster.path, "restore", "none")
    assert refused.code == 1
    assert "--without" in refused.text
    went_well(fab(cluster.path, "restore", "none", f"--without={away}"))
    whole.flows()
    whole.boot([away])
    wait_until(lambda: fab(cluster.path, "status").code == 0, LONG, f"{away} to follow")


@pytest.mark.lab("deployed", kraft="long", on="full")
def test_a_running_relay_goes_on_and_loses_nothing(whole, cluster, lab):
    """Its client remembers leader epochs, and would ignore lower ones."""
    relayed = Application(lab, whole.stream, producer_of(cluster, whole.stream.topic), "relay")
    relayed.start()
    try:
        relayed.produces()
        destroy(cluster)
        went_well(fab(cluster.path, "restore", "none"))
        relayed.produces(100)
    finally:
        relayed.stop()
    relayed.drained()
    assert problems(relayed.verdicts()) == []
