"""The script on a machine, with a folder for / and played processes."""

import os
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from standfastctl.cluster.files import layout
from standfastctl.tasks.adoption import on_machine
from standfastctl.tasks.adoption.on_machine import ASIDE, FENCE, Machine

LAYOUT = {key: path for key, path in vars(layout).items() if key.isupper()}
HOLD = (
    "import fcntl, sys; f = open(sys.argv[1], 'a'); fcntl.lockf(f, 2); print(flush=True); input()"
)


class Host:
    def __init__(self, root, patch, log, voter):
        self.root, self.log, self.voter = root, root / log, root / voter
        self.commands, self.fenced_at_kill = [], []
        self.data = root / "var/lib/kafka/data"
        patch.setattr(on_machine, "run", self.run)
        patch.setattr(os, "kill", self.kill)
        self.put("proc/self/mountinfo", "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n")
        self.put(f"{log}/meta.properties", "version=0\nbroker.id=7\n")
        self.put(f"{log}/orders-0/00000000000000000000.log", "records")
        self.put(f"{log}/recovery-point-offset-checkpoint", "0\n1\norders 0 5\n")
        self.put(f"{log}/.lock", "")
        self.put(f"{voter}/myid", "3\n")
        self.put(f"{voter}/version-2/snapshot.1", "old tree")
        self.put("opt/server.properties", "# a comment \\\nlog.dirs : a,\\\n  b\r\nport 9093\n")
        self.put("opt/zoo.cfg", f"dataDir={self.voter}\n")
        self.process(11, "kafka.Kafka", "server.properties", "--override", "port=9094")
        self.process(12, "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg")
        (root / "proc/11/fd/9").symlink_to(self.log / ".lock")

    def put(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def process(self, pid, *words):
        self.put(f"proc/{pid}/cmdline", "\0".join(["java", "-Xmx1G", *words, ""]))
        self.put(f"proc/{pid}/comm", "java\n")
        (self.root / f"proc/{pid}/fd").mkdir()
        for name, to in {"cwd": self.root / "opt", "exe": "/usr/bin/java", "root": "/"}.items():
            (self.root / f"proc/{pid}/{name}").symlink_to(to)

    def run(self, *command):
        self.commands.append(command)
        if command[0] == "install":
            Path(command[-1]).mkdir(parents=True, exist_ok=True)
        return ""

    def kill(self, pid, _):
        self.fenced_at_kill.append(not (self.root / "opt/server.properties").exists())
        shutil.rmtree(self.root / f"proc/{pid}")

    @property
    def machine(self):
        return Machine(LAYOUT, self.root)

    def files(self, *tops):
        every = (
            path
            for top in tops or ("opt", self.log, self.voter)
            for path in (self.root / top).rglob("*")
        )
        return {
            path: path.read_text()
            for path in every
            if path.is_file() and "before-return" not in str(path) and path.name != ".lock"
        }

    def adopt(self):
        self.machine.record("recorded")
        for _ in range(2):  # as after a kill
            self.machine.stop("kafka")
            self.machine.stop("zookeeper")
            self.machine.take(3)


@pytest.fixture
def host(tmp_path, monkeypatch):
    return Host(tmp_path, monkeypatch, "srv/log", "srv/zookeeper")


def test_it_reads_a_server_as_java_does_and_changes_nothing(host):
    host.process(13, "kafka.Kafka", "/etc/standfast/kafka/current/server.properties")
    before = sorted(host.root.rglob("*"))
    found = host.machine.look([])
    (broker,), (voter,) = found["servers"].values()
    assert (broker["number"], voter["number"], broker["heap"]) == (7, 3, "1G")
    assert broker["settings"] == {"log.dirs": "a,b", "port": "9094"}
    assert (broker["folders"], found["replicas"]["orders-0"][0]) == ([str(host.log)], 7)
    assert sorted(host.root.rglob("*")) == before


@pytest.mark.parametrize(
    ("log", "voter"),
    [
        ("srv/log", "srv/zookeeper"),
        ("var/lib/kafka", "var/lib/zookeeper"),
        ("var/lib/kafka/data", "var/lib/zookeeper/data"),
    ],
)
def test_the_log_moves_and_comes_back_with_what_was_written_since(
    tmp_path, monkeypatch, log, voter
):
    host = Host(tmp_path, monkeypatch, log, voter)
    before = host.files()
    host.adopt()
    assert host.fenced_at_kill == [True, True]
    assert (host.data / "orders-0/00000000000000000000.log").read_text() == "records"
    assert (host.log / FENCE).exists() != (host.log == host.data)
    assert (host.voter / f"version-2{ASIDE}/snapshot.1").exists()
    assert not list(tmp_path.glob("var/lib/zookeeper/data/version-2"))
    host.put("var/lib/kafka/data/orders-1/0.log", "newer")
    (host.data / "standfast-test-0").mkdir()
    host.put("var/lib/kafka/data/standfast-stamp", "1")
    host.put("var/lib/kafka/salvage/a/kept.json", "[]")
    host.put("var/lib/zookeeper/data/version-2/snapshot.9", "new tree")
    for _ in range(2):
        host.machine.give_back([])
    assert host.files() == before | {host.log / "orders-1/0.log": "newer"}
    folders = {path.name for path in host.log.glob("*/")}
    assert folders == {"orders-0", "orders-1", "standfast-test-0"}
    with broker_on(host.log):  # killed again, after the old broker's start
        host.machine.give_back([])


@contextmanager
def broker_on(folder):
    words = [sys.executable, "-c", HOLD, folder / ".lock"]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as broker:
        broker.stdout.readline()
        yield
        broker.communicate(b"\n")


def test_a_log_that_stayed_behind_gets_its_compacted_topics_anew(tmp_path, monkeypatch):
    """Its second directory is Standfast's home."""
    host = Host(tmp_path, monkeypatch, "srv/log", "srv/zookeeper")
    for path in ("var/lib/kafka/.lock", "var/lib/kafka/prices-0/0.log"):
        host.put(path, "old")
    (tmp_path / "proc/11/fd/8").symlink_to(tmp_path / "var/lib/kafka/.lock")
    host.adopt()
    host.put("var/lib/kafka/data/prices-0/0.log", "new")
    host.machine.give_back(["prices"])
    assert ([*host.data.parent.glob("*/")], (host.log / "orders-0").exists()) == ([], True)
    assert sorted(path.read_text() for path in tmp_path.rglob("0.log")) == ["new", "old"]


def test_no_log_moves_under_a_broker(host):
    host.machine.record("recorded")
    with broker_on(host.log), pytest.raises(OSError, match="still runs"):
        host.machine.take(3)
    assert (host.log / "orders-0").exists()


def test_a_fenced_brokers_empty_checkpoint_replaces_none(host):
    host.adopt()
    (host.log / "recovery-point-offset-checkpoint").write_text("")
    host.machine.take(3)
    assert "orders" in (host.data / "recovery-point-offset-checkpoint").read_text()


@pytest.mark.parametrize("bound", [True, False])
def test_a_log_on_its_own_disk_moves_only_into_a_folder_of_that_disk(host, bound):
    mounts = ["1 0 8:1 / / rw - ext4 a rw", f"2 1 8:2 / {host.root}/srv rw - xfs b rw"]
    mounts += [f"3 1 8:2 /standfast {host.data.parent} rw - xfs b rw"] * bound
    host.put("proc/self/mountinfo", "\n".join(mounts))
    (host.root / "srv/standfast/data").mkdir(parents=True)
    host.adopt()
    assert (host.root / "srv/standfast/data/orders-0").exists() == bound
    assert (host.log / "orders-0").exists() != bound


def test_an_old_voter_starts_again_after_a_boot_has_emptied_tmp(host):
    host.machine.record("recorded")
    for gone in (host.voter, host.log, host.root / "proc/11", host.root / "proc/12"):
        shutil.rmtree(gone)
    assert not (host.machine.state()["whole"] or host.machine.state()["has_tree"])
    host.machine.start("zookeeper")
    assert ((host.voter / "myid").read_text(), host.commands[-1][-1]) == ("3\n", "zoo.cfg")
