"""A hand-installed Kafka is adopted under load, and given back or upgraded.

The application starts once, with Kafka's defaults, and is never reconfigured.
"""

from __future__ import annotations

import re
import subprocess
import sys
import time
from contextlib import contextmanager
from dataclasses import replace

import pytest
import yaml

from drills import faults
from drills.faults.machines import blackout
from drills.plan import Planned
from standfast import clients
from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.connect.inventory import become_operator
from standfastctl.demo.fab import PROGRAM, Running, fab
from standfastctl.demo.outside import outside
from standfastctl.demo.power import boot
from standfastctl.demo.wait import LONG, wait_until
from standfastctl.lab.machine import Lab
from standfastctl.tasks.adoption import survey
from standfastctl.tasks.identity.settings import JAVA
from tests.drills.common import LONGEST, loaded, nothing_is_lost, staged, wait_for_the_lock
from tests.drills.migrations import lean_tree, on_kafka4, run, without_backups
from tests.drills.old_cluster import HISTORY, HOME, OldCluster
from tests.drills.programs import Programs, kafka_4
from tests.lab.common import inventory_with, status, until
from tests.lab.states import anew

PAUSE = 5.0  # seconds: the target for the slowest acknowledgement
pytestmark = [pytest.mark.lab("own", zookeeper="long"), pytest.mark.timeout(2 * 3600)]
# Runs a command that alone has another hosts file.
RESOLVING = ("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"')


class Site:
    """The old cluster with its application, and the project that `init` makes of it."""

    def __init__(self, cluster, folder, patch, pom, **how):
        self.folder, self.inventory = folder, folder / "project/inventory/production.yml"
        self.tree = lean_tree(cluster.path, folder)
        for key in ("hardened", "foreign", "security", "firewall", "applications"):
            self.tree.pop(key, None)
        (bare := folder / "bare.yml").write_text(yaml.safe_dump(self.tree, sort_keys=False))
        patch.setenv(clients.IDENTITY, "")
        anew(cluster, bare, bare=[])
        self.lab, self.hosts = Lab.load(bare), replace(load(bare), witnesses={})
        self.old = OldCluster(self.hosts, pom, **how)
        self.old.install()
        (folder / "hosts").write_text(f"127.0.0.1 localhost\n{self.old.names}")
        self.resolving = (*RESOLVING, str(folder / "hosts"))
        fill = [sys.executable, "-m", "tests.drills.old_cluster", bare]
        subprocess.run([*self.resolving, *fill], check=True)
        patch.setattr("standfastctl.demo.fab.PROGRAM", (*self.resolving, *PROGRAM))

    def init(self):
        addresses = ",".join(host.address for host in self.hosts.hosts.values())
        words = ("--adopt", f"--hosts={addresses}", f"--ssh-config={self.hosts.ssh.config}")
        said = self.run("init", str(self.inventory.parents[1]), *words)
        print(self.inventory.read_text())
        return said

    def run(self, *words):
        return run(self.inventory, *words)

    def killed(self, line, *words, after=0.0):
        """Run adopt until it prints `line`."""
        with Running(self.inventory, "adopt", "--yes", *words) as running:
            running.says(line, LONGEST)
            time.sleep(after)
        print(running.text, flush=True)
        wait_for_the_lock(self.hosts)

    @contextmanager
    def application(self):
        """No record is missing, twice or at another offset, for the consumer or in the log."""
        (self.folder / "app").mkdir()
        settings = f"bootstrap.servers={self.hosts.bootstrap}\ngroup.id=shop\nlinger.ms=100\n"
        (self.folder / "app" / JAVA).write_text(f"{settings}auto.offset.reset=earliest\n")
        with outside():
            programs = Programs(self.folder, kafka_4(), self.resolving)
        with programs.living("app", "orders", 100) as java:
            wait_until(lambda: "Resetting offset" in self.log, LONG, "the consumer")
            time.sleep(3)
            yield
            (sent,), (acknowledged,), got, log, (moved,) = (
                [*map(int, line.split())] for line in java.communicate("end\n", 600)[0].splitlines()
            )
        print(f"Java: {sent} sent, {len(got)} read, {len(log)} in the log, {moved} moved")
        assert (acknowledged, moved) == (sent, 0)
        assert sorted(got) == sorted(log) == [*range(sent)]

    @property
    def log(self):
        return (self.folder / "Life.log").read_text()

    @contextmanager
    def timed(self, figure, what):
        began = time.time()
        yield
        slow = re.findall(r"slow (\d+) (\d+)", self.log)
        worst = max((int(ms) for at, ms in slow if int(at) > 1000 * began), default=1000)
        figure(f"{what}: the slowest acknowledgement (at least 1 s)", worst / 1000, PAUSE)
        figure(f"{what}: the whole", time.time() - began)

    def has_its_records(self):
        """Only once the brokers advertise addresses can this process read from them."""
        cluster = load(self.inventory)
        history = [(m.offset(), m.value()) for m in connect.topic_log(cluster, "history", LONG)]
        assert history == [(number, b"%d" % number) for number in range(HISTORY)]
        topics = survey.topics(cluster).topics
        assert topics["prices"].settings["cleanup.policy"] == "compact"
        assert {len(p.isr) for topic in topics.values() for p in topic.partitions} == {3}
        return topics

    def old_files(self):
        find = f"find {HOME} /etc/systemd/system -path '*kafka*' -o -path '*zookeeper*' | sort"
        return {name: self.old.run(name, find).split() for name in self.hosts.hosts}


@pytest.mark.lab("own", zookeeper="release")
def test_kafka_3_under_its_own_units_is_adopted_and_given_back(
    cluster, tmp_path, monkeypatch, figure
):
    """The old folders are Standfast's own, the ones above them, and others."""
    site = Site(
        cluster, tmp_path, monkeypatch, "kafka36", units=True,
        logs=("/var/lib/kafka", "/var/lib/kafka/data", "/srv/kafka-logs"),
        voters=("/var/lib/zookeeper", "/var/lib/zookeeper/data", "/srv/zookeeper"),
    )  # fmt: skip
    files = site.old_files()
    with site.application():
        assert "One replica" in site.init()
        assert site.old_files() == files
        with site.timed(figure, "adopt 3.6.2"):
            site.run("adopt", "--yes")
        assert "adopt --finalize" in until(load(site.inventory), "full")[0]["next"]
        site.run("verify")
        assert site.has_its_records()["orders"].min_isr == 2
        assert set(site.old.running().values()) == {0}
        raised = inventory_with(load(site.inventory), tmp_path)
        raised.write_text(re.sub(r".*inter\.broker\.protocol.*", "", raised.read_text()))
        assert "adopt --finalize first" in fab(raised, "deploy", "--yes").text

        # Somebody finds the old settings, while Standfast's broker is down.
        site.old.run("kafka3", "systemctl stop kafka", f": > {HOME}/kafka.out")
        found = "config/server.properties.before-standfast --override zookeeper.connect=kafka1:2181"
        site.old.start("kafka3", "kafka", found)
        stopped = f"grep -c 'not in the form of topic-partition' {HOME}/kafka.out"
        wait_until(lambda: site.old.run("kafka3", stopped), LONG, "the old broker to give up")
        site.old.run("kafka3", "systemctl start kafka")
        until(load(site.inventory), "full")

        with site.timed(figure, "adopt --back to 3.6.2"):
            site.run("adopt", "--back", "--yes")
        assert set(site.old.running().values()) == {2}
        assert site.old_files() == files
        assert site.has_its_records()["orders"].own == {"cleanup.policy": "delete"}


def test_kafka_2_from_nohup_survives_kills_and_a_death_and_goes_on_to_kafka_4(
    cluster, tmp_path, monkeypatch, figure
):
    site = Site(
        cluster, tmp_path, monkeypatch, "kafka28", units=False,
        logs=("/tmp/kafka-logs", "/srv/kafka-a,/srv/kafka-b", "/srv/kafka-logs"),
        voters=("/tmp/zookeeper",) * 3,
    )  # fmt: skip
    with site.application():
        assert "Data in /tmp" in site.init()
        site.killed("^record the old", after=0.5)
        site.killed("^install Standfast", after=8)
        site.killed("^pin each")
        site.killed("^give every topic", after=2)
        site.killed("stopping the old servers", after=1.5)
        site.killed("starting Standfast's servers", after=2)
        site.killed("replicas are in sync")
        site.killed("^give every topic", after=1)

        states = survey.states(site.hosts)
        dead = min(name for name, state in states.items() if state.stage == "recorded")
        with outside():
            site.lab.cut(dead)
        assert f"switch {dead} on" in status(load(site.inventory))[0]["next"]
        assert "next: switch it on" in fab(site.inventory, "adopt", "--yes").text
        boot(site.lab, [dead], print)
        site.killed("^start the guardians", after=5)
        site.run("adopt", "--yes")

        site.killed("stopping Standfast's servers", "--back", after=2)
        site.killed("starting the old servers", "--back")
        site.killed("^kafka3: .* in sync", "--back")
        site.run("adopt", "--back", "--yes")
        assert set(site.old.running().values()) == {2}

        with site.timed(figure, "adopt 2.8.2"):
            site.run("adopt", "--yes")
        site.has_its_records()
        site.inventory.write_text(re.sub(r".*delete this line.*\n", "", site.inventory.read_text()))
        with site.timed(figure, "adopt --finalize"):
            site.run("adopt", "--finalize", "--yes")
        assert fab(site.inventory, "adopt", "--back").code == 1
        site.run("verify")
    follow_the_road(site, tmp_path)
    without_backups(load(site.inventory), tmp_path)


def follow_the_road(site, folder):
    """Do what `status` names, up to Kafka 4 and the ladder."""
    tree = yaml.safe_load(site.inventory.read_text())

    def advised(command, **changes):
        assert command in site.run("status")
        tree.update(changes)
        site.inventory.write_text(yaml.safe_dump(tree, sort_keys=False))

    tree["accept_risk"] = [risk for risk in tree["accept_risk"] if risk["setting"] != "security"]
    tree["topics"] |= {"trades": {"partitions": 6}, "trades.dead-letter": {"partitions": 3}}
    own = {key: site.tree[key] for key in ("lab", "ssh", "sinks", "consumers")}
    security = {"authority": str(folder / "authority")}
    advised("standfastctl secure", security=security, ports={"kafka": 9096}, **own)
    site.run("secure", "--close")
    advised("standfastctl move-voter", witnesses=site.tree["witnesses"])
    site.run("move-voter")
    advised("standfastctl migrate", metadata="kraft")
    site.run("migrate")
    site.run("migrate", "--finalize")
    site.inventory = on_kafka4(site.inventory)
    site.inventory.write_text(f"{site.inventory.read_text()}ports: {{kafka: 9096}}\n")
    staged(site.inventory)
    site.run("roll")
    become_operator(cluster := load(site.inventory))
    with loaded(cluster, site.lab, folder / "ladder") as ground:
        order = tuple(cluster.hosts)
        faults.strike(ground, Planned("power cuts of all in turn", order, aim="controller", gap=6))
        blackout(ground, lambda: None)
        nothing_is_lost(ground)
        ground.stream.whole(elect=True)
    site.has_its_records()
    site.run("verify")
