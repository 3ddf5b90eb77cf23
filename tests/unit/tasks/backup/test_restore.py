"""A restore begins only where nothing is left; no broker starts before the tree is whole."""

from __future__ import annotations

import json
import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster, Security
from standfastctl.cluster.recovery.tree import CLUSTER
from standfastctl.tasks.backup import archive, restore, restore_checks, tree, zookeeper
from standfastctl.tasks.recovery import ensemble
from standfastd.gate import whose
from tests.unit.verify_base import lab

COPY = {"epoch": 3, "end": 9, "high": 9, "fault": "", "noted": 3, "topic_id": "an id"}
BEFORE = {CLUSTER: {"id": "mine"}}
LAB = lab()


class Machines:
    """What they answer, and what is done to them, in its order."""

    def __init__(self, fake, file: Path) -> None:
        self.fake, self.file = fake, file
        self.done: list[str] = []
        self.serving = False
        self.holding: dict[str, str] = {}
        self.silent = ""
        self.nodes: dict[str, Any] = {}
        self.id = "mine"
        self.has: dict[str, str] = {}
        self.copies = {"trades-0": COPY}
        self.listed = ""
        self.without_units = ""

    def restore(self, options="", *typed, before=BEFORE):
        backup = archive.Backup({"at": 1.0}, before, {}, {}, "zookeeper")
        self.file.write_bytes(archive.pack(backup))
        return self.fake.run(f"restore {self.file if before else 'none'} {options}", *typed)

    def refused(self, *args, **more) -> str:
        done = self.restore(*args, **more)
        assert done.code == 1
        return done.err

    def run(self, name: str, command: str) -> str:
        if name == self.silent:
            raise OSError(f"{name}: does not answer")
        if command == zookeeper.HOLDS:
            return self.holding.get(name, "")
        if command == restore_checks.HAS:
            return self.has.get(name, f"cluster.id={self.id}\n")
        if command == restore_checks.LISTED:
            return self.listed
        if name == self.without_units and "start" in command and "kafka.service" in command:
            raise OSError(f"{name}: Unit kafka.service not found")
        if "standfast copies" in command:
            return json.dumps(self.copies)
        words = {restore.STOP: "stop", "version=0": "mark", "initialize": "begin", "start": "start"}
        self.done += [what for word, what in words.items() if word in command][:1]
        return ""

    def serves(self, *_: object) -> None:
        self.serving = True

    def voters(self, _: Cluster) -> list[str]:
        if not self.serving:
            raise ensemble.NoQuorum([])
        return ["a:1"]

    def write(self, _: object, nodes: dict[str, Any], owner: str) -> None:
        self.done.append("the cluster id" if CLUSTER in nodes else "the tree")
        self.nodes |= nodes


@pytest.fixture
def machines(monkeypatch, fake, tmp_path) -> Machines:
    found, fake.cluster = Machines(fake, tmp_path / "backup"), LAB
    fake.on("", lambda name, sent: found.run(name, sent.string))
    monkeypatch.setattr(connect, "registry", lambda _: found.nodes)
    monkeypatch.setattr(ensemble, "serving", found.voters)
    monkeypatch.setattr(ensemble, "serves", found.serves)
    monkeypatch.setattr(tree, "write", found.write)
    monkeypatch.setattr(tree, "hand_over", lambda *_: None)
    monkeypatch.setattr(restore, "deploy", lambda *_, **__: None)
    return found


def test_the_brokers_may_start_once_the_tree_is_whole(machines: Machines) -> None:
    assert machines.restore().code == 0
    order = list(dict.fromkeys(machines.done))
    assert order == ["stop", "mark", "begin", "start", "the tree", "the cluster id"]
    assert machines.done[-1] == "start"
    assert machines.nodes["/brokers/topics/trades/partitions/0/state"]["isr"] == [1, 2, 3]


def test_what_was_interrupted_goes_on_with_the_ensemble_that_began(machines: Machines) -> None:
    machines.serving = True
    assert machines.restore(before={}).code == 0
    assert "begin" not in machines.done
    assert machines.nodes[CLUSTER]["id"] == "mine"


def test_where_anything_is_left_nothing_is_done(machines: Machines) -> None:
    machines.holding = {"kafka2": "log.1", "witness1": "snapshot.5"}
    said = machines.refused()
    assert "still exist on kafka2 and witness1" in said
    assert "standfastctl last-stand kafka2" in said
    machines.holding, machines.silent = {}, "witness2"
    assert "cannot tell what data it holds: witness2: does not answer" in machines.refused()
    machines.silent, machines.serving, machines.nodes = "", True, dict(BEFORE)
    assert "ZooKeeper is serving, and has the cluster's metadata" in machines.refused()
    assert machines.done == []


