"""`destroy`, from its command line to the files of the machines."""

import os
import re
import shutil
import subprocess
from dataclasses import replace
from fnmatch import fnmatch

import pytest

from roles.firewall.operations import BACK
from roles.postgresql.operations import PEM, SETTINGS
from standfastctl.cluster.files import layout
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import RELAY_UNIT, Offsite, Securing, Stage
from standfastctl.cluster.renewal import folder as folders
from standfastctl.connect import ROOT, authority
from standfastctl.queries import producers
from standfastctl.tasks.destroy import footprint, survey
from standfastctl.tasks.migration.leave import TIMER
from standfastd.ensemble import ensemble
from standfastd.gate import clock, controller, held
from standfastd.on_disk import formatted, rot
from standfastd.salvage import store
from tests.unit import spools_base
from tests.unit.destroy_base import SEGMENT, Machines, rendered
from tests.unit.inventory_base import CERTIFICATE

pytestmark = pytest.mark.skipif(
    os.geteuid() != 0, reason="needs root, to give files to other users"
)
KEEP, DELETE = "destroy --yes", "destroy --data --confirm lab"
COPY = Offsite("/mnt/offsite", ("age1",))


def inventory(folder, name="lab.yml"):
    cluster = load(ROOT / "inventory" / name)
    (password := folder / "password").write_text("hunter2\n")
    (ca := folder / "ca.pem").write_text(CERTIFICATE)
    sink = replace(cluster.sinks["warehouse"], password_file=password, authority=ca)
    return replace(cluster, lab=None, security=None, sinks={**cluster.sinks, "warehouse": sink})


@pytest.fixture
def bare(fake, tmp_path):
    fake.cluster = inventory(tmp_path)
    fake.answers["offsets"] = {"commits": {}, "lag": {}}
    fake.spool = spools_base.state()
    fake.patch(producers, "relay", lambda *_: spools_base.answer(fake.spool))
    return Machines(fake, tmp_path / "machines")


def deploy(fake, machines, **more):
    for one in machines.values():
        one.deploy(fake.cluster, **more)
    return machines


@pytest.fixture
def machines(fake, bare):
    return deploy(fake, bare)


def succeeds(fake, line, *typed):
    done = fake.run(line, *typed)
    assert done.code == 0, done.err
    return done.out


def refused(fake, machines, line):
    before = machines.files()
    done = fake.run(line)
    assert (done.code, "nothing was changed" in done.err) == (1, True), done.err
    assert machines.files() == before
    return done


# --- what goes ---


@pytest.mark.parametrize(
    ("name", "lines"), [("lab.yml", [DELETE]), ("lab-kraft-full.yml", [KEEP, DELETE])]
)
def test_with_its_data_all_that_a_deploy_made_goes(fake, bare, tmp_path, name, lines):
    """This fails when a deploy gains a link, a user or a folder that `destroy` does not know."""
    cluster = replace(inventory(tmp_path, name), name="lab", offsite=COPY)
    fake.cluster = replace(cluster, offsite=None)
    before = bare.files()
    for one in bare.values():
        one.deploy(cluster)
    for line in lines:
        succeeds(fake, line)
    assert bare.files() == before
    assert [(one.running, one.orphans()) for one in bare.values()] == [(set(), [])] * len(bare)
    assert fake.got("dropdb") == ["db1"]


def test_every_unit_has_its_turn_and_every_name_beside_the_data_is_known(tmp_path):
    for name in ("lab.yml", "lab-kraft-full.yml"):
        cluster = replace(inventory(tmp_path, name), name="lab", offsite=COPY)
        known = footprint.request(cluster, "kafka1")["units"]
        sets = (rendered(cluster, machine) for machine in cluster.managed)
        links = [path for its in sets for one in its for path in one.links.values()]
        units = [m[1] for path in links if (m := re.fullmatch(f"{layout.UNITS}/([^/]+)", path))]
        assert [unit for unit in units if not any(fnmatch(unit, one) for one in known)] == []
    places = ensemble.Places()
    paths = (places.left_out, held._file(places.home, "x"), formatted.copy_of(places.broker))
    names = [path.name for path in paths]
    names += [ensemble.FORKED, clock.WORD, controller.WIDER, rot.REQUESTS, store.FOLDER]
    for path in (path for path in vars(layout).values() if isinstance(path, str)):
        if any(path.startswith(f"{home}/") for home in footprint.HOMES.values()):
            names.append(path.split("/")[4])
    assert [n for n in names if not any(fnmatch(n, one) for one in footprint.IN_HOME)] == []
    assert [f"{BACK}.timer", f"{TIMER}.timer"] == footprint.TIMERS


