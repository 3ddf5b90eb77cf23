"""What is shipped comes back byte for byte, through all that happens to a log and to a store."""

import math
import time

import pytest

from standfast.common.servers.proofs import Proof
from standfast.errors import Failure, UserError
from standfast.records import GENERATION
from standfastd.offsite import bases, chain, segments, unpack
from standfastd.offsite.chain import Base
from standfastd.offsite.check import check
from standfastd.offsite.keys import Key
from standfastd.offsite.reader import Copy
from standfastd.offsite.shipper import copied
from standfastd.offsite.store import Entry, Folder, name_of
from standfastd.offsite.watch import threatened
from standfastd.on_disk.copies import Data
from tests.unit.offsite_base import KEY, World, on_disk, pyrage, restored, review, shipper_on


@pytest.fixture
def world():
    found = World()
    found.fill()
    return found


@pytest.fixture
def shipper(world, tmp_path):
    found = shipper_on(world, tmp_path)
    for _ in range(3):
        found.turn()
        world.fill()
    found.turn()
    found.review.thread.join(60)
    return found


def same(world, shipper, data, **more):
    report, _, state = restored(shipper.store, data, **more)
    assert report.good, report
    assert {n: on_disk(data / n) for n in state.logs} == {
        n: o.held() for n, o in world.logs.items()
    }
    assert [Data(data).fault(name, False, True, everything=True) for name in world.logs] == [
        None
    ] * len(world.logs)
    assert {n: Data(data).topic_id(n) for n in world.logs} == {
        n: world.ids[n.rpartition("-")[0]] for n in world.logs
    }
    return report


def path(shipper, number):
    return shipper.store._path / name_of(number)


def later(monkeypatch, days):
    now = time.time
    monkeypatch.setattr(time, "time", lambda: now() + days * bases.DAY)


def test_new_empty_recreated_and_deleted_topics(world, shipper, tmp_path):
    world.create("gone", 1)
    world.create("trades", 3)
    world.fill(20)  # Longer than the first of its name, so only its id tells them apart.
    shipper.turn()
    del world.logs["gone-0"], world.settings["gone"]
    world.create("empty", 2, retention_ms="5")
    shipper.turn()
    same(world, shipper, tmp_path / "data")
    assert shipper.out.head.state.topics["empty"].settings == {"retention.ms": "5"}


def test_a_topic_that_no_broker_lists_is_kept(world, shipper, tmp_path):
    logs, world.logs = world.logs, {}
    shipper.turn()
    world.logs = logs
    same(world, shipper, tmp_path / "data")


def test_no_record_is_readable_in_the_store(world, shipper):
    stored = b"".join(file.read_bytes() for file in shipper.store._path.iterdir())
    assert not any(batch[-20:] in stored for batch in world.logs["trades-0"].held())
    with pytest.raises(UserError, match="does not open the copy"):
        check(Copy(shipper.store, ""), key=Key(str(pyrage.x25519.Identity.generate()), "other"))


def test_an_earlier_time(world, shipper, tmp_path):
    until, before = time.time(), {name: log.held() for name, log in world.logs.items()}
    world.create("trades", 3)  # as ransomware would
    shipper.turn()
    restored(shipper.store, tmp_path / "data", until)
    assert {name: on_disk(tmp_path / "data" / name) for name in before} == before


def test_retention_also_past_the_copy_and_within_a_batch(world, shipper, tmp_path):
    world.fill()
    world.logs["trades-0"].start, world.logs["trades-1"].start = 5, world.logs["trades-1"].end - 3
    shipper.turn()
    same(world, shipper, tmp_path / "data")
    assert "trades 0 5\n" in (tmp_path / "data" / unpack.STARTS).read_text()


@pytest.mark.parametrize("offset", [2, 20])
def test_a_log_that_was_cut_and_went_on(world, shipper, tmp_path, offset):
    world.logs["trades-1"].truncate(offset)
    world.fill(20)
    for _ in range(2):  # before the new base counts, and after
        shipper.turn()
        same(world, shipper, tmp_path / f"data-{_}")


