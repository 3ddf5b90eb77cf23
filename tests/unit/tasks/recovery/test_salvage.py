"""`standfastctl salvage`, down to the hosts' command and their files; the leader is played."""

import io
import json
import shlex
import shutil
from contextlib import redirect_stdout

import pytest

from standfast.common.protocol import requests
from standfast.common.protocol.requests import Api
from standfastctl import connect
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.status.verdict import verdict
from standfastctl.queries import look
from standfastctl.tasks.recovery import salvage
from standfastd.__main__ import main
from standfastd.on_disk.segments import segments
from standfastd.salvage import command, settle, store
from standfastd.salvage.leader import Leader
from tests.unit import snapshots_base, verify_base
from tests.unit.leader_base import FolderLeader, log, payloads, record, write
from tests.unit.log_base import batch, flip

LAB = verify_base.lab()


class Site:
    def __init__(self, folder, patch, capsys, fake):
        self.fake = fake
        self.folder, self.log, self.capsys = folder, folder / "leader/trades-0", capsys
        self.leaders, self.off = {"trades-0": "a:1"}, set()
        write(self.log, 0, 3, b"a")
        patch.setattr("standfast.textfile.sync_file_system", lambda _: None)
        patch.setattr(settle, "Leader", lambda *_: FolderLeader(self.log.parent, 9))
        patch.setattr(command, "_leaders", lambda _: self.leaders)
        patch.setattr(connect, "each", self.each)
        patch.setattr(salvage, "tool", str)
        fake.on("^standfast salvage", lambda name, sent: self.run(name, sent.string))

    def each(self, names, work):
        found = {}
        for name in names:  # in turn: they share this process's output
            try:
                found[name] = work(name)
            except OSError as error:
                found[name] = error
        return found

    def run(self, name, line):
        with redirect_stdout(io.StringIO()) as out:
            if name in self.off or main(
                [*shlex.split(line)[1:], f"--data={self.folder / name / 'data'}"]
            ):
                raise OSError(f"{name} failed")
        return out.getvalue()

    def keep(self, host, *records, acknowledged=True, high=9, compacted=False, topic_id=""):
        data = self.folder / host / "data"
        write(data / "trades-0", 0, 3, b"a", *records)
        position = log(data / "trades-0")[1][0].position
        tail = store.Tail("trades-0", 1, 1 + len(records), position, high, 1, compacted, topic_id)
        store.keep(data, [tail], acknowledged)
        shutil.rmtree(data)

    def probe(self, host="kafka2", *options):
        """Do what the probe does in its turn. Returns the host's findings."""
        line = f"standfast salvage --brokers=a:1 --send=numbered {' '.join(options)}"
        return json.loads(self.run(host, line))["findings"]

    def salvage(self, send="", dismiss=False):
        done = self.fake.run(f"salvage --yes {send and f'--send={send}'} {'--dismiss' * dismiss}")
        return done.code, " ".join(done.out.split())


@pytest.fixture
def it(tmp_path, monkeypatch, capsys, fake):
    return Site(tmp_path, monkeypatch, capsys, fake)


def test_what_two_hosts_kept_is_sent_once_and_in_its_order(it):
    it.keep("kafka2", b"b", b"same")
    it.keep("kafka3", b"b", b"same", b"c", b"same")
    write(it.log, 0, 9, b"new", b"b")  # by its producer, or by a run that was interrupted
    code, text = it.salvage()
    assert (code, text.endswith("next: standfastctl salvage --send all")) == (1, True)
    assert "kafka3 trades/0 1 to 4 3 not sent" in text
    assert it.fake.run("salvage --send all --dry").code == 0
    assert (len(payloads(it.log)), it.fake.locked) == (3, [])
    code, text = it.salvage("all")
    assert (code, "3 records were resent" in text) == (0, True)
    assert payloads(it.log) == [b"a", b"new", b"b", b"same", b"c", b"same"]
    assert not list(it.folder.glob("*/salvage/*"))


@pytest.mark.parametrize("options", ["", "--send all", "--dismiss"])
def test_a_dry_run_changes_no_file_of_a_host(it, options):
    it.keep("kafka2", b"b")
    it.keep("kafka3", b"b", b"c")
    write(it.log, 0, 9, b"b")  # the finding of kafka2 could end

    def files():
        return {path: path.read_bytes() for path in it.folder.rglob("*") if path.is_file()}

    before = files()
    assert "trades/0" in it.fake.run(f"salvage --dry {options}").out
    assert files() == before


