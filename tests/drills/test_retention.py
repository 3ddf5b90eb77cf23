"""What holds records, and deletion with dead or destroyed hosts.

The tests go on from each other, in the order of this file. Each holder has a topic of its own, so
that their waits overlap.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
import yaml

from drills.faults.clocks import log_starts
from drills.faults.mistakes import send_poison
from drills.ground import Ground
from drills.way_back import Operator
from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.demo import hosts
from standfastctl.demo.fab import fab
from standfastctl.demo.outside import outside
from standfastctl.demo.wait import NotYet, wait_until
from tests.drills.common import loaded, nothing_is_lost, staged, went_well
from tests.drills.offsite_base import mount
from tests.drills.own_topic import committed, fill
from tests.lab.common import inventory_with, status, until
from tests.unit.offsite_base import RECIPIENT

pytestmark = pytest.mark.lab("bare", kraft="long")
RETENTION_SECONDS, SEGMENT_BYTES = 120, 10 * 2**20
DUE_SECONDS = 900.0  # the retention, a proof's renewal and the probes' turns, on a slow machine
RECORDS = 10  # in each topic that is held
HELD = ("unread", "letters", "abandoned")
STOPPED, APPLICATION = "sleeper", "billing"


@pytest.fixture(scope="module")
def store() -> Iterator[str]:
    """The off-site copy's folder. A host's services have a /tmp of their own."""
    with TemporaryDirectory(dir="/mnt") as folder:
        Path(folder).chmod(0o1777)
        yield folder


@pytest.fixture(scope="module")
def it(cluster, lab, store, tmp_path_factory) -> Iterator[Ground]:
    """The lab under a load, with every holder in place, and the store not mounted."""
    folder, tree = tmp_path_factory.mktemp("retention"), yaml.safe_load(cluster.path.read_text())
    short = {"retention.ms": RETENTION_SECONDS * 1000, "segment.bytes": SEGMENT_BYTES}
    topics = {name: {"partitions": 1, "settings": dict(short)} for name in HELD}
    topics["trades"] = tree["topics"]["trades"] | {"settings": short}
    risks = [
        {"setting": f"topics.{name}.settings.retention.ms", "reason": "a drill cannot wait days"}
        for name in topics
    ]
    sleeper = {"topics": ["unread"], "sink": STOPPED, "dead_letter": "sleeper.dead-letter"}
    inventory = inventory_with(
        cluster,
        folder,
        topics=topics | {sleeper["dead_letter"]: {"partitions": 1}},
        sinks={STOPPED: {"kind": "sqlite"}},
        consumers={STOPPED: sleeper},
        consumers__collector__topics=["trades", "letters"],
        offsite={"url": store, "recipients": [RECIPIENT]},
        accept_risk=tree["accept_risk"] + risks,
    )
    hosts.everywhere(cluster, cluster.hosts, f"mkdir -m 1777 {store}")
    staged(inventory)
    own = load(inventory)
    hosts.everywhere(own, own.hosts, f"systemctl stop consumer-{STOPPED}")
    committed(own, APPLICATION, "abandoned", commit=0)
    send_poison(own, "letters", 0, b"poison")
    for name in HELD:
        fill(own, name, 1, RECORDS * 100_000)
    with loaded(own, lab, folder) as ground:
        yield ground


def deleted(it: Ground, name: str) -> int:
    return sum(log_starts(it.cluster, name).values())


def wait_for_deletion(it: Ground, name: str, records: int) -> None:
    what = f"{records} records of {name} to be deleted"
    wait_until(lambda: deleted(it, name) >= records, DUE_SECONDS, what, every=5)


def wait_for_holders(it: Ground, *names: str) -> None:
    def named() -> bool:
        report = status(it.cluster)[0]["retention"]  # none before the first turn
        holders = json.dumps(report and report["holds"])
        if not all(name in holders for name in names):
            raise NotYet(holders)
        return True

    wait_until(named, DUE_SECONDS, f"status to name {names}", every=10)
    print(fab(it.cluster.path, "status").text)


def test_an_absent_store_holds_every_topic_until_it_is_back(it, store):
    wait_for_holders(it, "offsite")
    assert [deleted(it, name) for name in ("trades", *HELD)] == [0] * 4
    mount(it.lab, it.cluster.hosts, store)
    wait_for_deletion(it, "trades", 1)


def test_a_stopped_consumer_a_dead_letter_and_an_application_hold_their_records(it):
    """They are older than the records of trades that have gone."""
    wait_for_holders(it, STOPPED, "letters", APPLICATION)
    assert [deleted(it, name) for name in HELD] == [0] * 3


def test_each_releases_them_afterwards(it):
    hosts.everywhere(it.cluster, it.cluster.hosts, f"systemctl start consumer-{STOPPED}")
    dismiss = ("refill", "--dead-letters", "--dismiss", "--collector=collector", "--yes")
    went_well(fab(it.cluster.path, *dismiss))
    released = went_well(fab(it.cluster.path, "release", APPLICATION, "--yes"))
    assert f"{RECORDS} records" in released.text
    for name in HELD:
        wait_for_deletion(it, name, RECORDS)
    for host in it.cluster.hosts:
        query = hosts.sink_query(STOPPED, "SELECT count(*) FROM records")
        assert json.loads(connect.run(it.cluster, host, query)) == [[RECORDS]]
    until(it.cluster, "full")


def test_deletion_goes_on_with_a_dead_host_whose_file_is_whole_afterwards(it, store):
    host = next(iter(it.cluster.hosts))
    it.kill(host)
    it.flows()
    wait_for_deletion(it, "trades", it.stream.acknowledged)  # also some that it never read
    it.boot([host])
    mount(it.lab, [host], store)
    it.in_sync()
    it.stream.complete(it.stream.collectors)


def test_after_two_hosts_are_destroyed_each_file_has_the_rows_that_the_log_has_deleted(it, store):
    destroyed = list(it.cluster.hosts)[1:]  # the file that is left was mended itself
    it.kill(*destroyed)
    it.flows()
    with outside():
        for name in destroyed:
            it.lab.replace(name, bare=False)
    mount(it.lab, destroyed, store)
    Operator(it.cluster, it.lab, destroyed, print).restore()
    it.stream.complete(it.stream.collectors)
    result = nothing_is_lost(it)
    print(f"{result.acknowledged} rows in each file;  the log deleted {deleted(it, 'trades')}")
