"""The project folder in a copy, the restored cluster's layout, and what restore-site refuses."""

import runpy
import sys
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from standfastctl import paths, request
from standfastctl.cluster.model import Offsite, Security
from standfastctl.cluster.status import offsite
from standfastctl.connect import authority
from standfastctl.errors import RefusedError
from standfastctl.tasks.backup import backup, restore_checks
from standfastctl.tasks.offsite import layout, project, restore
from standfastctl.tasks.offsite import offsite as command
from standfastd.offsite.chain import Base, Cut, Log, State, Topic
from standfastd.offsite.reader import Copy
from standfastd.offsite.store import name_of
from standfastd.servers import retention
from tests.unit import snapshots_base as captured
from tests.unit.offsite_base import KEY, RECIPIENT, World, shipper_on
from tests.unit.verify_base import lab

OFFSITE = Offsite("/mnt/copy", (RECIPIENT,))
BASE = Base(1, 0, 0, 0.0)


def state(end=5, replicas=(3, 1, 2), time=1000.0):
    logs = {
        name: Log(replicas, 0, end, BASE) for name in ("own-0", "own-1", "__consumer_offsets-0")
    }
    topics = {
        "own": Topic("o" * 22, {"retention.ms": "7"}),
        "__consumer_offsets": Topic("c" * 22, {}),
    }
    return State("c" * 22, 0, topics, logs, Cut(time))


def test_the_project_comes_back_without_its_claim_on_the_old_addresses(tmp_path, monkeypatch):
    (old := tmp_path / "old").mkdir()
    for module in (project, backup):
        monkeypatch.setattr(module, "PROJECT", old)
    (old / "site.yml").write_text("name: lab")
    (old / "site.yml").chmod(0o755)
    whole = lab()
    cluster = replace(
        whole, path=old / "site.yml", offsite=OFFSITE, security=Security(old / "authority"),
        ssh=type(whole.ssh)(), sinks={}, consumers={}, applications={}, monitors={},
    )  # fmt: skip
    assert project.digest(cluster) == ""
    authority.operator(cluster)
    authority.claim(cluster)
    before = project.digest(cluster)
    (old / "authority/billing").mkdir()
    (old / "authority/billing/identity.pem").write_text("issued on this control node")
    assert project.digest(cluster) == before
    (tmp_path / "store").mkdir()
    (tmp_path / "project").write_bytes(project.packed(cluster))
    (shipper := shipper_on(World(), tmp_path)).turn()
    (new := tmp_path / "new").mkdir()
    names = project.unpack(Copy(shipper.store, ""), KEY, new)
    assert names[0] == "site.yml" and (new / "site.yml").stat().st_mode & 0o777 == 0o700
    assert all((new / name).read_bytes() == (old / name).read_bytes() for name in names)
    assert "authority/cluster.key" in names and "authority/cluster.json" not in names
    with pytest.raises(RefusedError, match="exists already"):
        project.unpack(Copy(shipper.store, ""), KEY, new)
    (old / "site.yml").write_text("name: lab  # changed")
    assert project.digest(cluster) != before


def test_no_offset_of_the_lost_cluster_is_used_again():
    def resume(newest, hours):
        return layout.resume(state(), state(newest), 1000 + 3600 * hours)

    assert resume(5, 0)["own-0"] == 2 * 10**9 + 5 and not resume(5, 0)["__consumer_offsets-0"]
    assert resume(5, 24)["own-0"] == resume(4 * 10**9 + 5, 0)["own-0"] == 6 * 10**9 + 5
    assert resume(2**62, 0)["own-0"] == 100 * 10**9 + 5


@pytest.mark.parametrize("hours", [0, 1, 72, 24 * 40])
@pytest.mark.parametrize("alive", [False, True])
def test_a_later_restore_has_higher_offsets_and_a_higher_epoch(hours, alive):
    def restore_at(now):
        of = state(time=now if alive else 1.8e9)
        return layout.resume(of, of, now)["own-0"], layout.epoch(of, now)

    first, second = (restore_at(1.8e9 + 3600 * (hours + more)) for more in (0, 1))
    assert second[0] - first[0] >= 360_000 and first[1] < second[1] < 2**31


def test_the_metadata_has_ids_a_new_epoch_and_the_hold():
    made = restore.metadata(lab(), state(replicas=(7, 8, 9)), {}).topics
    own = made["own"]
    assert (own.id, retention.released(own.config)) == ("o" * 22, {"retention.ms": "7"})
    assert min(map(int, own.config.values())) >= retention.HOLD and len(own.config) == 2
    assert {(*p.isr, p.epoch >= 1_000_000) for p in own.partitions} == {(1, 2, 3, True)}


@pytest.mark.parametrize("value", ["-1", "0", "604800000", str(2**63 - 1)])
def test_a_hold_can_be_put_back_also_after_a_second_restore(value):
    own = {"retention.ms": value, "segment.ms": "1"}
    assert retention.released(retention.held(retention.held(own))) == own


@pytest.fixture
def site(fake, tmp_path):
    """Runs restore-site on a copy of four objects, until the hosts are to read it."""
    shipper = shipper_on(world := World(), tmp_path)
    for _ in range(4):
        shipper.turn()
        world.fill()
    fake.cluster = replace(fake.cluster, offsite=OFFSITE)
    fake.patch(restore.source, "private_key", lambda _: (KEY, "secret"))
    fake.patch(restore_checks, "quorum_serves", lambda _: False)
    fake.patch(restore, "deploy", lambda *_, **__: fake.sent.append(("all", "deploy")))
    fake.patch(restore.hosts, "unpack", MagicMock(side_effect=KeyboardInterrupt))
    return lambda options, url=tmp_path / "store": fake.run(f"restore-site {url} key {options}")