def test_a_witness_that_is_destroyed_is_left_out(machines: Machines) -> None:
    machines.silent = "witness1"
    assert machines.restore("--without witness1").code == 0
    assert machines.done[-1] == "start"


def test_a_broker_is_not_left_out(machines):
    assert (machines.restore("--without witness1,kafka2").code, machines.done) == (2, [])


def test_a_backup_of_another_cluster_is_refused(machines: Machines) -> None:
    machines.id = "another"
    assert "the backup is of cluster mine, the brokers' data of another" in machines.refused()
    assert machines.done == []


@pytest.mark.parametrize(
    ("has", "said"),
    [
        ("cluster.id=other", "belong to different clusters"),
        ("bare", "next: standfastctl replace kafka3;"),
    ],
)
def test_a_foreign_disk_or_a_bare_machine_is_refused_before_a_broker_is_stopped(
    has: str, said: str, machines: Machines
) -> None:
    machines.has = {"kafka3": has}
    assert said in machines.refused()
    assert machines.done == []


def test_rights_and_passwords_are_the_inventorys(machines: Machines, tmp_path: Path) -> None:
    old = {"/config/users/gone": {"config": {}}, "/kafka-acl/Topic/gone": {"acls": []}}
    security = Security(tmp_path, revoked=("feed",))
    machines.fake.cluster = replace(LAB, security=security)
    assert machines.restore(before=BEFORE | old).code == 0
    assert not old.keys() & machines.nodes.keys()
    assert machines.nodes["/kafka-acl/Topic/*"]["acls"][0]["permissionType"] == "Deny"


def test_what_only_a_damaged_copy_had_is_given_up_by_an_operator_alone(machines: Machines) -> None:
    machines.copies = {"trades-0": {**COPY, "fault": "a flipped bit"}}
    assert machines.restore("", "n").code == 1
    assert set(machines.done) == {"stop"}
    assert "only by a missing replica are lost: trades 0" in machines.restore("--yes").out
    assert "the cluster id" in machines.done


LONGER = str(99 * 86_400_000)
LIST = 'brokers = {}\nbootstrap = []\n[[topic]]\nname = "trades"\nsettings = {{{}}}\n'


@pytest.mark.parametrize(
    ("listed", "backup", "name"),
    [
        (LIST.format([1, 2, 3], f'"retention.ms" = "{LONGER}"'), {}, "retention:trades"),
        ("", {"retention.ms": LONGER}, "retention:trades"),
        (LIST.format([1, 2, 3, 4], ""), {}, "broker:4"),
    ],
)
def test_a_stale_inventory_needs_consent_before_a_broker_is_stopped(
    listed, backup, name, machines, monkeypatch
):
    machines.listed, before = listed, BEFORE | {"/config/topics/trades": {"config": backup}}
    said = machines.refused("--yes", before=before)
    assert said.rstrip().endswith(f"ALLOW={name} standfastctl restore {machines.file}")
    assert machines.done == []
    monkeypatch.setenv("ALLOW", name)
    machines.restore(before=before)
    assert machines.nodes["/config/topics/trades"]["config"]["retention.ms"] != LONGER


@pytest.mark.parametrize(("prompt", "done"), [("Stop every", set()), ("Go on?", {"stop"})])
def test_a_voter_that_came_back_during_a_prompt_keeps_its_data(prompt, done, machines, fake):
    def answer(question):
        machines.holding = {"kafka2": "log.1"} if prompt in question else {}
        return "y"

    fake.cluster = replace(LAB, lab=None)
    machines.copies = {"trades-0": {**COPY, "fault": "a flipped bit"}}
    fake.patch("builtins.input", answer)
    assert "still exist on kafka2" in machines.refused("", "y")
    assert set(machines.done) == done


def test_the_gate_holds_an_empty_broker_until_the_tree_is_complete(machines, tmp_path):
    assert machines.restore().code == 0
    (command,) = [c for name, c in machines.fake.sent if name == "kafka3" and "version=0" in c]
    command = command.replace("/var/lib", str(tmp_path)).replace("-o kafka -g kafka", "")
    command, data = command.replace("chown kafka:", "true"), tmp_path / "kafka/data"
    assert whose.stranger(data, "") == ""
    subprocess.run(command, shell=True, check=True)
    assert "has no cluster" in whose.stranger(data, "")
    assert whose.stranger(data, "mine") == ""
    meta = data / "meta.properties"
    assert meta.read_text() == "version=0\nbroker.id=3\ncluster.id=mine\n"
    meta.write_text("Kafka's own")
    subprocess.run(command, shell=True, check=True)
    assert meta.read_text() == "Kafka's own"


