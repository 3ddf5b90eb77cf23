"""A copy in a bucket: what a year of objects costs, a store's faults, and preflight's trial."""

import ssl
import subprocess
import sys
import threading
import time
from dataclasses import replace

import pytest
from botocore.retries.standard import ExponentialBackoff

from standfastctl import connect
from standfastctl.cluster.model import Offsite
from standfastctl.tasks.offsite import owner
from standfastctl.verify import offsite as preflight
from standfastd.offsite import chain
from standfastd.offsite import review as reviews
from standfastd.offsite.bucket import Bucket
from standfastd.offsite.chain import Base, Log, State, Topic
from standfastd.offsite.check import check
from standfastd.offsite.reader import Copy
from standfastd.offsite.store import Folder, Login, name_of
from tests.unit.offsite_base import RECIPIENT, World, on_disk, restored, review, shipper_on
from tests.unit.s3_base import PREFIX, RIGHTS, S3
from tests.unit.verify_base import lab

YEAR = 4_000_000  # objects
LOGIN = Login("key", "secret")


@pytest.fixture
def s3(monkeypatch):
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setattr(ExponentialBackoff, "delay_amount", lambda *_: 0)
    with S3() as found:
        yield found
        found.shutdown()


def a_year(s3, world, expired=0):
    """Pretend to have an object for each 8 s, each with one offset that the log has deleted."""
    topics, now = {"trades": Topic(world.ids["trades"], {})}, time.time()

    def older(number):
        def content():
            logs = dict.fromkeys(world.logs, Log([1], 0, number, Base(1, 0, 0, 0.0)))
            before = chain.Header(number - 1, "", 0, "", "", 0, [], "", 0, b"")
            state = State(world.cluster, 0, topics, logs).dump()
            return chain.pack(before, written, "kafka3 x", state, [], b"")

        written = now - 8 * (YEAR + 1 - number)
        return [(written, content if number > expired else None)]

    s3.count, s3.older = YEAR, older
    for log in world.logs.values():
        log.start = log.end = YEAR


def shipped(s3, world, folder):
    one = shipper_on(world, folder, url=s3.url)
    one._patience = -1
    for _ in range(4):
        one.turn()
        world.fill()
    one.turn()
    one.review.thread.join(60)
    return one


@pytest.mark.parametrize("expired", [0, YEAR - 324_000])
def test_a_years_objects_cost_next_to_nothing(s3, tmp_path, expired):
    a_year(s3, world := World(), expired)
    one = shipper_on(world, tmp_path, url=s3.url)
    one._patience, one.review.due = -1, float("inf")
    one.turn()
    assert one.out.head.writer == one.out.name and s3.requests < 60 and s3.listed < 700

    one, s3.requests, s3.listed = shipped(s3, world, tmp_path), 0, 0
    review(one)
    assert (one.review.horizon, one.review.error) == (None, "") and s3.requests < 100
    report = restored(one.store, tmp_path / "data")[0]
    assert report.good and on_disk(tmp_path / "data/trades-1") == world.logs["trades-1"].held()
    assert len({key for key in s3.read if key <= PREFIX + name_of(YEAR)}) < 100  # bisections
    assert s3.listed < 3000


def test_a_standby_that_is_far_behind_jumps_to_the_end(s3, tmp_path):
    a_year(s3, world := World())
    s3.count = 1000
    (standby := shipper_on(world, tmp_path, url=s3.url)).turn()
    s3.count, s3.requests = YEAR, 0
    standby.turn()
    assert standby.out.head.number == YEAR and s3.requests < 80


def test_a_folder_with_a_known_object_is_not_read_whole(tmp_path, monkeypatch):
    for number in (5, 6, 50):
        (tmp_path / name_of(number)).touch()
    assert (folder := Folder(tmp_path)).highest() == 50
    monkeypatch.setattr(Folder, "_numbers", None)
    assert (folder.highest(5), folder.highest(50), len([*folder.entries(5, 60)])) == (50, 0, 2)


def test_no_round_waits_for_a_review_and_one_that_fails_is_an_alarm(tmp_path, monkeypatch, capsys):
    def horizon(*_):
        assert go.wait(60)
        raise OSError("no listing")

    monkeypatch.setattr(reviews, "horizon", horizon)
    one, go = shipper_on(World(), tmp_path), threading.Event()
    for number in (1, 2, 3):
        one.turn()
        assert one.out.head.number == number and one.review.thread.is_alive()
    go.set()
    one.review.thread.join(60)
    one.turn()
    assert "alarm offsite-missing" in capsys.readouterr().err


def test_a_busy_store_and_a_short_body_are_retried(s3, tmp_path):
    one = shipped(s3, World(), tmp_path)
    s3.faults = {PREFIX + name_of(2): ["busy"] * 3, PREFIX + name_of(3): ["short"] * 2}
    assert check(Copy(one.store, ""), everything=True).good
    s3.faults = {PREFIX + name_of(3): ["short"] * 99}
    (fault,) = check(Copy(one.store, ""), everything=True).faults
    assert fault.startswith(f"{name_of(3)} is cut short")
    s3.faults = {PREFIX + name_of(3): ["busy"] * 99}  # an outage is no damage to be discarded
    with pytest.raises(OSError, match="SlowDown"):
        check(Copy(one.store, ""), everything=True)