@pytest.mark.parametrize(
    ("host", "voter", "refused"),
    [("", "", False), ("noted", "", False), ("used", "", True), ("noted", "log.1", True)],
)
def test_machines_with_data_are_refused(host, voter, refused, site, fake):
    fake.on("", lambda _, sent: host if sent.string == restore.HAS else voter)
    done = site("--yes")
    assert ("hold a cluster's data" in done.err, not fake.got("^deploy")) == (refused, refused)
    assert refused or "--until=" in done.next


def test_a_damaged_copy_needs_discard_and_the_new_cluster_another_url(site, fake, tmp_path):
    (tmp_path / "store" / name_of(2)).unlink()
    assert site("--yes").next.endswith("--discard")
    assert "will be aborted" in site("--discard --dry").out
    assert "a copy of its own" in site("--yes", "/mnt/copy/").err
    assert (site("--discard").code, fake.got("^deploy")) == (2, [])


def test_offsite_says_how_long_its_own_copy_lasts(tmp_path, monkeypatch, capsys):
    (shipper := shipper_on(world := World(), tmp_path)).turn()
    report = restore.check(Copy(shipper.store, ""))
    monkeypatch.setattr(command.connect, "begin", lambda _: replace(lab(), offsite=OFFSITE))
    monkeypatch.setattr(command, "_on_a_host", lambda *_: report)
    monkeypatch.setattr(command.owner, "of_hosts", lambda *_: (world.cluster, 0))
    assert command.main(False, "", False) == 0
    assert command.source.when(report.cut + 29 * 86400) in capsys.readouterr().out
    report = replace(report, cut=report.cut + 86400)
    assert command.main(False, "", False) == 1
    report = replace(report, owner=("d" * 22, 0))
    with pytest.raises(RefusedError, match="another cluster"):
        command.main(False, "", False)


@pytest.mark.parametrize("answer", ["n", "y"])
def test_the_hold_ends_only_with_consent(answer, fake):
    held = SimpleNamespace(own=retention.held({"retention.ms": "7"}))
    found = SimpleNamespace(complaint="", topics={"own": held})
    fake.patch(command.ask, "topics", lambda _: None)
    fake.patch(command.snapshot, "topics", lambda _: found)
    fake.patch(command.connect, "admin", admin := MagicMock())
    assert fake.run("offsite --release", answer).code == (answer == "n")
    calls = admin().incremental_alter_configs.call_args_list
    put = {(e.name, e.value) for call in calls for e in call.args[0][0].incremental_configs}
    assert put == ({("retention.ms", "7"), ("retention.bytes", "")} if answer == "y" else set())


def test_hosts_that_read_different_objects_are_not_started():
    restore._same([{"own-0": [(1, 2)]}] * 2)
    with pytest.raises(OSError, match="did not get the same objects"):
        restore._same([{"own-0": [(1, 2)]}, {}])


def test_status_gives_the_age_and_the_shippers_reason():
    seen, cluster = captured.seen("healthy"), replace(lab(), offsite=OFFSITE)
    assert offsite.view(cluster, seen) == offsite.OffsiteView(None, "", "no shipper reports")
    said = {"kafka1": f"standing by, up to {seen.at - 90:.0f}", "kafka2": "shipping, up to 1; why"}
    machines = dict(seen.machines)
    for name, text in said.items():
        unit = {"consumer-offsite.service": {"ActiveState": "active", "StatusText": text}}
        machines[name] = replace(machines[name], units={**machines[name].units, **unit})
    found = offsite.view(cluster, replace(seen, machines=machines))
    assert (round(found.seconds, -1), found.by, found.said) == (90, "kafka2", "why")


def test_roles_come_last_and_do_not_fail_it(site, fake):
    fake.patch(restore, "_write", lambda *_: None)
    fake.patch(restore.restore, "wait_until_whole", lambda *_: None)
    fake.give_role("witness1", fails="deploy.py:3: oops")
    done = site("--yes")
    assert (done.code, fake.sent[-1]) == (0, ("witness1", "role")) and "deploy.py:3" in done.err


def test_no_consumer_starts_before_kafka_has_served_the_topics(site, fake, monkeypatch):
    """A surviving sink passes to the site at a collector's first start, if a broker answers."""

    def deploy(_, quiet, part=request.Part.ALL):
        monkeypatch.setattr(request, "_received", request.Request(part=part))
        runpy.run_path(str(paths.HOME / "deploy.py"))

    fake.patch(restore, "deploy", deploy)
    fake.patch(restore, "_write", lambda *_: None)
    fake.patch(restore.restore, "wait_until_whole", lambda *_: None)
    monkeypatch.setitem(sys.modules, "roles", roles := MagicMock())
    monkeypatch.setattr("pyinfra.host", SimpleNamespace(groups=["kafka"], name="kafka1"))
    monkeypatch.setattr("standfastctl.connect.ready", lambda *_: None)
    assert site("--yes").code == 0
    wanted = ["kafka.start", "kafka.start", "topics.start", "consumers.start"]
    assert [name for name, _, _ in roles.mock_calls if name in wanted] == wanted