def test_what_the_store_expires_is_copied_again_before(world, shipper, tmp_path, monkeypatch):
    old = shipper.out.head.number
    world.logs["trades-0"].start = world.logs["trades-0"].end
    later(monkeypatch, 23)  # a week before
    review(shipper)
    assert shipper.out.head.state.logs["trades-0"].kept.since == 1  # it needs nothing of then
    for number in range(1, old + 1):
        path(shipper, number).unlink()
    same(world, shipper, tmp_path / "data")


def test_a_compacted_topic_is_copied_daily(world, shipper, tmp_path, monkeypatch):
    world.settings["trades"]["cleanup.policy"] = "compact"
    del world.logs["trades-0"].batches[1:-1], world.logs["trades-1"].batches[:]
    shipper.rounds._settings_at -= 61
    later(monkeypatch, 1.1)
    shipper.turn()
    shipper.turn()
    same(world, shipper, tmp_path / "data")


def flipped(content, at):
    return content[:at] + bytes([content[at] ^ 1]) + content[at + 1 :]


def forged(content, number):
    own = chain.header_of(number, content)
    before = chain.Header(**{**vars(own), "number": number - 1, "digest": own.previous})
    return chain.pack(before, own.time, "intruder", own.dumped, own.pieces, content[own.offset :])


DAMAGE = {
    "is missing": lambda *_: None,
    "is shortened by 1 bytes": lambda content, _: content[:-1],
    "its header fails its checksum": lambda content, _: flipped(content, 60),
    "its body fails its checksum": lambda content, _: flipped(content, len(content) - 9),
    "the next one differs": forged,
}


@pytest.mark.parametrize("words", DAMAGE)
def test_damage_is_named_and_never_restored_silently(world, shipper, tmp_path, words):
    file = path(shipper, 6)
    pieces = chain.header_of(6, content := file.read_bytes()).pieces
    file.unlink()
    if damaged := DAMAGE[words](content, 6):
        file.write_bytes(damaged)
    report = check(Copy(shipper.store, ""), everything=True, key=KEY)
    assert not report.good
    assert report.faults[0].startswith(name_of(6)) and words in report.faults[0]
    with pytest.raises(Failure, match=name_of(6)):
        restored(shipper.store, tmp_path / "data")
    _, result, _ = restored(shipper.store, tmp_path / "data", discard=True)
    gone = {(p.partition, n) for p in pieces for n in range(p.first, p.end)}
    assert gone == {(name, n) for name, of in result.lost.items() for s in of for n in range(*s)}
    for name, log in world.logs.items():
        kept = [batch for base, _, _, batch in log.batches if (name, base) not in gone]
        assert on_disk(tmp_path / "data" / name) == kept
        assert Data(tmp_path / "data").fault(name, False, True, everything=True) is None


def test_a_missing_object_heals_with_an_alarm(world, shipper, tmp_path, capsys):
    path(shipper, 6).unlink()
    review(shipper)
    same(world, shipper, tmp_path / "data")
    assert check(Copy(shipper.store, ""), everything=True).healed
    assert "alarm offsite-missing" in (said := capsys.readouterr().err)
    assert said.rindex("over offsite-missing") > said.index("alarm offsite-missing")


def test_a_corrupt_batch_is_not_shipped_and_the_copy_ages(world, shipper, capsys):
    world.fill(1)
    *rest, batch = world.logs["trades-0"].batches.pop()
    world.logs["trades-0"].batches.append((*rest, flipped(batch, len(batch) - 1)))
    before = shipper.out.head.state
    shipper.turn()
    now = shipper.out.head.state
    assert (now.cut, now.logs["trades-0"].end) == (before.cut, before.logs["trades-0"].end)
    assert "trades-0: the batch at offset 24 is corrupt" in capsys.readouterr().err