def test_the_labs_database_loses_what_its_role_wrote(fake, machines):
    succeeds(fake, KEEP)
    assert fake.got("dropdb") == []
    succeeds(fake, DELETE)
    assert fake.got(f"dropdb .*{SETTINGS} {PEM}") == ["db1"]


def test_without_its_data_they_stay_and_belong_to_root(fake, machines):
    host = machines["kafka1"]
    host.write(f"{layout.KAFKA}/lost+found/#12", owner=host.ids()["kafka"])
    host.write(layout.ALERTS)
    data = {n: {p: t for p, t in of.items() if "/var/" in p} for n, of in machines.files().items()}
    del data["kafka1"][layout.ALERTS]
    succeeds(fake, KEEP)
    for name, one in machines.items():
        assert (one.ids(), one.orphans(), one.running) == ({"root": 0}, [], set())
        assert data[name].items() <= one.files().items()
        assert [*(one / layout.SETS).iterdir()] == [one / layout.MEMBERSHIP]
    assert not (host / layout.ALERTS).exists()
    changes = len(fake.journal)
    assert "not installed" in succeeds(fake, KEEP)
    assert len(fake.journal) == changes


def test_a_consumer_that_left_the_inventory_and_a_disabled_unit_go_too(fake, machines):
    fake.cluster = replace(fake.cluster, consumers={})
    (machines["kafka1"] / f"{layout.UNITS}/kafka.service").unlink()
    succeeds(fake, DELETE)
    assert not machines["kafka1"].running
    assert not (machines["kafka1"] / layout.STATE).exists()


def test_things_stop_in_an_order_that_raises_no_alarm_and_exposes_nothing(fake, machines):
    succeeds(fake, KEEP)
    order = [(name, own.get("units", [method])) for name, method, own in machines.order]

    def when(*what, on=machines):
        return [at for at, (name, units) in enumerate(order) if name in on and {*what} & {*units}]

    alert = "standfast-alert.service"
    turns = [
        when(alert, "standfast-prometheus.service", on=["app1", "db1"])[:2],
        when(RELAY_UNIT),
        when(alert, on=fake.cluster.nodes),
        when("standfast-probe.service", "standfast-guardian.service"),
        when("consumer-archive.service"),
        when("kafka.service"),
        when("zookeeper.service"),
        when("uninstall"),  # with the firewall
    ]
    assert all(turns)
    assert [at for turn in turns for at in turn] == sorted(at for turn in turns for at in turn)
    assert when(layout.FIREWALL) == []
    rules = [call[1:] for call in machines["kafka1"].calls if call[0].endswith("nft")]
    assert rules == [("delete", "table", "inet", "standfast")]


def test_nothing_is_removed_while_a_service_runs_on(fake, machines):
    class Stubborn(set):
        def __isub__(self, units):
            return Stubborn(self - (units - {"kafka.service"}))

    machines["kafka2"].running = Stubborn(machines["kafka2"].running)
    assert fake.run(DELETE).code == 1
    assert all((machines[name] / SEGMENT).exists() for name in fake.cluster.hosts)


@pytest.mark.parametrize(
    ("method", "number"),
    [("stop", 4), ("stop", 25), ("note", 2), ("uninstall", 3), ("delete", 3), ("finish", 3)],
)
def test_it_resumes_after_any_step(fake, bare, method, number):
    before, machines = bare.files(), deploy(fake, bare)
    machines.dies = method, number
    again = fake.run(DELETE).next.removeprefix("run standfastctl ").removesuffix(" to resume")
    if "kafka.service" not in machines["kafka1"].running:
        unknown(fake, machines)
    succeeds(fake, again)
    assert machines.files() == before


