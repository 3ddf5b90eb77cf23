"""`prune --records` on folders that stand for the hosts' disks, with brokers that are up or not."""

import json
import struct
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from standfast.common.servers import proofs
from standfast.common.servers.group_offsets import Commit
from standfast.errors import UserError
from standfastctl.cluster.maintenance.oldest import Disk
from standfastctl.cluster.model import Application
from standfastctl.cluster.settings.retention import policy
from standfastctl.tasks.space import brokers, readers, records, segments
from tests.unit import verify_base

LAB = verify_base.lab()
SIZE, HOUR = 10_000, 3_600_000
TRADES = ("trades", 0)


def proof(offset, **found):
    return {TRADES: proofs.as_commit(proofs.Proof(offset, "id", 0, **found))}


READ = {
    group: proof(1000) if group.endswith("+audit") else {TRADES: Commit(1000)}
    for group in policy(LAB)["required"]
}


class Hosts:
    """trades/0 fills each disk: segments of 100 records and 1,000 bytes, one an hour."""

    def __init__(self, folder, patch):
        self.folder, self.up, self.start, self.groups = folder, set(LAB.hosts), 0, dict(READ)
        self.stopped = []
        for name in LAB.hosts:
            self.fill(name, 100)
        patch(records.questions, "machines_that_answer", lambda at, _: at)
        patch(records.ask, "topics", lambda _: {"complaint": "not asked"})
        patch(segments, "systemctl", lambda *_, **__: None)
        patch(brokers, "disks", self.disks)
        patch(brokers, "serving", lambda _, names: self.up & set(names))
        patch(brokers, "starts", lambda _, places: dict.fromkeys(places, self.start))
        patch(brokers, "delete", self.delete)
        log = SimpleNamespace(look=list, live=lambda: (1, 2, 3), all_commits=lambda: self.groups)
        log.partitions = {"trades-0": SimpleNamespace(topic_id="id")}
        patch(readers, "log_of", lambda _: log)
        patch(readers, "SECONDS", 0)
        patch(proofs.Proof, "is_current", lambda *_: True)

    def fill(self, name, length, high=950):
        replica = self.folder / name / "trades-0"
        replica.mkdir(parents=True, exist_ok=True)
        for old in replica.iterdir():
            old.unlink()
        for first in range(0, 1000, length):
            (replica / f"{first:020}.log").write_bytes(bytes(10 * min(length, 1000 - first)))
            stored = struct.pack(">qi", (first + length) * HOUR // 100, 0)
            (replica / f"{first:020}.timeindex").write_bytes(stored)
        (replica.parent / "replication-offset-checkpoint").write_text(f"0\n1\ntrades 0 {high}\n")

    def disks(self, _, names, *action):
        found = {}
        for name in names:
            if action:
                self.stopped.append(name)
                segments.trim(self.folder / name, json.loads(action[1]))
            used = sum(path.stat().st_size for path in (self.folder / name).glob("*/*.log"))
            found[name] = replace(
                Disk.of(segments.look(self.folder / name)), size=SIZE, free=SIZE - used
            )
        return found

    def delete(self, _, cuts):
        self.start = cuts["trades", 0]
        for name in self.up:
            segments.trim(self.folder / name, {"trades-0": self.start})
        return ""

    def firsts(self):
        return [int(segments.logs(self.folder / name / "trades-0")[0].stem) for name in LAB.hosts]


@pytest.fixture
def hosts(tmp_path, fake):
    return Hosts(tmp_path, fake.patch)


@pytest.fixture
def prune(fake, hosts):
    """Returns the exit code, and each host's first offset; `.said` is the output."""

    def prune(options="--yes", *typed):
        done = fake.run(f"prune --records trades {options}", *typed)
        prune.said = done.out + done.err
        return done.code, hosts.firsts()

    return prune


def test_it_deletes_no_more_than_a_quarter_needs_and_a_second_run_nothing(hosts, prune):
    assert prune("--dry") == (0, [0] * 3)
    assert "kafka1: 0% free, afterwards 30%" in prune.said
    assert (prune("", "no"), prune("", "yes"), hosts.stopped) == ((1, [0] * 3), (0, [300] * 3), [])
    assert prune("") == (0, [300] * 3)
    assert "no record is to be deleted" in prune.said


def test_the_reserve_is_given_up_first_but_not_in_a_dry_run(fake, prune):
    fake.patch(brokers, "with_reserve_due", lambda _: ["kafka1"])
    fake.patch(brokers, "revive", revive := Mock())
    assert (prune("--dry"), revive.called) == ((0, [0] * 3), False)
    assert (prune("--yes --wait 9"), revive.call_args.args[2]) == ((0, [300] * 3), 9)


@pytest.mark.parametrize(
    ("free", "leader", "looks"), [(0, 1, 1), (brokers.START_BYTES, 1, 9), (0, -1, 9)]
)
def test_a_broker_without_room_is_waited_for_only_as_a_leader(fake, hosts, free, leader, looks):
    """The reserve has gone to something else, as to the journal on the same disk."""
    hosts.up.remove("kafka3")
    full = Disk(size=100 * brokers.START_BYTES, free=0, freeing=0, reserve=True, replicas={})
    fake.patch(brokers, "disks", lambda _, of, *__: dict.fromkeys(of, replace(full, free=free)))
    fake.patch(brokers, "turns", lambda *_: range(9))
    fake.patch(brokers.hold, "begin", Mock())
    led = Mock(return_value={TRADES: SimpleNamespace(leader=leader)})
    fake.patch(brokers.questions, "kafka_partitions", led)
    brokers.revive(LAB, dict.fromkeys(LAB.hosts, full), 60)
    assert led.call_count == looks


def test_a_time_spares_the_segment_with_later_records(prune):
    assert prune("--yes --before 1970-01-01T05:30Z") == (0, [500] * 3)


def test_records_that_are_not_committed_stay(hosts, prune):
    for name in LAB.hosts:
        hosts.fill(name, 100, high=450)
    assert prune("--yes --before 1m") == (0, [400] * 3)


@pytest.mark.parametrize(
    ("state", "first", "why"),
    [
        ({"groups": READ | {"own": {TRADES: Commit(199)}}}, 100, "own has not read them"),
        ({"groups": {**READ, "archive": {}}}, 0, "archive has not read them"),
        ({"groups": READ | {"archive+audit": proof(150, missing=1)}}, 100, "archive lacks some"),
        ({"groups": READ | {"archive+audit": proof(150, dead=1)}}, 100, "archive has dead letters"),
        ({"groups": READ | {"archive+audit": {}}}, 0, "archive has no current proof"),
        ({"up": set()}, 0, "no broker is up"),
    ],
)
def test_unread_records_need_their_own_consent(hosts, prune, state, first, why):
    vars(hosts).update(state)
    assert prune() == (1, [first] * 3)
    step = "let the readers catch up" if hosts.up else "so that the brokers start, add disk space"
    assert f"keep: {why}" in prune.said and f"next: {step}" in prune.said
    assert prune("--unread", "yes", "yes") == prune("--unread", "no", "unread") == (1, [first] * 3)
    assert prune("--unread", "yes", "unread") == (0, [300] * 3)


def test_a_crashed_broker_loses_only_what_lies_wholly_below_the_cut(hosts, prune):
    hosts.up.remove("kafka3")
    hosts.fill("kafka3", 130, high=900)
    assert (*prune(), hosts.stopped) == (0, [300, 300, 260], ["kafka3"])


def test_an_interrupted_run_is_finished_without_a_question(hosts, prune):
    hosts.up.remove("kafka3")
    hosts.delete(LAB, {("trades", 0): 300})
    assert prune("") == (0, [300] * 3)


def test_compacted_and_internal_topics_cannot_be_chosen():
    table = replace(LAB.topics["trades"], name="table", settings={"cleanup.policy": "compact"})
    cluster = replace(LAB, topics={**LAB.topics, "table": table})
    assert records.chosen(cluster, "all", up=False) == sorted(LAB.topics)
    for name in ("table", "__consumer_offsets", "trade"):
        with pytest.raises(UserError, match=f"{name} is unknown, internal or compacted"):
            records.chosen(cluster, f"trades,{name}", up=False)


def test_nobody_has_passed_what_nobody_reads():
    cluster = replace(LAB, applications={"risk": Application("risk", reads=("quo*",))})
    ids = {(topic, 0): "id" for topic in ("quotes", "other")}
    commits = {"tool": {("quotes", 0): Commit(9)}}
    assert list(readers.judged(cluster, ids, commits, ()).values()) == [
        (0, "risk has not read them"), (0, "no group has read them"),
    ]  # fmt: skip