def test_shippers_that_fail_and_race_leave_one_chain(world, tmp_path, monkeypatch):
    put, dice = Folder.put, world.random.random

    def unreliable(self, name, content):
        if dice() < 0.1:
            rival = world.random.choice(shippers)
            if rival not in busy:  # it wakes up between this one's reading and its put
                turn(rival)
        if dice() < 0.9:
            done = put(self, name, content)
            if dice() < 0.9:
                return done
        raise OSError("timed out")

    def turn(one):
        busy.append(one)
        one._patience = -1
        one.turn()
        busy.remove(one)

    shippers, busy = [shipper_on(world, tmp_path, f"kafka{n}") for n in (1, 2)], []
    with monkeypatch.context() as patch:
        patch.setattr(Folder, "put", unreliable)
        for _ in range(100):
            world.fill(1)
            at = world.random.randrange(2)
            if dice() < 0.3:  # it was killed
                shippers[at] = shipper_on(world, tmp_path, f"kafka{at + 1}")
            turn(shippers[at])
    for _ in range(3):
        turn(shippers[0])
    assert not same(world, shippers[0], tmp_path / "data").healed


def test_a_standby_waits_and_takes_over_past_a_hole(world, shipper, tmp_path):
    standby = shipper_on(world, tmp_path, "kafka2")
    standby.turn()
    head = shipper.out.head
    assert standby.out.head == head
    shipper.turn()
    shipper.turn()
    path(shipper, head.number + 1).unlink()
    standby._patience = -1
    standby.turn()
    standby.turn()
    assert not path(shipper, head.number + 1).exists()
    assert standby.out.head.writer.startswith("kafka2")


@pytest.mark.parametrize("restored_one", [False, True])
def test_another_cluster_does_not_write_into_the_chain(world, shipper, capsys, restored_one):
    head = shipper.out.head
    if restored_one:
        world.logs["trades-0"].epoch = GENERATION
    else:
        world.cluster = "d" * 22
    shipper.turn()
    assert shipper.out.head == head
    assert "the copy of another cluster" in capsys.readouterr().err


@pytest.mark.parametrize("host", ["kafka1", "kafka2"])
def test_another_clusters_copy_is_no_copy(shipper, tmp_path, capsys, monkeypatch, host):
    (other := World()).cluster = "d" * 22
    second = shipper_on(other, tmp_path, host)
    later(monkeypatch, 0.01)
    second.turn()
    assert second.watch.status.startswith("standing by, up to 0; it holds the copy of another")
    assert "alarm offsite-late: there is no off-site copy" in capsys.readouterr().err
    assert not hasattr(other, "proofs")


def test_a_shipper_that_stores_nothing_proves_nothing(world, shipper, monkeypatch):
    del world.proofs
    shipper._proven = -math.inf
    monkeypatch.setattr(Folder, "put", lambda *_: False)
    shipper.turn()
    assert not hasattr(world, "proofs")


def test_a_round_with_a_clock_ahead_is_a_fault(world, shipper, tmp_path, monkeypatch, capsys):
    with monkeypatch.context() as patch:
        later(patch, 1)
        shipper.turn()
    shipper_on(world, tmp_path, "kafka2").turn()
    assert "alarm offsite-late: the off-site copy's age is unknown" in capsys.readouterr().err


def test_a_key_whose_tombstone_was_cleaned_meanwhile_stays_deleted(world, shipper, tmp_path):
    world.settings["trades"]["cleanup.policy"] = "compact"
    shipper.rounds._settings_at -= 61
    world.fill()
    del world.logs["trades-0"].batches[-2], world.logs["trades-0"].batches[1]
    shipper.turn()
    shipper.turn()
    same(world, shipper, tmp_path / "data")
    assert shipper.out.head.state.logs["trades-1"].kept.since == 1


def test_a_folder_that_is_not_mounted_takes_nothing(tmp_path):
    with pytest.raises(OSError, match="mount it"):
        Folder(tmp_path, [tmp_path.parent]).put("x", b"")