@pytest.mark.parametrize("program", ["daemon-reload", "userdel", "groupdel"])
def test_it_resumes_within_a_machines_step(fake, bare, program):
    before, machines = bare.files(), deploy(fake, bare)
    machines["kafka1"].fails = program
    assert fake.run(KEEP).code == 1
    assert machines["kafka1"].orphans() == []
    machines["kafka1"].fails = None
    succeeds(fake, DELETE)
    assert machines.files() == before


def test_a_deletion_that_has_begun_is_not_taken_for_kept_data(fake, machines):
    fake.on("dropdb", OSError("db1: killed"))
    assert fake.run(DELETE).code == 1
    assert refused(fake, machines, KEEP).next == "standfastctl destroy --data"


# --- what is not ours ---


def test_what_others_have_on_the_machines_stays(fake, bare):
    host, app, witness = bare["kafka1"], bare["app1"], bare["witness1"]
    host.add_user("zookeeper", "ZooKeeper", password="!")  # Debian's package
    host.add_user("standfast", "the login")
    host.write(f"{layout.STATE}/.ssh/authorized_keys", owner=host.ids()["standfast"])
    os.chown(host / f"{layout.STATE}/.ssh", host.ids()["standfast"], 0)
    app.add_user("kafka", "Kafka")
    for one in (app, witness):
        one.write(SEGMENT, "another Kafka's")
    for path in (layout.KAFKA, layout.SNAPSHOTS, f"{layout.SNAPSHOTS}/my disk"):
        host.mount(path)
    for path in (
        f"{layout.KAFKA}/lost+found/#12",
        f"{layout.KAFKA}/backup.tar",
        f"{layout.SNAPSHOTS}/lost+found/#13",
        f"{layout.SNAPSHOTS}/my disk/file",
        f"{layout.STATE}/of-a-role/file",
        f"{layout.UNITS}/kafka.service.d/override.conf",
        f"{layout.UNITS}/consumer-own.service",
        "/srv/elsewhere/file",
    ):
        host.write(path, "theirs")
    host.link("/etc/own/ca.crt", f"{layout.IDENTITIES}/root/ca.crt")
    host.link(
        f"{layout.UNITS}/sysinit.target.wants/chrony-wait.service", "/lib/chrony-wait.service"
    )
    os.utime(host / f"{layout.UNITS}/sysinit.target.wants/chrony-wait.service", (0, 0),
             follow_symlinks=False)  # fmt: skip
    before = bare.files()
    deploy(fake, bare)
    host.link(f"{layout.DATA}/link", host / "/srv/elsewhere")
    host.link(
        f"{layout.UNITS}/sysinit.target.wants/ntpsec-wait.service", "/lib/ntpsec-wait.service"
    )
    assert "backup.tar" in succeeds(fake, DELETE)
    assert host.files() == before["kafka1"]
    assert bare.files() == before


def test_a_cluster_that_was_given_back_keeps_its_log(fake, machines):
    (machines["kafka1"] / layout.ADOPTION).mkdir()
    fake.run("destroy --data --confirm lab")
    assert [(machines[name] / SEGMENT).exists() for name in ("kafka1", "kafka2")] == [True, False]


def test_a_machine_that_was_never_deployed_is_not_touched(fake, bare):
    host = bare.pop("kafka3")
    deploy(fake, bare)["kafka3"] = host
    host.add_user("kafka", "Kafka")
    host.write(layout.META, "cluster.id=theirs\n", host.ids()["kafka"])
    before = host.files()
    succeeds(fake, DELETE)
    assert host.files() == before


def test_data_behind_a_link_go_to_root_and_are_not_deleted(fake, machines):
    host = machines["kafka2"]
    (host / layout.DATA).rename(host / "disk")
    host.link(layout.DATA, host / "disk")
    assert layout.DATA in refused(fake, machines, DELETE).err
    succeeds(fake, KEEP)
    assert (host.orphans(), (host / SEGMENT).read_text()) == ([], "a record")


