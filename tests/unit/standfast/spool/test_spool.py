"""The spool on its own: whatever happens to its files, it says what it lost and sends the rest."""

import errno
import os
import shutil
import sqlite3
import threading
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from standfast.errors import Failure, UserError
from standfast.ranges import Ranges
from standfast.spool import aside, checkpoint, frames, keys, openings, reader, recovery, writer
from standfast.spool import spool as spools
from standfast.spool.spool import Spool
from standfast.spool.state import read_state
from standfast.spool.writer import SpoolFull

SEEDED = settings(max_examples=30, deadline=None, derandomize=True, database=None)
ENOSPC = OSError(errno.ENOSPC, "No space left on device")


@pytest.fixture(autouse=True, scope="module")
def by_hand():
    """Only the test syncs, and no sync reaches the disk: `Disk` plays that."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Spool, "_sync_groups", lambda _: None)
        patch.setattr(spools, "ROUTINE_SECONDS", 0)
        for name in ("fsync", "fdatasync"):
            patch.setattr(os, name, lambda _: None)
        yield


def opened(folder, max_bytes=65536):
    return Spool(folder, "trades", f"feed-{os.urandom(4).hex()}", max_bytes)


def value(number):
    return b"value %d." % number * 20


def fill(spool, *groups):
    for size in groups:
        for _ in range(size):
            one(spool, b"key", value(spool.last + 1), None)
        spool.sync(spool.last)
    return spool


def kill(spool):
    spool._keys.close()
    for handle in filter(None, (spool._handle, spool._writer._file)):
        os.close(handle)


def taken(spool):
    """The numbers of all that the spool hands out, whose content must be right."""
    numbers = []
    while records := spool.take():
        assert [record[5] for record in records] == [value(record[1]) for record in records]
        numbers += [record[1] for record in records]
    return numbers


def drain(spool):
    spool.acknowledge(numbers := taken(spool))
    spool.maintain(now=True)
    return numbers


def one(spool, key, value, event_time, bookmark=None):
    return spool.append([(key, value, event_time, b"")], bookmark=bookmark).last


def batch(first, count):
    return [(None, value(n), None, b"") for n in range(first, first + count)]


def upto(last):
    return list(range(1, last + 1))


def segments(folder):
    return sorted(folder.glob("*.spool"))


def raises(error):
    def raising(*_):
        raise error

    return raising


class Disk:
    """What a power cut leaves of a folder: the synced names and content, and any later sectors."""

    def __init__(self, folder, patch):
        self.folder, self.synced, self.names = folder, {}, set()
        for name in ("fsync", "fdatasync"):
            patch.setattr(os, name, self.sync)

    def sync(self, handle):
        path = Path(f"/proc/self/fd/{handle}").readlink()
        if path == self.folder:
            self.names = {file.name for file in path.iterdir()}
        elif path.is_file():
            self.synced[path.name] = path.read_bytes()

    def cut(self, to, survives):
        to.mkdir()
        for path in self.folder.glob("*.*"):
            if path.name in self.names or survives():
                old, new = self.synced.get(path.name, b""), path.read_bytes()
                old, new = (data.ljust(max(len(old), len(new)), b"\0") for data in (old, new))
                parts = [(old[n : n + 512], new[n : n + 512]) for n in range(0, len(new), 512)]
                (to / path.name).write_bytes(
                    b"".join(b if a != b and survives() else a for a, b in parts)
                )
        return to


@SEEDED
@given(st.lists(st.integers(1, 12), min_size=1, max_size=8), st.randoms(use_true_random=True))
def test_a_power_cut_at_any_sync_keeps_what_was_spooled_and_whole_batches(
    tmp_path_factory, sizes, random
):
    base = tmp_path_factory.mktemp("cut")
    cuts, ends, acknowledged = [], [0], set()
    with pytest.MonkeyPatch.context() as patch:
        disk = Disk(base / "spool", patch)
        spool = opened(disk.folder)

        def sync(handle):
            if random.random() < 0.25:
                left = disk.cut(base / str(len(cuts)), lambda: random.random() < 0.7)
                cuts.append((left, ends[-1], set(acknowledged)))
            disk.sync(handle)

        patch.setattr(os, "fdatasync", sync)
        for size in sizes:
            last = spool.append(batch(ends[-1] + 1, size)).last
            spool.sync(last)
            ends.append(last)
            acknowledged |= {n for n in taken(spool) if n < 40 or n % 2}
            spool.acknowledge(acknowledged)
            spool.maintain()
        cuts.append((disk.cut(base / "end", lambda: False), ends[-1], acknowledged))
        kill(spool)
    for folder, spooled, safe in cuts:
        again = opened(folder)
        sent, state = drain(again), again.state()
        last = state.spooled.last() or 0
        assert again.feed == spool.feed and not state.damaged and not state.waiting
        assert last >= spooled and last in ends
        assert sent == sorted(set(sent)) and set(sent) | safe == set(upto(last))
        kill(again)


def test_a_power_cut_does_not_make_deleted_segments_look_like_damage(tmp_path, monkeypatch):
    disk = Disk(tmp_path / "spool", monkeypatch)
    spool = fill(opened(disk.folder), 1, 30, 9, 45, 5)
    first = segments(disk.folder)[0]
    assert drain(spool) == upto(90) and not first.exists()
    again = opened(disk.cut(tmp_path / "left", lambda: False))
    assert drain(again) == [] and again.state().acknowledged == Ranges([(1, 90)])
    kill(spool), kill(again)


@pytest.fixture(scope="module", params=["closed", "killed"])
def stored(request, tmp_path_factory):
    """A spool of 90 records in three segments. All may have been sent."""
    spool = fill(opened(tmp_path_factory.mktemp("stored")), 1, 30, 9, 45, 5)
    assert taken(spool) == upto(90)
    spool.close() if request.param == "closed" else kill(spool)
    return spool


def harmed(stored, to, name, at, how):
    folder = shutil.copytree(stored.folder, to / "spool")
    path, data = folder / name, bytearray((folder / name).read_bytes())
    if how == "delete":
        path.unlink()
    else:
        data[at] ^= 0x55
        data[at : at + 600] = bytes(600) if how == "zero" else data[at : at + 600]
        path.write_bytes(data[:at] if how == "cut" else data)
    before = read_state(folder)
    spool = opened(folder)
    sent, state = drain(spool), spool.state()
    assert before.feed == spool.feed == stored.feed and before.spooled == Ranges([(1, 90)])
    assert sent == sorted(set(sent)) and state.damaged == before.spooled - Ranges.of(sent)
    assert one(spool, None, b"new", None) > 90
    lost = Ranges.of(
        n
        for n in upto(90)
        if not any(value(n) in p.read_bytes() for p in segments(stored.folder) if p.name != name)
    )
    assert not state.damaged - lost
    kill(spool)
    shutil.rmtree(folder)
    return len(state.damaged)


@SEEDED
@given(st.randoms(use_true_random=True), st.sampled_from(["flip", "flip", "cut", "zero", "delete"]))
def test_damage_at_any_byte_is_named_and_the_rest_is_sent(stored, tmp_path_factory, random, how):
    path = random.choice(sorted(stored.folder.iterdir()))
    at = random.randrange(len(path.read_bytes().rstrip(b"\0\n")))
    damaged = harmed(stored, tmp_path_factory.getbasetemp(), path.name, at, how)
    assert damaged <= {"flip": 1, "zero": 4}.get(how, 90)


def test_damage_before_any_checkpoint_is_no_torn_end_and_its_segment_is_kept(tmp_path):
    kill(fill(opened(tmp_path), 5))
    [path] = segments(tmp_path)
    path.write_bytes(path.read_bytes().replace(b"value 3.", b"value ?.", 1))
    spool = opened(tmp_path)
    assert drain(spool) == [1, 2, 4, 5]
    assert read_state(tmp_path).damaged == Ranges([(3, 3)])
    assert b"value ?." in (tmp_path / "damaged" / path.name).read_bytes()


def test_a_torn_end_is_cut_off_with_its_key_and_bookmark_and_kept(tmp_path):
    spool = opened(tmp_path)
    spool.sync(one(spool, None, value(1), None, bookmark=("file", "1")))
    one(spool, None, value(2), None, bookmark=("file", "2"))
    spool.sync(spool.append(batch(3, 2), "key").last)
    kill(spool)
    [path] = segments(tmp_path)
    unsynced = path.read_bytes()[: spool._writer.durable.end[1] - frames.HEAD.size]
    path.write_bytes(unsynced.replace(b"value 3.", bytes(8)))
    spool = opened(tmp_path)
    assert (taken(spool), spool.bookmarks) == ([1], {"file": "1"})
    assert spool.append(batch(2, 2), "key") == (2, 3, False)
    assert [value(4) in torn.read_bytes() for torn in tmp_path.glob("damaged/*.torn")] == [True]


def test_frames_inside_a_damaged_value_are_not_taken_for_records(tmp_path):
    other, spool = fill(opened(tmp_path / "other"), 5), fill(opened(tmp_path / "spool"), 1)
    one(spool, b"outer", segments(other.folder)[0].read_bytes(), None)
    fill(spool, 3).close()
    path = segments(spool.folder)[0]
    path.write_bytes(path.read_bytes().replace(b"outer", b"other"))
    assert taken(opened(spool.folder)) == [1, 3, 4, 5]


def test_a_page_that_cannot_be_read_costs_its_own_records(tmp_path, monkeypatch):
    def pread(file, size, at, real=os.pread):
        if at < 8192 and at + size > 4096:
            raise OSError(errno.EIO, "Input/output error")
        return real(file, size, at)

    spool = fill(opened(tmp_path, 2**20), 60)
    monkeypatch.setattr(os, "pread", pread)
    sent = taken(spool)
    assert {1, 60} < set(sent) and spool.lost == Ranges([(1, 60)]) - Ranges.of(sent)


def test_without_its_state_files_it_keeps_its_id_and_gives_no_number_twice(tmp_path):
    spool = fill(opened(tmp_path), 3)
    taken(spool), kill(spool)
    for name in checkpoint.STATE_FILES:
        (tmp_path / name).unlink()
    again = fill(opened(tmp_path), 1)
    new = recovery.SKIPPED + 4
    assert (again.feed, drain(again)) == (spool.feed, [1, 2, 3, new])
    assert read_state(tmp_path).acknowledged == Ranges([(1, 3), (new, new)])


def test_a_spool_that_nothing_names_is_refused_and_left_alone(tmp_path):
    frames.segment_path(tmp_path, 1).write_bytes(b"rubble")
    with pytest.raises(UserError, match="move the folder aside"):
        opened(tmp_path)
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [b"rubble"]


def test_nothing_is_handed_out_before_its_sync_and_its_checkpoint(tmp_path, monkeypatch):
    spool = opened(tmp_path)
    one(spool, None, value(1), None)
    assert taken(spool) == []
    spool.sync(1)
    with monkeypatch.context() as patch:
        patch.setattr(checkpoint, "save", raises(ENOSPC))
        assert taken(spool) == []
    assert taken(spool) == [1]


def test_only_what_was_not_acknowledged_is_sent_again(tmp_path, monkeypatch):
    spool = opened(tmp_path)
    for number in upto(6):
        monkeypatch.setattr(spools, "time_ns", lambda at=number: at * 1_000_000)
        fill(spool, 1)
    taken(spool), spool.acknowledge([1, 2, 4]), spool.maintain()
    state = read_state(tmp_path)
    assert state == spool.state() and (state.in_use, state.oldest_at) == (True, 3)
    kill(spool)
    assert taken(opened(tmp_path)) == [3, 5, 6]


def test_files_and_records_in_flight_stay_bounded(tmp_path, monkeypatch):
    monkeypatch.setattr(reader, "WINDOW_RECORDS", 10)
    monkeypatch.setattr(reader, "EXACT_RECORDS", 0)
    spool = opened(tmp_path)
    for _ in range(10):
        fill(spool, 100)
        while numbers := taken(spool):
            assert len(numbers) < 60
            spool.maintain()
            assert read_state(tmp_path).waiting.first() == numbers[0]
            spool.acknowledge(numbers), spool.maintain()
        assert len(segments(tmp_path)) == 1
    spool.close()
    assert read_state(tmp_path).acknowledged == Ranges([(1, 1000)])
    assert read_state(tmp_path).bytes < 2000


def test_a_start_reads_no_record_that_the_checkpoint_knows(tmp_path, monkeypatch):
    spool = fill(opened(tmp_path), 150)
    spool.maintain(), kill(spool)
    read, seen = frames.read, []
    monkeypatch.setattr(frames, "read", lambda *of: seen.append(read(*of)) or seen[-1])
    assert opened(tmp_path).last == 150
    assert seen and not any(found for found, _ in seen)


def test_a_full_disk_is_a_full_spool_and_its_backlog_drains(tmp_path, monkeypatch):
    spool = fill(opened(tmp_path), 50)
    with monkeypatch.context() as patch:
        patch.setattr(os, "posix_fallocate", raises(ENOSPC))
        patch.setattr(aside, "keep", raises(ENOSPC))
        with pytest.raises(SpoolFull, match="disk is full"):
            fill(spool, 50)
        last = spool.last
        assert taken(spool) == upto(last)
        spool.refuse(1, "{}"), spool.acknowledge(upto(last)[1:]), spool.maintain()
        assert segments(tmp_path) == [frames.segment_path(tmp_path, 1)]
        assert read_state(tmp_path).waiting == Ranges([(1, 1)])
    assert drain(fill(spool, 1)) == [last + 1]
    assert read_state(tmp_path).set_aside == Ranges([(1, 1)]) and len(aside.files(tmp_path)) == 1


def test_a_failed_sync_is_not_tried_again_and_a_restart_rewrites_its_group(tmp_path, monkeypatch):
    def fail_once(_):  # as Linux does: the next sync succeeds, though the pages are lost
        monkeypatch.undo()
        raise ENOSPC

    spool = fill(opened(tmp_path), 1)
    monkeypatch.setattr(os, "fdatasync", fail_once)
    with pytest.raises(Failure, match="has stopped"):
        fill(spool, 1)
    for step in (lambda: spool.sync(2), lambda: fill(spool, 1)):
        with pytest.raises(Failure, match="has stopped"):
            step()
    assert spool.close() and spool.last_spooled == 1
    written, write = [], os.pwrite
    monkeypatch.setattr(os, "pwrite", lambda *of: written.append(of[1]) or write(*of))
    assert taken(opened(tmp_path)) == [1, 2] and value(2) in b"".join(written)


def test_no_group_is_written_after_a_failed_one(tmp_path, monkeypatch):
    def fail(_):
        monkeypatch.undo()
        one(spool, None, value(3), None)
        raise ENOSPC

    spool = fill(opened(tmp_path), 1)
    monkeypatch.setattr(os, "fdatasync", fail)
    with pytest.raises(Failure):
        fill(spool, 1)
    assert spool.close() and spool.last_spooled == 1


def test_a_group_keeps_the_bookmark_of_each_source(tmp_path):
    spool, places = opened(tmp_path), {"a": "2", "caf\udce9": "1", "": ""}
    for bookmark in [("a", "1"), *places.items()]:
        one(spool, None, b"v", None, bookmark=bookmark)
    with pytest.raises(UserError, match="200 bytes"):
        one(spool, None, b"v", None, bookmark=("a", "3" * 201))
    spool.sync(spool.last), kill(spool)
    assert spool.bookmarks == opened(tmp_path).bookmarks == places


def test_a_nearly_full_disk_is_used_up_to_a_margin(tmp_path, monkeypatch):
    def disk(_):
        free = writer.LEFT_FREE + 5000 - read_state(tmp_path).bytes
        return SimpleNamespace(f_bavail=free, f_frsize=1, f_blocks=1)

    spool = opened(tmp_path, 2**30)
    monkeypatch.setattr(os, "fstatvfs", disk)
    with pytest.raises(SpoolFull, match="disk is full"):
        fill(spool, 30)
    assert spool.last > 10


def test_a_segment_stays_while_its_keys_cannot_be_indexed(tmp_path, monkeypatch):
    spool = opened(tmp_path)
    spool.sync(spool.append(batch(1, 1), "k").last)
    monkeypatch.setattr(spool._keys, "index", raises(ENOSPC))
    drain(spool), spool.close()
    assert opened(tmp_path).append(batch(1, 1), "k").repeated


def test_a_retry_waits_for_the_first_sync_and_later_records_share_one(tmp_path, monkeypatch):
    spool, began, go, syncs = fill(opened(tmp_path), 1), threading.Event(), threading.Event(), []
    monkeypatch.setattr(os, "fdatasync", lambda _: syncs.append((began.set(), go.wait(20))))
    first = threading.Thread(target=spool.sync, args=[spool.append(batch(2, 1), "k").last])
    first.start(), began.wait(20)
    assert spool.append(batch(2, 1), "k") == (2, 2, True) and not spool.sync(2, 0.01)
    later = [one(spool, None, b"v", None) for _ in range(3)]
    go.set(), first.join()
    assert all(map(spool.sync, later)) and len(syncs) == 2


def test_keys_outlive_a_kill_and_their_segment_up_to_their_bound(tmp_path, monkeypatch):
    monkeypatch.setattr(keys, "KEPT_KEYS", 2)
    spool = opened(tmp_path)
    for number in upto(3):
        spool.sync(spool.append(batch(number, 1), f"k{number}").last)
    for _ in range(2):
        taken(spool), kill(spool)
        spool = opened(tmp_path)
        assert spool.append(batch(1, 1), "k1") == (1, 1, True)
    drain(spool), kill(spool)
    spool = opened(tmp_path)
    assert segments(tmp_path) == []
    assert spool.append(batch(2, 1), "k2") == (2, 2, True)
    assert spool.append(batch(1, 1), "k1") == (4, 4, False)
    later = spools.time_ns() + (keys.KEPT_SECONDS + 1) * 10**9
    monkeypatch.setattr(spools, "time_ns", lambda: later)
    monkeypatch.setattr(keys.time, "time", lambda: later / 10**9)
    spool.append(batch(5, 1), "k5"), spool.close()
    with sqlite3.connect(tmp_path / "keys.sqlite") as index:
        assert index.execute("SELECT first FROM keys").fetchall() == [(5,)]


def test_a_damaged_index_of_keys_is_moved_aside(tmp_path):
    spool = opened(tmp_path)
    (tmp_path / "keys.sqlite").write_bytes(b"rubble" * 1000)
    assert spool.append(batch(1, 1), "k") == (1, 1, False)
    assert len(list(tmp_path.glob("damaged/keys.*"))) == 1


def test_a_second_feed_another_topic_and_a_newer_format_are_refused(tmp_path, monkeypatch):
    spool = opened(tmp_path)
    with pytest.raises(UserError, match="another feed is using"):
        opened(tmp_path)
    spool.close()
    with pytest.raises(UserError, match="spool of topic trades"):
        Spool(tmp_path, "quotes", "feed")
    with monkeypatch.context() as patch:
        patch.setattr(checkpoint, "VERSION", checkpoint.VERSION + 1)
        opened(tmp_path).close()
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    for use in (opened, read_state):
        with pytest.raises(UserError, match="newer release"):
            use(tmp_path)
    assert before == {path: path.read_bytes() for path in tmp_path.iterdir()}


# --- Copies ---


def sent(spool):
    """The (id, number) of all that waits. It is then acknowledged, and the spool closed."""
    pairs = [(spool.id_of(number), number) for number in drain(spool)]
    spool.close()
    return pairs


@pytest.mark.parametrize("running", [False, True])
def test_a_copy_repeats_no_id_and_number_but_those_that_wait_in_it(tmp_path, running):
    spool = fill(opened(tmp_path / "spool"), 2)
    running or spool.close()
    copy = shutil.copytree(spool.folder, tmp_path / "copy")
    before = sent(fill(spool if running else opened(spool.folder), 2))
    after = sent(fill(opened(copy), 2))
    assert before[:2] == after[:2] == [(spool.feed, 1), (spool.feed, 2)]
    assert len({*before, *after}) == 6


def test_a_copy_that_is_put_back_over_later_files_keeps_their_ids(tmp_path):
    fill(opened(folder := tmp_path / "spool"), 1).close()
    copy = shutil.copytree(folder, tmp_path / "copy", ignore=shutil.ignore_patterns("*2.spool"))
    (later := fill(opened(folder), 1)).close()
    shutil.copytree(copy, folder, dirs_exist_ok=True)
    assert sent(opened(folder)) == [(later.feed, 1), (later.id_of(2), 2)]


def test_keys_that_are_newer_than_a_copy_stand_for_nothing(tmp_path):
    fill(opened(tmp_path / "spool"), 1).close()
    copy = shutil.copytree(tmp_path / "spool", tmp_path / "copy")
    with closing(opened(tmp_path / "spool")) as spool:
        spool.append(batch(2, 1), "k")
    shutil.copy(spool.folder / keys.INDEX, copy)
    assert opened(copy).append(batch(2, 1), "k") == (2, 2, False)


@pytest.mark.parametrize("harm", ["none", "state files", "first lines"])
def test_waiting_records_keep_their_ids_beyond_the_remembered_openings(tmp_path, monkeypatch, harm):
    monkeypatch.setattr(openings, "KEPT", 2)
    given = []
    for number in upto(5):
        with closing(fill(opened(tmp_path), 1)) as spool:
            given.append((spool.id_of(number), number))
        opened(tmp_path).close()
    assert len(dict(given)) == len(read_state(tmp_path).openings) == 5
    assert all(len(checkpoint.load(path).openings) == 1 for path in segments(tmp_path))
    for path in {"state files": tmp_path.glob("state.*"), "first lines": segments(tmp_path)}.get(
        harm, ()
    ):
        path.write_bytes(b"?" + path.read_bytes()[1:])
    assert sent(opened(tmp_path)) == given
    assert len(fill(opened(tmp_path), 1).state().openings) == 2


# --- Idempotency keys ---


def test_a_key_spools_a_lost_batch_again_and_refuses_one_that_is_partly_lost(tmp_path):
    spool = opened(tmp_path)
    batches = {"damaged": batch(1, 2), "partly": batch(3, 3), "refused": batch(6, 1)}
    for key, entries in batches.items():
        spool.sync(spool.append(entries, key).last)
    [path] = segments(tmp_path)
    for number in (1, 2, 4):
        path.write_bytes(path.read_bytes().replace(value(number), value(0)))
    assert taken(spool) == [3, 5, 6]
    spool.refuse(6, "{}"), spool.maintain()
    for repeated in (False, True, True):
        assert spool.append(batches["damaged"], "damaged") == (7, 8, repeated)
        assert spool.append(batches["refused"], "refused") == (9, 9, repeated)
        with pytest.raises(keys.KeyReused, match=r"records 1 \(counted from 0; sequences 4\)"):
            spool.append(batches["partly"], "partly")
        if repeated:
            spool.sync(9), kill(spool)
            spool = opened(tmp_path)


def keyed(spool, count):
    """Spool and acknowledge so many batches, each with a key."""
    for _ in range(count):
        number = spool.last + 1
        spool.sync(spool.append(batch(number, 1), f"k{number}").last)
        if number % 50 == 0:
            drain(spool)
    return spool


@pytest.fixture
def unsynced_index(monkeypatch):
    monkeypatch.setattr(keys, "PRAGMAS", (*keys.PRAGMAS, "synchronous = OFF"))


@pytest.mark.usefixtures("unsynced_index")
@pytest.mark.parametrize("small", ["limit", "disk"])
def test_the_keys_never_fill_a_small_spool(tmp_path, monkeypatch, small):
    def disk(_):
        free = writer.LEFT_FREE + 65536 - keys.index_bytes(tmp_path)
        free -= sum(frames.segment_sizes(tmp_path).values())
        return SimpleNamespace(f_bavail=free, f_frsize=1, f_blocks=1)

    if small == "disk":
        monkeypatch.setattr(os, "fstatvfs", disk)
        monkeypatch.setattr(writer, "SEGMENT_BYTES", 8192)
    spool = keyed(opened(tmp_path, 2**30 if small == "disk" else 65536), 1500)
    assert spool.append(batch(1400, 1), "k1400").repeated
    with pytest.raises(SpoolFull):
        fill(spool, 300)
    files = [*segments(tmp_path), tmp_path / keys.INDEX]
    assert 60_000 < sum(path.stat().st_size for path in files) == spool.state().bytes <= 65536


@pytest.mark.usefixtures("unsynced_index")
@pytest.mark.parametrize("disk_full", [False, True])
def test_an_index_beyond_its_share_shrinks_to_the_latest_keys(tmp_path, monkeypatch, disk_full):
    def run(index, *statements, real=keys.Keys._run):
        if statements[0][0] != keys.LATEST and keys.index_bytes(tmp_path) > 65536:
            error = sqlite3.OperationalError("database or disk is full")
            error.sqlite_errorcode = sqlite3.SQLITE_FULL
            raise error
        return real(index, *statements)

    keyed(opened(tmp_path, 2**20), 1500).close()
    assert keys.index_bytes(tmp_path) > 65536
    if disk_full:
        monkeypatch.setattr(keys.Keys, "_run", run)
    opened(tmp_path, 65536).close()
    assert keys.index_bytes(tmp_path) <= 65536 // keys.SHARE
    assert opened(tmp_path).append(batch(1400, 1), "k1400").repeated
