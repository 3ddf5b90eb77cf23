"""A restore on KRaft, by its very commands in a folder in place of each machine's /."""

from __future__ import annotations

import io
import json
import re
import shlex
import subprocess
import sys
import threading
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from standfastctl.cluster.files.layout import DATA, METADATA
from standfastctl.tasks import waiting
from standfastctl.tasks.backup import archive, kraft, restore, restore_checks, voters
from standfastctl.tasks.recovery import ensemble
from standfastctl.tasks.recovery.modes import MODES
from standfastd.__main__ import main as standfast
from standfastd.kraft import records
from standfastd.on_disk import copies, formatted, metadata_log, seed
from standfastd.on_disk.metadata_log import FOLDER
from tests.unit.clock_base import Clock
from tests.unit.inventory_base import KRAFT, loaded
from tests.unit.records_base import ID, VERSION, config, log, partition, topic

CLUSTER = "-" + 21 * "c"
COPY = {"epoch": 3, "end": 9, "noted": 3, "topic_id": ID}
RESTORE = "restore none --yes"
START = (VERSION, topic("later"), partition(3, 1, 2))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    return loaded(tmp_path_factory.mktemp("inventory"), KRAFT)


class Machines:
    def __init__(self, root):
        self.root, self.done, self.fails = root, [], ""
        self.lock = threading.Lock()

    def at(self, name, place):
        return Path(f"{self.root}/{name}{place}")

    def run(self, _, name, command, seconds=30):
        if command in (kraft.HOLDS, kraft.CLEAR):
            line = command.replace(METADATA, str(self.at(name, METADATA)))
            done = subprocess.run(line, shell=True, capture_output=True, text=True)
            if done.returncode:
                raise OSError(done.stderr)
            return done.stdout
        if "seed read" in command:
            return json.dumps(seed.remembered(self.at(name, DATA)).content())
        self.done += re.findall(r"systemctl start --no-block [^']*", command)
        if "standfast copies" in command:
            return json.dumps({"later-0": COPY})
        return f"cluster.id={CLUSTER}\n" if command == restore_checks.HAS else ""

    def feed(self, _, name, command, content, seconds):
        if name == self.fails:
            raise OSError("the connection was lost")
        line = shlex.split(command)[-1].replace(METADATA, str(self.at(name, METADATA)))
        with self.lock, pytest.MonkeyPatch.context() as patch:
            patch.setattr(sys, "stdin", SimpleNamespace(buffer=io.BytesIO(content)))
            assert standfast(shlex.split(line[line.index("seed write") :])) == 0

    def remembers(self, name, content, file=f"{0:020}.log"):
        (folder := self.at(name, DATA) / FOLDER).mkdir(parents=True, exist_ok=True)
        (folder / file).write_bytes(content)

    def snapshot(self, name):
        (path,) = (self.at(name, METADATA) / FOLDER).glob("*.checkpoint")
        return path.name, path.read_bytes()


@pytest.fixture
def machines(monkeypatch, tmp_path, fake, cluster):
    def none(_):
        raise ensemble.NoQuorum([], "KRaft")

    found = Machines(tmp_path)
    monkeypatch.setattr("os.fsync", lambda _: None)
    fake.cluster = cluster
    fake.on("", lambda name, sent: found.run(None, name, sent.string))
    monkeypatch.setattr(restore, "count_voters", lambda of, _: of)
    monkeypatch.setattr(kraft.tasks, "feed", found.feed)
    monkeypatch.setattr(ensemble, "serving", none)
    monkeypatch.setattr(waiting, "until", lambda *_: None)
    monkeypatch.setattr(restore, "deploy", lambda *_, **__: None)
    return found


def test_all_controllers_get_one_snapshot_that_their_gates_accept(cluster, machines, fake):
    machines.remembers("kafka2", log(*START, config("retention.ms", "7", "later"), epoch=2**30))
    fake.cluster = replace(cluster, security=replace(cluster.security, revoked=("gone",)))
    assert fake.run(RESTORE).code == 0
    ((_, content),) = {machines.snapshot(name) for name in cluster.voters}
    found = [record[:2] for record in records.read_snapshot(content)]
    assert config("retention.ms", "7", "later")[:2] in found
    assert any("CN=gone" in of["principal"] for _, of in found if of.get("permission") == 2)
    for name, voter in cluster.voters.items():
        data = machines.at(name, METADATA)
        assert formatted.read(data)[:2] == (CLUSTER, 1000 + voter.voter_id)
        state = metadata_log.of_voter(data)
        assert (state.fault, state.epoch > 2**30, state.end > 10**12) == ("", True, True)