def test_a_hosts_file_without_a_replaced_line_keeps_the_machines_own_name(fake, bare):
    bare["kafka1"].write("etc/hosts", "127.0.0.1 localhost\n")
    deploy(fake, bare)
    succeeds(fake, KEEP)
    assert (bare["kafka1"] / "etc/hosts").read_text() == "127.0.0.1 localhost\n198.18.0.11 kafka1\n"


# --- the wrong machines ---


@pytest.mark.parametrize(
    ("path", "old", "new", "earlier"),
    [
        (layout.MEMBERSHIP, '"lab"', '"production"', True),
        (layout.MEMBERSHIP, '"first"', '"another"', False),
        (layout.META, "ours", "theirs", True),
    ],
)
def test_a_machine_of_another_cluster_is_refused(fake, machines, path, old, new, earlier):
    if earlier:
        succeeds(fake, KEEP)
    file = machines["kafka3"] / path
    file.write_text(file.read_text().replace(old, new))
    assert "kafka3" in refused(fake, machines, DELETE).err


def test_a_machine_without_a_record_is_known_by_its_files(fake, machines):
    for one in machines.values():
        (one / layout.MEMBERSHIP).unlink()
    fake.cluster = replace(fake.cluster, name="staging")
    refused(fake, machines, KEEP)


def test_an_inventory_that_lacks_a_machine_is_refused(fake, machines):
    fake.cluster = replace(fake.cluster, producers={})
    assert "app1" in refused(fake, machines, KEEP).err


def test_a_silent_machine_must_be_named_and_is_removed_later(fake, bare):
    before, machines = bare.files(), deploy(fake, bare)
    fake.down = {"witness2"}
    line = refused(fake, machines, DELETE).next.partition("standfastctl ")[2]
    later = re.findall(r"stays: all on witness2.* run standfastctl (.*)", succeeds(fake, line))[-1]
    assert machines["witness2"].running
    fake.down = set()
    del os.environ["WITHOUT"]
    succeeds(fake, later)
    assert machines.files() == before


def test_data_are_not_kept_in_a_state_from_which_no_deploy_returns(fake, machines):
    usual = fake.cluster
    fake.cluster = replace(usual, securing=Securing(Stage.OWN_CLIENTS, 9092, 9093))
    assert "secure" in refused(fake, machines, KEEP).err
    fake.cluster = usual
    machines["kafka1"].write(f"{layout.NARROWED}/record.json")
    machines["kafka1"].write(drop_in := str(ensemble.Places().dropin))
    assert "rejoin" in refused(fake, machines, KEEP).err
    succeeds(fake, DELETE)
    assert not (machines["kafka1"] / drop_in).parent.exists()


# --- consent ---


@pytest.mark.parametrize(
    ("line", "typed"),
    [
        ("destroy", ()),
        ("destroy", ("y",)),
        ("destroy --data --yes", ()),
        ("destroy --data --yes", ("production",)),
        ("destroy --data --confirm production", ()),
        ("destroy --discard --yes", ()),
    ],
)
def test_nothing_changes_without_the_clusters_name(fake, machines, line, typed):
    fake.cluster = replace(fake.cluster, lab="standfast")  # not even in a lab
    before = machines.files()
    assert fake.run(line, *typed).code in (1, 2)
    assert machines.files() == before


def test_the_preview_names_what_is_lost_and_what_stays(fake, machines):
    fake.cluster = replace(fake.cluster, databases={}, offsite=COPY)
    fake.spool = spools_base.state(age=5, waiting=[[1, 1234]])
    fake.answers["offsets"]["lag"] = {"billing": 77}
    shown = succeeds(fake, "destroy --data --dry")
    for fact in ("1,234", "billing", "198.18.0.2", "trades.dead-letter", "'released'", COPY.url):
        assert fact in shown
    assert {method for _, method, _ in machines.order} == {"look"}
    succeeds(fake, "destroy --data --discard --wait 2", "lab")
    assert fake.got("dropdb") == []