def test_an_archived_object_is_a_fault_of_its_own_and_is_replaced(s3, tmp_path):
    one = shipped(s3, World(), tmp_path)
    s3.archived.add(PREFIX + name_of(3))
    (fault,) = check(Copy(one.store, "")).faults
    assert fault.startswith(f"{name_of(3)} is in an archive")
    review(one)
    assert check(Copy(one.store, "")).good


def test_overwrites_and_delete_markers_hide_nothing(s3, tmp_path):
    one = shipped(s3, World(), tmp_path)
    for number, content in (2, b"spoilt"), (3, None), (one.out.head.number, None), (10**9, None):
        s3.objects.setdefault(PREFIX + name_of(number), []).append((time.time(), content))
    assert (copy := Copy(one.store, "")).last == one.out.head and check(copy, everything=True).good


def test_a_url_with_the_bucket_in_its_host_is_corrected():
    right = r"https://s3.eu-west-1.amazonaws.com/mine/prod\?region=eu-west-1"
    with pytest.raises(OSError, match=right):
        Bucket("https://mine.s3.eu-west-1.amazonaws.com/prod", LOGIN)


def test_an_authority_in_openssls_folder_is_trusted(s3, tmp_path, monkeypatch):
    (tmp_path / "0123abcd.0").write_text("the company's")
    monkeypatch.setenv(ssl.get_default_verify_paths().openssl_capath_env, str(tmp_path))
    bucket = Bucket(s3.url, LOGIN)
    with open(bucket._s3._endpoint.http_session._verify) as file:  # noqa: PTH123
        assert "the company's" in file.read()


@pytest.fixture
def findings(s3, tmp_path, monkeypatch):
    """Run preflight's trial, with this machine as the one host. Returns its findings by label."""

    def run(_cluster, _name, command, _seconds):
        return subprocess.run(command, shell=True, check=True, text=True, stdout=-1).stdout

    def found(url=s3.url):
        cluster = replace(lab(), offsite=Offsite(url, (RECIPIENT,)))
        cells = preflight.cells(cluster, {"kafka1": sys.executable})
        return {label: str(wrong[0]) for _, label, _, wrong in cells if wrong}

    monkeypatch.setattr(connect, "run", run)
    monkeypatch.setattr(connect, "ssh_files", lambda _: None)
    monkeypatch.setattr(preflight, "AS_SHIPPER", "env")
    monkeypatch.setattr(preflight, "login", lambda _: LOGIN)
    monkeypatch.setattr(owner, "IDENTIFY", owner.IDENTIFY.replace(owner.DATA, str(tmp_path)))
    return found


@pytest.mark.parametrize("right", RIGHTS)
def test_preflight_names_a_missing_right(s3, findings, right):
    s3.rights.remove(right)
    assert f"needs s3:{right};" in findings()[preflight.LABEL]


@pytest.mark.parametrize("lock", [None, ("GOVERNANCE", 30), ("COMPLIANCE", 1)])
def test_preflight_wants_compliance_mode_for_all_days(s3, findings, lock):
    s3.lock = lock
    assert [*findings()] == ["object lock"]


def test_preflight_refuses_another_clusters_copy(s3, findings, tmp_path):
    shipped(s3, world := World(), tmp_path)
    assert owner.FOREIGN in str(findings())  # bare hosts
    (tmp_path / "meta.properties").write_text(f"cluster.id={world.cluster}\n")
    assert not findings()
    (tmp_path / "trades-0").mkdir()
    (tmp_path / "trades-0/leader-epoch-checkpoint").write_text("0\n2\n3 0\n1000000 9\n")
    (tmp_path / "__cluster_metadata-0").mkdir()
    (tmp_path / "__cluster_metadata-0/leader-epoch-checkpoint").write_text("0\n1\n99159708 0\n")
    assert owner.of_hosts(lab(), ["kafka1"]) == (world.cluster, 1)  # restored from that copy


def test_preflight_tries_a_folder(findings, tmp_path, monkeypatch):
    shipper_on(World(), tmp_path).turn()
    url = str(tmp_path / "store")
    monkeypatch.setattr(preflight, "OWN_DISKS", url)
    assert "not mounted" in findings(url)[preflight.LABEL]
    monkeypatch.setattr(preflight, "OWN_DISKS", "/proc")
    assert [owner.FOREIGN in said for said in findings(url).values()] == [True]
    (tmp_path / "ln").symlink_to("/bin/false")  # as protected_hardlinks answers a squashed user
    monkeypatch.setattr(preflight, "AS_SHIPPER", f"env PATH={tmp_path}:/usr/bin:/bin")
    assert "all_squash" in findings(url)[preflight.LABEL]