def test_a_restore_resumes_wherever_it_stopped(world, shipper, tmp_path, monkeypatch):
    monkeypatch.setattr(segments, "SEGMENT_BYTES", 200)
    restored(shipper.store, whole := tmp_path / "whole", resume=3 * 10**9)
    for stop in range(2, shipper.out.head.number):
        seen = []

        def progress(number, stop=stop, seen=seen):
            seen.append(number)
            monkeypatch.setattr(unpack, "SAVE", 99 if number % 3 else -1)
            if seen == [*range(seen[0], stop + 1)] and seen[0] < 3:
                raise KeyboardInterrupt

        with pytest.raises(KeyboardInterrupt):
            restored(shipper.store, data := tmp_path / str(stop), progress=progress)
        for _ in range(2):  # also once it has finished
            again = []
            restored(shipper.store, data, progress=again.append, resume=3 * 10**9)
            assert min(again, default=stop) > stop - 3
            files = [
                {p.relative_to(f): p.read_bytes() for p in f.glob("*/*")} for f in (data, whole)
            ]
            assert files[0] == files[1]
    assert Data(whole).tail("trades-0")[1] == 3 * 10**9
    assert Data(whole).fault("trades-0", False, True, everything=True) is None


@pytest.mark.parametrize("file", ["trades-0/x", "replication-offset-checkpoint"])
def test_a_restore_never_replaces_a_brokers_records(shipper, tmp_path, file):
    (own := tmp_path / "data" / file).parent.mkdir(parents=True)
    own.touch()
    if "/" not in file:  # the broker has started since a restore
        (own.parent / unpack.NOTE).write_text("{}")
    with pytest.raises(Failure, match="never replaces"):
        restored(shipper.store, tmp_path / "data")


def test_a_forged_time_does_not_pass_the_stores_own(shipper, monkeypatch):
    honest = shipper.out.head
    content = chain.pack(honest, honest.time, "intruder", honest.dumped, [], b"")
    shipper.store.put(name_of(honest.number + 1), content)
    entries = [
        Entry(n, honest.time + 60 * (n > honest.number)) for n in range(1, honest.number + 2)
    ]
    monkeypatch.setattr(shipper.store, "entries", lambda after, last: entries[after:last])
    assert Copy(shipper.store, "", honest.time + 1).last == honest


def test_a_copy_that_was_moved_to_another_store_goes_by_its_headers_times(shipper, monkeypatch):
    head = shipper.out.head
    entries = [Entry(n, head.time + 3600) for n in range(1, head.number + 1)]
    monkeypatch.setattr(shipper.store, "entries", lambda after, last: entries[after:last])
    assert Copy(shipper.store, "", head.time + 1).last == head


def test_a_newer_format_is_refused(shipper):
    content = path(shipper, 1).read_bytes()
    with pytest.raises(Failure, match="update Standfast"):
        chain.header_of(1, content[:10] + b"\2" + content[11:])


def test_the_proof_for_retention_ends_where_the_copy_does(world, shipper):
    assert ("trades", 0) in world.proofs
    state = shipper.out.head.state
    log = state.logs["trades-0"]
    assert copied(state, 7)["trades", 0] == Proof(log.stable, state.topics["trades"].id, 7)
    state.logs["trades-0"] = log._replace(copying=Base(9, log.end, 3, 0.0))
    assert log.stable > copied(state, 7)["trades", 0].offset == 3


def test_a_late_copy_and_retention_behind_it_are_alarms(world, shipper, capsys, monkeypatch):
    state, ends = shipper.out.head.state, {"trades-0": 100}
    assert threatened(state, 400, {}, ends) == []
    assert threatened(state, 400, {"trades-0": 20}, ends) == ["trades"]
    state.topics["trades"] = state.topics["trades"]._replace(settings={"retention.ms": "799000"})
    assert threatened(state, 399, {}, ends) == threatened(state, 400, {}, {}) == []
    assert threatened(state, 400, {}, ends) == ["trades"]
    world.fill()
    with monkeypatch.context() as patch:
        patch.setattr(Folder, "put", lambda *_: open("/nowhere/x"))  # noqa: SIM115, PTH123
        later(patch, 0.6)
        shipper.turn()
    shipper.turn()
    said = [line.split(":")[0][3:] for line in capsys.readouterr().err.splitlines()[-6:]]
    assert [line for line in said if "offsite-" in line] == [
        "alarm offsite-late", "alarm offsite-retention",
        "over offsite-late", "over offsite-retention",
    ]  # fmt: skip