# --- records on their way ---


def spooled(fake, _):
    fake.spool = spools_base.state(age=5, waiting=[[1, 3]])


def unread(fake, _):
    fake.answers["ends"]["ends"]["trades"]["0"] = 5
    fake.answers["groups"]["archive"]["waiting"] = fake.answers["at"]


def unknown(fake, _):
    fake.answers["offsets"] = {"complaint": "no broker is reachable"}


def uncopied(fake, _):
    fake.cluster = replace(fake.cluster, offsite=COPY)
    fake.on("StatusText", "2000\nshipping, up to 1000\n")


def salvaged(_, machines):
    machines["kafka2"].write(f"{layout.KAFKA}/{store.FOLDER}/1/{store.ALARM}")


@pytest.mark.parametrize(
    ("strand", "earlier"),
    [(one, False) for one in (spooled, unread, unknown, uncopied, salvaged)]
    + [(spooled, True), (unread, True)],
)
def test_undelivered_records_are_deleted_only_with_discard(fake, machines, strand, earlier):
    strand(fake, machines)
    if earlier:  # after which nobody can be asked
        assert "not delivered" in succeeds(fake, f"{KEEP} --wait 2")
        unknown(fake, machines)
        fake.spool = spools_base.state()
    done = fake.run(f"{DELETE} --wait 2")
    assert (done.code, (machines["kafka1"] / SEGMENT).exists()) == (1, True)
    assert earlier or {"kafka.service", "standfast-alert.service"} <= machines["kafka1"].running
    succeeds(fake, done.next.rpartition("standfastctl ")[2])
    assert not (machines["kafka1"] / SEGMENT).exists()


def test_spools_are_sent_after_the_relays_stop_and_readers_are_waited_for(fake, machines):
    def drained(*_):
        assert RELAY_UNIT not in machines["app1"].running
        fake.spool = spools_base.state()
        return ""

    spooled(fake, machines)
    fake.cluster = replace(fake.cluster, offsite=COPY)
    fake.on(f"spool {layout.SPOOLS}/trades --drain", drained)
    fake.on("StatusText", lambda *_: f"{2000 + fake.slept:.0f}\nshipping, up to {cut()}\n")
    cut = lambda: 2008 if fake.slept >= 8 else 1900  # noqa: E731
    succeeds(fake, DELETE)
    assert 8 <= fake.slept < 60


# --- the authority ---


@pytest.fixture
def keys(fake, bare, tmp_path):
    security = replace(load(ROOT / "inventory/lab.yml").security, authority=tmp_path / "authority")
    fake.cluster = replace(fake.cluster, security=security)
    authority.operator(fake.cluster)
    deploy(fake, bare, keys=folders.read(security.authority).keys)
    return security.authority


def test_the_authority_goes_only_when_asked_for(fake, keys):
    (keys / "securing.json").write_text("{}")
    succeeds(fake, DELETE)
    assert (folders.exists(keys), (keys / "securing.json").exists()) == (True, False)
    assert fake.run("destroy --authority --yes").code == 2
    shutil.copytree(keys, keys.with_name(".authority-deleted"))  # of a run that was killed
    succeeds(fake, "destroy --authority", "lab")
    assert list(keys.parent.glob("*authority*")) == []


def test_a_companys_authority_is_not_deleted(fake, bare, keys):
    fake.patch(folders.Folder, "made_for", "")
    refused(fake, bare, "destroy --authority --confirm lab")


def test_a_namesake_with_another_authority_is_refused(fake, bare, keys):
    shutil.rmtree(keys)
    authority.operator(fake.cluster)
    refused(fake, bare, DELETE)


def test_the_script_arrives_whole_through_a_shell(fake):
    """`shown` changes nothing, which matters: this runs on the machine of the tests."""

    def shell(_, found):
        assert len(found.string) < 2**16  # Linux takes twice that as one argument
        return subprocess.run(found.string, shell=True, capture_output=True, text=True).stdout

    fake.on(".", shell)
    assert survey.call(fake.cluster, "kafka1", "shown", paths=[]) == []
