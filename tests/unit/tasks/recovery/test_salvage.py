"""`standfastctl salvage`, down to the hosts' command and their files; the leader is played."""

import io
import shlex
import shutil
from contextlib import nullcontext, redirect_stdout

import pytest

from standfast.__main__ import main
from standfast.host.on_disk.segments import segments
from standfast.host.salvage import command, store
from standfast.host.salvage.leader import Leader
from standfastctl import connect, resume
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.status.verdict import verdict
from standfastctl.queries import look
from standfastctl.tasks.recovery import salvage
from tests.unit import snapshots_base, verify_base
from tests.unit.leader_base import FolderLeader, log, payloads, write
from tests.unit.log_base import flip

LAB = verify_base.lab()


class Site:
    def __init__(self, folder, patch, capsys):
        self.folder, self.log, self.capsys = folder, folder / "leader/trades-0", capsys
        self.leaders, self.off = {"trades-0": "a:1"}, set()
        write(self.log, 0, 3, b"a")
        patch.setattr("standfast.textfile.sync_file_system", lambda _: None)
        patch.setattr(command, "Leader", lambda *_: FolderLeader(self.log.parent, 9))
        patch.setattr(command, "_leaders", lambda _: self.leaders)
        patch.setattr(connect, "begin", lambda _: LAB)
        patch.setattr(connect, "each", self.each)
        patch.setattr(connect, "run", self.run)
        patch.setattr(resume, "command", lambda: "again")
        patch.setattr(salvage, "tool", str)
        patch.setattr(salvage, "Lock", lambda *_: nullcontext())

    def each(self, names, work):
        found = {}
        for name in names:  # in turn: they share this process's output
            try:
                found[name] = work(name)
            except OSError as error:
                found[name] = error
        return found

    def run(self, _, name, line, seconds):
        with redirect_stdout(io.StringIO()) as out:
            if name in self.off or main(
                [*shlex.split(line)[1:], f"--data={self.folder / name / 'data'}"]
            ):
                raise OSError(f"{name} failed")
        return out.getvalue()

    def keep(self, host, *records, acknowledged=True, high=9, compacted=False):
        data = self.folder / host / "data"
        write(data / "trades-0", 0, 3, b"a", *records)
        position = log(data / "trades-0")[1][0].position
        tail = store.Tail("trades-0", 1, 1 + len(records), position, high, 1, compacted)
        store.keep(data, [tail], acknowledged)
        shutil.rmtree(data)

    def salvage(self, send="", dismiss=False):
        code = salvage.main(send, dismiss, yes=True)
        return code, " ".join(self.capsys.readouterr().out.split())


@pytest.fixture
def it(tmp_path, monkeypatch, capsys):
    return Site(tmp_path, monkeypatch, capsys)


def test_what_two_hosts_kept_is_sent_once_and_in_its_order(it):
    it.keep("kafka2", b"b", b"same")
    it.keep("kafka3", b"b", b"same", b"c", b"same")
    write(it.log, 0, 9, b"new", b"b")  # by its producer, or by a run that was interrupted
    code, text = it.salvage()
    assert (code, text.endswith("next: standfastctl salvage --send all")) == (1, True)
    assert "kafka3 trades/0 1 to 4 3 acknowledged" in text
    assert len(payloads(it.log)) == 3
    code, text = it.salvage("all")
    assert (code, "3 records were resent" in text) == (0, True)
    assert payloads(it.log) == [b"a", b"new", b"b", b"same", b"c", b"same"]
    assert not list(it.folder.glob("*/salvage/*"))


def test_a_tail_that_may_never_have_been_acknowledged_is_sent_only_by_name(it):
    it.keep("kafka2", b"b", acknowledged=False, high=1)
    assert (it.salvage("all")[0], payloads(it.log)) == (0, [b"a"])
    assert (it.salvage("trades/0")[0], payloads(it.log)) == (0, [b"a", b"b"])


