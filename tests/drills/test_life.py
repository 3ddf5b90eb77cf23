"""One cluster from a release on ZooKeeper to Kafka 4, under a single load.

The release's feed and a Java application start once, and change nothing. SEED picks the victims.
"""

from __future__ import annotations

import os
import random
import shutil
from dataclasses import dataclass

import pytest
import yaml

from standfast import clients
from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.connect.inventory import become_operator
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import roll
from standfastctl.demo.outside import outside
from standfastctl.demo.power import boot
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import wait_until
from standfastctl.lab.machine import Lab
from tests.drills.common import LONGEST, MUCH, flowing, follow, staged
from tests.drills.migrations import destroy, lean_tree, on_kafka4, run, without_backups
from tests.drills.programs import Programs, kafka_4
from tests.drills.releases import checkout, deploy_with
from tests.lab.common import inventory_with
from tests.lab.states import anew

SEED = int(os.environ.get("SEED", "1"))
RECORDS, JAVA_RATE = 1_000_000, 100
pytestmark = [pytest.mark.lab("own", zookeeper="release"), pytest.mark.timeout(4 * 3600)]


@dataclass
class Life:
    stream: Stream
    chance: random.Random

    @property
    def cluster(self):
        return self.stream.cluster

    def changed(self, **changes):
        follow(self.stream, inventory_with(self.cluster, self.cluster.path.parent, **changes))

    def run(self, *words):
        return run(self.cluster.path, *words)

    def rolled(self):
        staged(self.cluster.path)
        self.run("roll", "--yes")

    def rolled_or_resumed(self):
        """A roll that stops at its gate is resumed once, as it advises."""
        first = roll(self.cluster.path, seconds=LONGEST)
        print(first.text, flush=True)
        if first.code:
            assert "run standfastctl roll to resume" in first.text
            assert "rolled back" not in first.text
            self.stream.healthy()
            self.run("roll", "--yes")

    def destroyed(self, count):
        names = sorted(self.chance.sample(list(self.cluster.hosts), count))
        destroy(self.cluster, self.stream, names)
        self.filled()

    def filled(self):
        """A new host's collector reads the whole log, which grows with the test's duration."""
        self.stream.caught_up(LONGEST)

    def migrated(self):
        self.changed(metadata="kraft")
        assert "as before the copy" in self.run("migrate")
        self.run("migrate", "--finalize")

    def upgraded(self):
        """Kafka 3.9 has no pre-vote. So while the quorum is mixed, a controller that starts slowly
        causes elections.
        """
        follow(self.stream, on_kafka4(self.cluster.path))
        staged(self.cluster.path)
        self.rolled_or_resumed()
        self.changed(controller__metadata_version="4.4")
        self.rolled()

    def grown(self):
        """Nine servers and a collector that fills its file leave two cores no room for a roll."""
        self.changed(hosts__kafka4={"address": "198.18.0.16", "broker_id": 4})
        with outside():
            Lab.load(self.cluster.path).up(bare=[])
        connect.read_ssh_anew()
        self.run("add", "kafka4")
        self.filled()
        self.rolled_or_resumed()
        assert self.stream.seen.brokers().leads("kafka4")

    def cut(self):
        lab = Lab.load(self.cluster.path)
        with outside():
            lab.cut(*self.cluster.nodes)
        boot(lab, self.cluster.nodes, print)


STEPS = {
    "updated": Life.rolled,
    "a host replaced": lambda life: life.destroyed(1),
    "certificates renewed": lambda life: life.run("renew"),
    "two hosts destroyed and replaced": lambda life: life.destroyed(2),
    "migrated": Life.migrated,
    "upgraded to Kafka 4": Life.upgraded,
    "a broker added": Life.grown,
    "the power cut": Life.cut,
}


@pytest.fixture
def born(cluster, tmp_path, monkeypatch):
    """The release's checkout, and a cluster that it deployed, with an authority that it made."""
    root = checkout(tmp_path)
    tree = lean_tree(root / "inventory/lab.yml", tmp_path)
    tree["security"]["authority"] = str(tmp_path / "authority")
    tree["promise"] |= {"bytes_per_day": "600MB", "disk": "16GB"}
    tree["topics"]["orders"] = {"partitions": 3}
    tree["applications"]["old"] |= {"reads": ["orders"], "writes": ["orders"]}
    (inventory := tmp_path / "life.yml").write_text(yaml.safe_dump(tree, sort_keys=False))
    monkeypatch.setenv(clients.IDENTITY, "")
    anew(cluster, inventory, bare=[])
    deploy_with(root, inventory)
    become_operator(load(inventory))
    yield root, load(inventory)
    without_backups(cluster, tmp_path)


def test_a_life_loses_no_record(born, tmp_path, figure):
    root, cluster = born
    run(cluster.path, "identity", "old")
    shutil.copytree(cluster.security.authority / "old", tmp_path / "old")
    with outside():
        programs = Programs(tmp_path, kafka_4())
    with (
        flowing(cluster, "life", MUCH, seed=SEED, package=root / "consumers") as stream,
        programs.living("old", "orders", JAVA_RATE) as java,
    ):
        life = Life(stream, random.Random(SEED))
        for what, step in STEPS.items():
            with stream.fault(what):
                step(life)
                stream.healthy()
            fault = stream.faults[-1]
            print(f"{fault}; {stream.acknowledged} records so far", flush=True)
            figure(f"{what}: acknowledgements paused", fault.acknowledged.worst)
            figure(f"{what}: the whole", (fault.until - fault.at) / 1000)
            assert java.poll() is None, (tmp_path / "Life.log").read_text()
        wait_until(lambda: stream.acknowledged >= RECORDS, 2 * RECORDS / MUCH, "a million", every=5)
        (sent,), (acknowledged,), got, log, (moved,) = (
            [*map(int, line.split())] for line in java.communicate("end\n", 600)[0].splitlines()
        )
    print(f"feed: {stream.acknowledged}; Java: {sent} sent, {len(got)} read, {len(log)} in the log")
    assert acknowledged == sent > RECORDS / MUCH * JAVA_RATE / 2
    assert (sorted(log), moved) == ([*range(sent)], 0)
    assert set(got) == set(log)
    # A rebalance repeats what was not committed. A position that is lost repeats everything.
    assert sorted(number for number in got if number < 30) == [*range(30)]
    life.run("verify")
    assert deploy(life.cluster.path).changes == 0