def test_controllers_may_take_two_minutes_to_elect(cluster, fake, monkeypatch):
    clock, numbers = Clock(), frozenset(of.voter_id for of in cluster.voters.values())
    elected = clock.now + 120
    slow = MODES["kraft"]._replace(members=lambda *_: numbers if clock.now > elected else ())
    monkeypatch.setitem(MODES, "kraft", slow)
    monkeypatch.setattr("standfast.supervision.time", clock)
    fake.on("^systemctl start", "")
    voters.start(cluster)
    assert clock.now > elected


def test_an_interrupted_restore_starts_nothing_and_is_run_again(cluster, machines, fake):
    machines.fails = "kafka2"
    assert "connection was lost" in fake.run(RESTORE).err
    assert machines.done == []
    machines.fails = ""
    assert fake.run(RESTORE).code == 0
    assert len({machines.snapshot(name) for name in cluster.voters}) == 1


@pytest.mark.parametrize("file", [f"{5:020}.log", f"{5:020}-{1:010}.checkpoint"])
def test_what_a_controller_still_has_is_never_removed(file, cluster, machines, fake):
    (folder := machines.at("kafka2", METADATA) / FOLDER).mkdir(parents=True)
    (folder / seed.SEED).write_text(f"{4:020}-{1:010}.checkpoint")
    (folder / file).write_text("data")
    assert "KRaft's data still exist on kafka2" in fake.run(RESTORE).err
    with pytest.raises(OSError, match="has data again"):
        machines.run(cluster, "kafka2", kraft.CLEAR)
    identity, whole = formatted.Identity.new(CLUSTER, 1), records.snapshot([], 1, 0)
    with pytest.raises(OSError, match="already"):
        seed.write(folder.parent, identity, whole, 9, 1)
    assert (folder / file).read_text() == "data"


def test_a_snapshot_that_was_cut_off_on_its_way_is_not_written(tmp_path):
    cut = records.snapshot([VERSION], 1, 0)[:-1]
    with pytest.raises(OSError, match="incomplete"):
        seed.write(tmp_path / "data", formatted.Identity.new(CLUSTER, 1), cut, 9, 1)
    assert not list(tmp_path.iterdir())


def test_the_newest_of_the_backup_and_the_brokers_copies_counts(cluster, machines):
    assert kraft.newest(cluster, {}) == kraft.NOTHING
    machines.remembers("kafka1", log(*START, *9 * [VERSION], epoch=1))
    machines.remembers("kafka2", log(*START, epoch=2) + b"damage" * 20)
    machines.remembers("kafka3", log(VERSION, epoch=3))
    found = kraft.newest(cluster, {})
    assert (found["epoch"], found["offset"]) == (2, 3)
    assert kraft.newest(cluster, {**found, "offset": 2}) == found
    assert kraft.newest(cluster, {**found, "offset": 4})["offset"] == 4


def test_a_brokers_copy_is_read_from_its_newest_intact_snapshot_up_to_a_gap(machines):
    whole = records.snapshot(START, 1, 0)
    machines.remembers("a", whole, f"{5:020}-{1:010}.checkpoint")
    machines.remembers("a", whole[:-1], f"{9:020}-{1:010}.checkpoint")
    machines.remembers("a", log(*(config(k, "", "later") for k in "ab"), offset=4), f"{4:020}.log")
    machines.remembers("a", log(config("c", "", "later"), offset=7), f"{7:020}.log")
    assert seed.remembered(machines.at("a", DATA)).topics["later"].config == {"b": ""}
    assert copies.Data(machines.at("a", DATA)).partitions() == []


def test_a_backup_of_the_other_mode_is_refused(cluster, tmp_path, machines, fake):
    for mode, other in (("kraft", "zookeeper"), ("zookeeper", "kraft")):
        backup = archive.Backup({"at": 1.0}, {"a": 1}, {}, {}, other)
        (tmp_path / "it").write_bytes(archive.pack(backup))
        assert archive.unpack((tmp_path / "it").read_bytes(), "it") == backup
        fake.cluster = replace(cluster, metadata=mode)
        assert fake.run(f"restore {tmp_path}/it --yes").code == 2