def test_the_old_brokers_are_started_before_a_new_machine_is_deployed(machines, monkeypatch):
    def deploy(_, **__):
        started.append(set(machines.fake.got("start.*kafka.service")) - {"kafka1"})

    started = []
    machines.without_units, machines.has = "kafka1", {"kafka1": ""}
    monkeypatch.setattr(restore, "deploy", deploy)
    assert machines.restore().code == 0
    assert started[0] == {"kafka2", "kafka3"}


def test_an_ensemble_that_began_and_was_given_nothing_holds_nothing(tmp_path: Path) -> None:
    """By the very command, in a folder in place of /var/lib."""

    def held() -> str:
        command = zookeeper.HOLDS.replace("/var/lib", str(tmp_path))
        done = subprocess.run(command, shell=True, capture_output=True, text=True, check=True)
        return done.stdout.strip().rpartition("/")[2]

    assert held() == ""
    data, log = (tmp_path / "zookeeper" / name / "version-2" for name in ("data", "log"))
    data.mkdir(parents=True)
    for name in ("snapshot.0", "currentEpoch"):
        (data / name).touch()
    assert held() == ""
    (data / "snapshot.1a").touch()
    assert held() == "snapshot.1a"
    (data / "snapshot.1a").unlink()
    log.mkdir(parents=True)
    (log / "log.1").touch()
    assert held() == "log.1"


@pytest.mark.parametrize("bare", [True, False])
def test_every_voter_may_begin_empty_in_an_epoch_later_than_any(
    bare: bool, machines: Machines, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """By the very command, in a folder in place of /. A bare machine has its files staged alone."""
    asked = []
    monkeypatch.setattr(connect, "run", lambda _, name, line, *__: asked.append((name, line)) or "")
    zookeeper.begin(LAB)
    mine = [line for name, line in asked if name == "witness1"]
    command = " && ".join(line for line in mine if "initialize" in line or "staged" in line)
    programs = tmp_path / "bin"
    programs.mkdir()
    for name, does in (
        ("systemctl", 'echo "$@" >> "$0.did"'), ("chown", "true"),
        ("install", 'shift 7; mkdir -p "$@"'),
    ):  # fmt: skip
        (programs / name).write_text(f"#!/bin/sh\n{does}\n")
        (programs / name).chmod(0o755)
    sets = tmp_path / "etc/standfast/zookeeper"
    (sets / "abc").mkdir(parents=True)
    for unit in ("zookeeper.service", "zookeeper-classes.service"):
        (sets / "abc" / unit).touch()
    (tmp_path / "etc/systemd/system").mkdir(parents=True)
    (sets / "staged").symlink_to("abc")
    if not bare:
        (sets / "current").symlink_to("def")
        (sets / "def").mkdir()
    for place in ("/etc/", "/var/lib/"):
        command = command.replace(place, f"{tmp_path}{place}")
    subprocess.run(command, shell=True, check=True, env={"PATH": f"{programs}:/usr/bin:/bin"})
    assert (sets / "current").readlink() == Path("abc" if bare else "def")
    assert (tmp_path / "etc/systemd/system/zookeeper.service").is_symlink() == bare
    assert (tmp_path / "etc/systemd/system/zookeeper-classes.service").exists() == bare
    assert ("daemon-reload" in (programs / "systemctl.did").read_text()) == bare
    home = tmp_path / "var/lib/zookeeper"
    assert (home / "data/myid").read_text() == f"{LAB.voters['witness1'].voter_id}\n"
    for name in ("currentEpoch", "acceptedEpoch"):
        assert int((home / "data/version-2" / name).read_text()) > 29_000_000
    assert (home / "log/initialize").exists()


def test_a_file_that_is_no_backup_ends_with_2(tmp_path, fake):
    (tmp_path / "other").write_text("text")
    for name, why in (("other", "not a backup"), ("nowhere", "No such file")):
        done = fake.run(f"restore {tmp_path / name}")
        assert (done.code, why in done.err) == (2, True)


def test_roles_come_last_and_do_not_fail_it(machines, fake):
    fake.give_role("kafka1", fails="deploy.py:3: oops")
    done = machines.restore()
    assert (done.code, fake.sent[-1]) == (0, ("kafka1", "role")) and "deploy.py:3" in done.err