@pytest.mark.parametrize("acknowledged", [True, False])
def test_a_feeds_records_are_resent_by_themselves_and_once(it, acknowledged):
    for host in ("kafka2", "kafka3"):
        it.keep(host, (b"b", b"k", 1), (b"c", b"k", 2), (b"d", b"k", 3), acknowledged=acknowledged)
    again = record(b"new") + record(b"b", b"k", 1, delta=1)  # by the feed, in another batch
    FolderLeader(it.log.parent, 9).append("trades-0", batch(0, 2, payload=again))
    assert (it.probe("kafka2"), it.probe("kafka3"), it.probe("kafka2")) == ([], [], [])
    assert (payloads(it.log), it.salvage()[0]) == ([b"a", b"new", b"b", b"c", b"d"], 0)


def test_other_records_stay_as_a_finding_whatever_clocks_and_retention_do(it):
    it.keep("kafka2", b"b", (b"c", b"k", 1), acknowledged=False, high=1)
    assert (len(it.probe()), payloads(it.log)) == (1, [b"a", b"c"])
    segments(it.log)[0].unlink()
    write(it.log, 50, 9, b"later")
    store.expire(it.folder / "kafka2/salvage", 2 * store.EXPIRY)
    assert len(it.probe()) == 1
    code, text = it.salvage()
    assert (code, text.endswith("next: standfastctl salvage --send all")) == (1, True)
    assert (it.salvage("all")[0], it.probe(), payloads(it.log)) == (0, [], [b"later", b"b"])
    store.expire(it.folder / "kafka2/salvage", store.EXPIRY)
    assert not list(it.folder.glob("*/salvage/*"))


@pytest.mark.parametrize("diverged", [False, True])
def test_retention_explains_only_what_the_leader_did_not_lack(it, diverged):
    write((data := it.folder / "kafka2/data") / "trades-0", 1, 3, b"b")
    store.keep(data, [store.Tail("trades-0", 1, 2, 0, 1, 1, diverged=diverged)], False)
    segments(it.log)[0].unlink()
    write(it.log, 50, 9, b"later")
    assert bool(it.probe()) == diverged


def test_what_an_earlier_release_kept_is_sent(it):
    folder = it.folder / "kafka2/salvage/20270103T021500-a"
    write(folder / "trades-0", 1, 3, b"b")
    tail = {"partition": "trades-0", "first": 1, "end": 2, "position": 70, "high": 9, "since": 1}
    (folder / "kept.json").write_text(json.dumps([{**tail, "compacted": False, "topic_id": ""}]))
    (folder / "alarm").write_text("its leader lacks trades-0 offsets 1 to 1")
    assert (it.salvage("all")[0], payloads(it.log)) == (0, [b"a", b"b"])


def test_records_that_were_never_compared_do_not_expire(it):
    it.keep("kafka2", b"b", acknowledged=False)
    store.expire(it.folder / "kafka2/salvage", 2 * store.EXPIRY)
    assert len(it.probe()) == 1


def test_a_finding_ends_when_the_producer_has_repeated_its_record(it):
    it.keep("kafka2", b"b", acknowledged=False)
    assert it.probe()
    write(it.log, 0, 9, b"new", b"b")
    assert (it.probe(), it.salvage()[0], len(payloads(it.log))) == ([], 0, 3)


@pytest.mark.parametrize("case", ["in the log", "canary", "compacted", "created again", "deleted"])
def test_what_a_power_cut_ordinarily_leaves_needs_no_operator(it, case):
    it.keep("kafka2", b"b", b"c", acknowledged=False, compacted=case == "compacted", topic_id="a")
    if case == "in the log":
        write(it.log, 0, 3, b"b", b"c")
    elif case == "compacted":  # the cleaner has removed the key's earlier value
        with segments(it.log)[0].open("ab") as file:
            file.write(batch(2, 1, 3, record(b"c")))
    elif case == "created again":
        (replica := it.folder / "kafka2/data/trades-0").mkdir(parents=True)
        (replica / "partition.metadata").write_text(f"version: 0\ntopic_id: {'b' * 22}")
    elif case == "deleted":
        it.leaders = {"other-0": "a:1"}
    before = payloads(it.log)
    assert it.probe("kafka2", "--canary=trades" if case == "canary" else "") == []
    assert (store.open_folders(it.folder / "kafka2/salvage"), payloads(it.log)) == ([], before)


