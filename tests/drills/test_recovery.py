"""The advice of `status` alone brings destroyed machines back."""

import time

import pytest

from drills.faults.damage import DELETE
from drills.ground import Ground
from drills.way_back import Operator
from standfastctl import connect
from standfastctl.cluster.files.layout import CONTROLLER, KAFKA
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import fab
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import LONG, wait_until
from tests.drills.common import went_well
from tests.drills.own_topic import fill, topic

UNANSWERED = 100  # records of a partition that a sink may hold beyond the last acknowledgement
pytestmark = pytest.mark.lab("deployed", kraft="long")


@pytest.fixture
def it(cluster, lab, tmp_path):
    """The lab under a load."""
    with Stream(cluster, tmp_path, rate=100, name="way-back") as stream:
        stream.thin()
        stream.start()
        stream.in_sync()
        yield Ground(cluster, lab, stream, tmp_path / "faults.jsonl", print)


def advised(it, *destroyed):
    operator = Operator(it.cluster, it.lab, destroyed, print)
    operator.restore()
    return operator


def nothing_is_missing_or_twice(stream):
    stream.flows()
    assert stream.stop(), "the feed did not have everything acknowledged"
    assert stream.result().problems() == []


@pytest.mark.lab("deployed", zookeeper="long")
def test_a_machine_is_destroyed_while_the_ensemble_is_narrowed(it):
    survivor, *dead = it.cluster.voters
    it.kill(*dead)
    off = f"--off={','.join(dead)}"
    wait_until(lambda: fab(it.cluster.path, "last-stand", survivor, off).code == 0, LONG, "it")
    it.flows()
    advised(it, dead[1])
    assert f"the deploy on {dead[1]} did not finish" in fab(it.cluster.path, "status").text
    assert deploy(it.cluster.path).code == 0
    verified = fab(it.cluster.path, "verify")
    assert verified.code == 0, verified.text
    nothing_is_missing_or_twice(it.stream)


@pytest.mark.lab("deployed", zookeeper="long", spoils=True)
def test_the_only_replicas_in_sync_are_destroyed_and_the_loss_is_stated(it, tmp_path):
    stale, *destroyed = it.cluster.hosts
    # Earlier drills leave dead letters, which fail an audit of the whole log.
    since = time.strftime("--since=%Y-%m-%dT%H:%M:%S+00:00", time.gmtime())
    with topic(it.cluster, "gone", [2, 3]) as name:
        fill(it.cluster, name, 1, 10**5)
        it.kill(stale)
        it.flows()
        it.stream.caught_up()  # the sinks hold records that the log will lose
        it.kill(*destroyed)
        it.stream.kill()
        said = " ".join(advised(it, *destroyed).statements)
    assert "only destroyed disks were in sync for" in said
    assert f"every replica of {name} 0 was destroyed" in said
    # The log gives the lost offsets out again. Use them all up.
    it.stream.refresh()
    old = it.stream.history.ends()
    with Stream(it.cluster, tmp_path / "anew", rate=500, name="anew") as stream:

        def past():
            stream.refresh()
            new = stream.history.ends()
            return all(new.get(number, 0) > end + UNANSWERED for number, end in old.items())

        stream.start()
        wait_until(past, LONG, "the log to be longer than before the loss")
        assert stream.stop(), "the feed did not have everything acknowledged"
        stream.caught_up()
        result = stream.result(seconds=0)
        went_well(fab(it.cluster.path, "audit", since))
    assert not result.unasked
    for sink in result.sinks.values():  # the collector keeps both records of an offset
        assert sink.verdict.good
        assert sink.conflicts or sink.kind == "sqlite"  # its files went with the destroyed disks


def test_emptied_data_folders_are_formatted_by_the_advised_command(it):
    """A broker's, and on another machine a controller's, with the gates' copies of their ids."""
    broker, *_, voter = it.cluster.voters
    for name, unit, disk in ((broker, "kafka", KAFKA), (voter, "kafka-controller", CONTROLLER)):
        empty = f"find {disk} -mindepth 1 -delete"
        it.run(name, f"systemctl stop {unit} && {empty} && systemctl start --no-block {unit}", 90)
    assert advised(it).steps == [f"standfastctl replace {broker},{voter}"]
    nothing_is_missing_or_twice(it.stream)


@pytest.mark.lab("deployed", zookeeper="long", kraft="long")
def test_emptied_voters_do_not_outvote_the_only_one_with_data(it):
    """Each mode has its own gate for that."""
    *emptied, _ = it.cluster.voters
    voter = it.cluster.quorum.service
    connect.each(emptied, lambda name: it.run(name, f"systemctl stop {voter}", 90))
    for name in emptied:
        it.run(name, f"{DELETE[voter, voter]}; systemctl start --no-block {voter}", 90)
    assert advised(it).steps[0].startswith("standfastctl last-stand")
    nothing_is_missing_or_twice(it.stream)
