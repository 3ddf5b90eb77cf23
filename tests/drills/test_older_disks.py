"""Older disks are caught by their stamps, or by the others' gates."""

import re
from contextlib import contextmanager

import pytest

from drills.faults import older, strike
from drills.ground import Entry, Ground
from drills.judge.log import in_log
from drills.plan import Planned
from standfast.feed.ledger import read_ledger
from standfastctl.cluster.files.layout import OURS, TRUNCATIONS
from standfastctl.demo import hosts
from standfastctl.demo.fab import fab
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import LONG, NotYet, now, wait_until
from tests.drills.common import nothing_is_lost
from tests.drills.own_topic import topic, whole

pytestmark = pytest.mark.lab("deployed", zookeeper="long")
RUNNING = older.AGES["snapshot of a running host"]
KINDS = [
    pytest.param(kind, marks=pytest.mark.lab("deployed", **tiers))
    for kind, tiers in {
        "snapshot of a running host, booted first": {"zookeeper": "long", "kraft": "release"},
        "clone of another host's data, booted first": {"zookeeper": "long", "kraft": "long"},
        "earlier disk, booted last": {"kraft": "long"},
    }.items()
]
NO_STAMPS = {
    "on_disk/stamp.py": "def parsed(texts): return {}",
    "probe/background.py": "def has_turn(*_): return True",  # the turns count by the stamps
}
NO_SALVAGE = {"gate/discards.py": "def keep(*_): pass"}


def missing(it):
    """The acknowledged records that the log lacks, whatever the sinks hold."""
    ledger = read_ledger(it.stream.ledger)
    return ledger.acknowledged - in_log(it.cluster, it.stream.topic, ledger.feed).sequences


def status(it, pattern):
    def look():
        text = " ".join(fab(it.cluster.path, "status").text.split())
        if not re.search(pattern, text):
            raise NotYet(text)
        return text

    return wait_until(look, LONG, f"status to say {pattern}", every=3)


def salvage(it, *options):
    done = fab(it.cluster.path, "salvage", *options)
    print(done.text)
    return done


@contextmanager
def own_load(cluster, lab, folder, overrides=None):
    """A load that no sink reads, on machines whose programs have these lines added."""

    def everywhere(script):
        restart = "sync -f . && systemctl restart standfast-probe"
        for name in cluster.nodes:
            it.run(name, f"cd {OURS}/lib/standfastd && {script} && {restart}")

    with (
        topic(cluster, "older", 3) as name,
        Stream(cluster, folder, topic=name, rate=100, name="older") as stream,
    ):
        it = Ground(cluster, lab, stream, folder / "faults.jsonl", print)
        try:
            for file, line in (overrides or {}).items():
                everywhere(f"echo '{line}  # drill' >> {file}")
            stream.start()
            wait_until(lambda: stream.acknowledged, LONG, "an acknowledgement")
            yield it
        finally:
            stream.stop()
            it.heal()
            for file in overrides or ():
                everywhere(f"sed -i '/# drill$/d' {file}")
            whole(cluster, lab, stream, folder)
            fab(cluster.path, "refill", "--yes")


def reverted(it, names, age=RUNNING, first=True):
    older.revert(it, names, age, first, Entry("older", "data", list(names)))


@pytest.mark.parametrize("kind", KINDS)
def test_an_older_disk_never_leads_and_the_cluster_heals_by_itself(ground, kind):
    host, began = next(iter(ground.cluster.hosts)), now()
    strike(ground, Planned(kind, (host,)))
    assert "no replica on it may become leader" in hosts.journal(
        ground.cluster, host, "kafka.service", began
    )
    status(ground, r"\bfull: ")
    print(nothing_is_lost(ground).acknowledged, "acknowledged")
    assert not missing(ground)


@pytest.mark.parametrize(
    "age",
    [
        "snapshot of a running host",
        pytest.param("earlier disk", marks=pytest.mark.lab("deployed", kraft="long")),
    ],
)
def test_without_stamps_the_other_gates_keep_every_record(cluster, lab, tmp_path, age):
    with own_load(cluster, lab, tmp_path, NO_STAMPS) as it:
        began = now()
        reverted(it, [next(iter(cluster.hosts))], older.AGES[age])
        it.in_sync()
        assert it.stream.stop()
        print(len(missing(it)), "are missing")
        gates = [hosts.journal(it.cluster, name, "kafka.service", began) for name in cluster.hosts]
        assert any("its leader lacks" in text for text in gates), "the older disk never led"
        status(it, r"\bfull: ")  # the probes resend a feed's records
        assert not missing(it)
        assert salvage(it).code == 0


def test_without_either_the_records_are_lost_and_kafkas_truncation_is_reported(
    cluster, lab, tmp_path
):
    assert cluster.witnesses, "without witnesses the older host cannot lead before the others boot"
    host, other, *_ = cluster.hosts
    with own_load(cluster, lab, tmp_path, NO_STAMPS | NO_SALVAGE) as it:
        began = now()
        reverted(it, [host])
        it.in_sync()
        assert it.stream.stop()
        print(len(lacked := missing(it)), "are missing")
        assert lacked
        assert "high watermark" in it.run(other, f"cat {TRUNCATIONS}")
        status(it, r"degraded: .*high watermark")
        assert "alarm truncated" in hosts.journal(cluster, other, "standfast-probe.service", began)
    status(it, r"\bfull: ")


@pytest.mark.lab("deployed", kraft="long")
def test_if_every_disk_is_older_status_says_so_and_an_operator_decides(cluster, lab, tmp_path):
    with own_load(cluster, lab, tmp_path) as it:
        reverted(it, list(cluster.hosts), older.Age(folders=older.AGES["earlier disk"].folders))
        print(status(it, r"down: .*the disk is from .* ran until .*standfastctl rescue"))

        def rescued():
            done = fab(cluster.path, "rescue", "--elect", "all", "--yes")
            if done.code or "is the leader, from offset" not in done.text:
                raise NotYet(done.text)
            return done.text

        print(wait_until(rescued, 3 * LONG, "the rescue", every=5))
        it.in_sync()
        it.flows()


@pytest.mark.lab("deployed", zookeeper="long", kraft="long", on="three")
def test_a_majority_of_older_voters_is_found_out_by_the_intact_host(cluster, lab, tmp_path):
    *pair, intact = cluster.hosts
    with own_load(cluster, lab, tmp_path) as it:
        reverted(it, pair)
        status(it, rf"{intact}: the quorum was rolled back")
        it.in_sync()
        assert it.stream.stop()
        print(len(missing(it)), "were missing")
        wait_until(lambda: not missing(it), LONG, "the probe to resend them", every=5)
        assert salvage(it, "--dismiss").code == 0
        status(it, r"\bfull: ")
