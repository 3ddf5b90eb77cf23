"""A feed floods the disks, with and without protection.

The tests go on from each other, in the order of this file.
"""

from __future__ import annotations

import os
import threading
from dataclasses import dataclass

import pytest
import yaml
from confluent_kafka import TopicPartition

from drills.way_back import Operator
from standfast.feed import Feed
from standfastctl import connect
from standfastctl.cluster.files.layout import DATA, RESERVE
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.demo import hosts
from standfastctl.demo.fab import fab, roll
from standfastctl.demo.wait import LONG, NotYet, wait_until
from standfastctl.lab.machine import Lab
from standfastctl.tasks.space.brokers import START_BYTES
from tests.drills.common import servers, staged, went_well
from tests.lab.common import everywhere, inventory_with, status, until
from tests.lab.states import anew

TOPIC, PARTITIONS, FILLER = "flood", 3, os.urandom(100_000)
RATE = 50  # records a second
pytestmark = pytest.mark.lab("own", zookeeper="long", on="three")


@dataclass
class Flood:
    cluster: Cluster
    feed: Feed
    sent: int = 0
    agreed: dict | None = None  # by partition, the offset up to which the only group has read

    def pour(self, until, what):
        """Send until something has happened, and the spool has a backlog."""
        ended = threading.Event()

        def send():
            while not ended.wait(1 / RATE):
                if self.sent - self.feed.acknowledged < 200:
                    self.feed.send(b"%d" % self.sent, FILLER)
                    self.sent += 1

        (sending := threading.Thread(target=send)).start()
        try:
            return wait_until(until, 3 * LONG, what, every=2)
        finally:
            ended.set()
            sending.join()

    def says(self, words):
        def look():
            found, _ = status(self.cluster)
            if words not in str(found["causes"]):
                raise NotYet(found["headline"])
            return found

        print(found := self.pour(look, f"status to say {words}")["causes"][0])
        return found

    def free(self):
        df = f"df --output=avail -B1 {DATA}"
        return everywhere(
            self.cluster.hosts, lambda host: int(connect.run(self.cluster, host, df).split()[-1])
        )

    def read_most(self):
        """A group passes all but the last 100 records of each partition."""
        reader = connect.consumer(self.cluster, "reader")
        places = [TopicPartition(TOPIC, number) for number in range(PARTITIONS)]
        for place in places:
            place.offset = reader.get_watermark_offsets(place, LONG)[1] - 100
        reader.commit(offsets=places, asynchronous=False)
        reader.close()
        self.agreed = {place.partition: place.offset for place in places}

    def log(self):
        log = connect.topic_log(self.cluster, TOPIC, 3 * LONG, batch=100)
        found = {(one.partition(), one.offset()): int(one.key()) for one in log}
        log.whole()
        return found

    def recovers(self, before):
        """`next:` alone leads to full. Of the records `before`, only those that were read go."""
        Operator(self.cluster, Lab.load(self.cluster.path), (), print).restore()
        assert self.feed.wait_acknowledged(timeout=LONG)
        after = self.log()
        gone = before.keys() - after.keys()
        assert gone and all(offset < self.agreed[number] for number, offset in gone)
        assert all(after[place] == before[place] for place in before.keys() - gone)
        assert {*after.values()} >= {*range(max(before.values()), self.sent)}
        print(f"{self.sent} sent, {len(gone)} deleted, {len(after)} in the log")
        until(self.cluster, "full")


@pytest.fixture(scope="module")
def flood(cluster, tmp_path_factory):
    folder, tree = tmp_path_factory.mktemp("flood"), yaml.safe_load(cluster.path.read_text())
    tree["promise"] |= {"bytes_per_day": "10MB", "disk": "2GB"}
    tree["topics"][TOPIC] = {"partitions": PARTITIONS, "settings": {"segment.bytes": 20_000_000}}
    (inventory := folder / "small.yml").write_text(yaml.safe_dump(tree, sort_keys=False))
    anew(cluster, inventory, bare=[])
    staged(inventory)
    small = load(inventory)
    with Feed(small.bootstrap, TOPIC, spool=folder / "spool", drain=1) as feed:
        yield Flood(small, feed)


def test_the_flood_is_named_and_held_back_and_no_server_stops(flood):
    cluster, before = flood.cluster, servers(flood.cluster)
    assert "it is full in" in flood.says(f"the topic {TOPIC} grows most")["what"]
    assert f"prune --records={TOPIC}" in flood.says("producers are held back")["do"]
    assert flood.sent > flood.feed.acknowledged and all(flood.free().values())
    kept = fab(cluster.path, "prune", f"--records={TOPIC}", "--yes")
    print(kept.text)
    assert (kept.code, "keep: no group has read them" in kept.text) == (1, True)
    flood.read_most()
    flood.recovers(flood.log())
    assert servers(cluster) == before
    said = hosts.journal(cluster, "kafka1", "standfast-probe.service", 0)
    assert f"the topic {TOPIC} grows most" in said and "over producers-held" in said


def test_from_disks_without_a_byte_the_advice_leads_back(flood):
    cluster = flood.cluster
    inventory_with(cluster, cluster.path.parent, promise__hold_producers=False)
    staged(cluster.path)
    went_well(roll(cluster.path))
    everywhere(cluster.hosts, lambda host: connect.run(cluster, host, f"test -s {RESERVE}"))
    flood.read_most()
    before = flood.log()
    flood.pour(lambda: sum(free < 1_000_000 for free in flood.free().values()) > 1, "full disks")
    # The last broker may lose its quorum first. It is filled as its user, like the others.
    rest = f"runuser -u kafka -- sh -c 'cat /dev/zero > {DATA}/../rest; true'"
    everywhere(cluster.hosts, lambda host: connect.run(cluster, host, rest, LONG))
    assert max(flood.free().values()) < START_BYTES  # a crashing server gives a few blocks back
    print(until(cluster, "down")[0]["headline"])
    flood.recovers(before)
    went_well(fab(cluster.path, "verify"))