def test_rows_on_their_way_between_collectors_need_no_operator(it):
    data, name = it.folder / "kafka2/data", "standfast.copy.collector-0"
    write(data / name, 1, 3, b"b")
    write(it.log.with_name(name), 0, 3, b"a")
    store.keep(data, [store.Tail(name, 1, 2, 0, 9, 1)], False)
    it.leaders[name] = "a:1"
    assert (it.probe(), store.open_folders(data.with_name("salvage"))) == ([], [])


@pytest.mark.parametrize("case", ["compacted", "created again", "dismissed"])
def test_a_feeds_records_wait_for_an_operator_where_they_could_do_harm(it, case):
    topic_id = "a" if case == "created again" else ""
    it.keep("kafka2", (b"b", b"k", 1), compacted=case == "compacted", topic_id=topic_id)
    if case == "dismissed":
        it.salvage(dismiss=True)
    assert (bool(it.probe()), payloads(it.log)) == (case != "dismissed", [b"a"])


def test_one_partitions_failure_does_not_stop_the_others(it, monkeypatch):
    data, names = it.folder / "kafka2/data", ["other-0", "trades-0"]
    for name in names:
        write(data / name, 1, 3, b"b")
    store.keep(data, [store.Tail(name, 1, 2, 0, 9, 1) for name in names], True)
    write(it.log.with_name("other-0"), 0, 3, b"a")
    it.leaders["other-0"], append = "a:1", FolderLeader.append

    def refusing(leader, name, content):
        if name == "other-0":
            raise OSError("too large")
        append(leader, name, content)

    monkeypatch.setattr(FolderLeader, "append", refusing)
    code, text = it.salvage("all")
    assert (code, "too large" in text, payloads(it.log)) == (1, True, [b"a", b"b"])
    monkeypatch.setattr(FolderLeader, "append", append)
    assert (it.salvage("all")[0], payloads(it.log)) == (0, [b"a", b"b"])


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


# Bytes of the log's second batch: in its offset, its length and its record's value.
@pytest.mark.parametrize("fault", [6, 9, 72, "new leader"])
def test_nothing_is_resent_because_the_leader_hides_what_it_has(it, monkeypatch, fault):
    records = (b"b", b"k", 1), (b"c", b"k", 2)
    it.keep("kafka2", *records, acknowledged=False)
    write(it.log, 0, 3, *records)
    sent, served = [], [bytearray(content) for _, content in log(it.log)]

    def answer(request, _layout):
        found = {"error": 0, "offset": 0, "high_watermark": len(served)}
        if request.key == Api.FETCH:
            found["records"] = b"".join(served[asked_from[-1] :])
        elif request.key == Api.PRODUCE:
            sent.append(request)
        elif len(served) < 3 and request == requests.list_offsets(
            {("trades", 0): -1}, False, False
        ):
            found["error"] = 78
        return {"topics": [{"partitions": [found]}]}

    def fetch(partitions, most):
        asked_from.append(partitions["trades", 0][1])
        return fetch_partitions(partitions, most)

    leader, asked_from, fetch_partitions = Leader("a:1", 1), [], requests.fetch_partitions
    leader._ask = answer
    monkeypatch.setattr(requests, "fetch_partitions", fetch)
    monkeypatch.setattr(settle, "Leader", lambda *_: leader)
    if fault == "new leader":
        del served[1:]
    else:
        served[1][fault] ^= 0x10
    it.probe()
    home = it.folder / "kafka2" / store.FOLDER
    assert (sent, len(store.open_folders(home))) == ([], 1)
    served[:] = [content for _, content in log(it.log)]
    assert (it.probe(), sent, store.open_folders(home)) == ([], [], [])


@pytest.mark.parametrize("asked", [("trades",), ("all,trades/0",), ("trades/7",), ("all", True)])
def test_wrong_usage_changes_nothing(it, asked):
    it.keep("kafka2", b"b")
    assert (it.salvage(*asked)[0], payloads(it.log)) == (2, [b"a"])


@pytest.mark.parametrize(("key", "then"), [("losses", "salvage"), ("older", "rescue")])
def test_status_is_not_full_meanwhile(it, monkeypatch, key, then):
    it.keep("kafka2", b"b")
    monkeypatch.setattr(look, "LOSSES", [f"{it.folder}/kafka2/salvage/*/alarm*"])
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
    monkeypatch.setattr(settle, "Leader", lambda *_: leaders.pop(0))
    data = f"--data={it.folder / 'kafka1/data'}"
    assert main(["salvage", "--brokers=a:1", f"--send={send}", data]) == 0
    (row,) = json.loads(it.capsys.readouterr().out)["tails"]
    assert ("error" not in row, not leaders) == (follows, follows)