def test_the_end_of_a_log_that_a_running_broker_discarded_counts_if_it_was_committed(it):
    it.keep("kafka2", b"b", b"c", acknowledged=False, high=2)
    assert it.salvage()[0] == 1
    assert (it.salvage("all")[0], payloads(it.log)) == (0, [b"a", b"b", b"c"])


@pytest.mark.parametrize("since", ["compacted", "created again"])
def test_but_not_if_its_topic_has_changed_since(it, since):
    it.keep("kafka2", b"b", acknowledged=False, compacted=since == "compacted")
    if since == "created again":
        (replica := it.folder / "kafka2/data/trades-0").mkdir(parents=True)
        (replica / "partition.metadata").write_text(f"version: 0\ntopic_id: {'b' * 22}")
    assert (it.salvage("all")[0], payloads(it.log)) == (0, [b"a"])


def test_old_values_do_not_overwrite_newer_ones_of_a_compacted_topic_unasked(it):
    it.keep("kafka2", b"old", compacted=True)
    write(it.log, 0, 9, b"new")
    code, text = it.salvage("all")
    assert (code, "--send trades/0" in text, payloads(it.log)) == (1, True, [b"a", b"new"])


def test_dismissed_records_stay_on_the_disk_and_end_the_alarm(it):
    it.keep("kafka2", b"b")
    assert it.salvage(dismiss=True)[0] == 0
    assert (it.salvage("all")[0], payloads(it.log)) == (0, [b"a"])
    assert (it.salvage("trades/0")[0], payloads(it.log)) == (0, [b"a", b"b"])


@pytest.mark.parametrize("fault", ["no leader", "off", "damaged", "cut short"])
def test_what_cannot_be_compared_is_not_settled(it, fault):
    it.keep("kafka2", b"b", b"c")
    (kept,) = store.kept(it.folder / "kafka2" / store.FOLDER)
    (path,) = segments(kept.folder / "trades-0")
    it.off = {"kafka2"} if fault == "off" else set()
    it.leaders = {} if fault == "no leader" else it.leaders
    if fault == "damaged":
        flip(path, 61)
    elif fault == "cut short":
        path.write_bytes(path.read_bytes()[:-1])
    assert it.salvage("all")[0] == 1
    assert (kept.folder / store.ALARM).exists()


@pytest.mark.parametrize("asked", [("trades",), ("all,trades/0",), ("trades/7",), ("all", True)])
def test_wrong_usage_changes_nothing(it, asked):
    it.keep("kafka2", b"b")
    with pytest.raises(SystemExit) as ended:
        it.salvage(*asked)
    assert (ended.value.code, payloads(it.log)) == (2, [b"a"])


@pytest.mark.parametrize(("key", "then"), [("losses", "salvage"), ("older", "rescue")])
def test_status_is_not_full_meanwhile(it, monkeypatch, key, then):
    it.keep("kafka2", b"b")
    monkeypatch.setattr(look, "LOSSES", [f"{it.folder}/kafka2/salvage/*/alarm"])
    answers = snapshots_base.answers("healthy")
    answers["machines"]["kafka2"][key] = look.losses() if key == "losses" else "is older"
    found = verdict(LAB, snapshot(answers), {}, {})
    assert (found.state, found.next.endswith(f"standfastctl {then}")) == ("degraded", True)


@pytest.mark.parametrize(
    ("send", "error", "follows"), [("", 6, True), ("", 29, False), ("all", 6, False)]
)
def test_only_a_comparison_follows_a_leader_that_moves(it, monkeypatch, send, error, follows):
    it.keep("kafka1", b"b")
    former = Leader("a:1", 1)
    former._ask = lambda *_: {"topics": [{"partitions": [{"error": error}]}]}
    leaders = [former, FolderLeader(it.log.parent, 9)]
    monkeypatch.setattr(command, "Leader", lambda *_: leaders.pop(0))
    data = f"--data={it.folder / 'kafka1/data'}"
    code = main(["salvage", "--brokers=a:1", f"--send={send}", data])
    assert (code == 0, not leaders) == (follows, follows)
