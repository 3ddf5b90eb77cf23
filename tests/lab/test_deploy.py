"""A deploy changes what must change, once, and nothing where it cannot."""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from roles.archives.operations import commands
from standfastctl import connect
from standfastctl.archives.archive import sha256
from standfastctl.cluster.files.layout import DATA, METADATA, PROBE
from standfastctl.cluster.files.render import Artifact
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import sh, tool
from standfastctl.demo.deploys import COMMAND, ESCAPES, Deployed, deploy
from standfastctl.demo.fab import environment, fab
from standfastctl.demo.hosts import unit
from standfastctl.demo.wait import LONG, wait_until
from standfastctl.lab import network
from standfastctl.lab.machine import Lab
from tests.lab import limits
from tests.lab.common import Figure, inventory_with, links, of_voters, processes

OTHER_THREADS = {"num.io.threads": "9"}

quick = pytest.mark.lab("deployed", zookeeper="lab", kraft="long")
pytestmark = pytest.mark.lab("deployed", zookeeper="long")


def of(found: dict[str, str | OSError], kind: str) -> dict[str, list[str]]:
    return {
        host: [line for line in str(text).splitlines() if f"/{kind} " in line]
        for host, text in found.items()
    }


@pytest.fixture
def victim(cluster: Cluster) -> str:
    """The machine whose loss the cluster feels least."""
    return list(cluster.witnesses or cluster.hosts)[-1]


@pytest.fixture
def changed(cluster: Cluster, tmp_path: Path) -> Path:
    """An inventory that asks for another set on every machine."""
    voters = of_voters(cluster, heap="133M")
    return inventory_with(cluster, tmp_path, kafka__settings=OTHER_THREADS, **voters)


def pyinfra(inventory: Path) -> Deployed:
    done = subprocess.run(
        COMMAND, cwd=connect.ROOT, env=environment(inventory), text=True, timeout=900,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )  # fmt: skip
    return Deployed(done.returncode, ESCAPES.sub("", done.stdout), 0)


def assert_one_message(done: Deployed, *words: str) -> None:
    text = done.text
    assert "Traceback" not in text, text
    for word in words:
        assert word in text, f"nothing says {word!r}:\n{text}"


@quick
def test_a_deploy_brings_every_service_up(cluster: Cluster) -> None:
    for host, found in processes(cluster).items():
        assert {name: u.state for name, u in found.items()} == dict.fromkeys(found, "active"), host


@quick
def test_a_hardened_host_is_deployed_onto_as_the_others_are(cluster: Cluster, lab: Lab) -> None:
    """All that runs there runs; here it is hardened indeed, and keeps what its hosts file had."""
    (host,) = (machine for machine in lab.plan.machines if machine.hardened)
    assert connect.run(cluster, host.name, "sh -c umask").strip() == "0027"
    assert "noexec" in connect.run(cluster, host.name, "findmnt -n -o OPTIONS /tmp")
    assert "Authorised use only" in connect.run(cluster, host.name, "bash -lc true")
    assert not network.answers(lab.plan.title, str(host.address), 22)
    kept = connect.run(cluster, host.name, "sed 's/ #.*//' /etc/hosts").splitlines()
    assert kept[0] == f"127.0.0.1 localhost {host.name}.{lab.plan.name}.example"
    assert f"{host.address} {host.name}.{lab.plan.name}.example data-{host.name}" in kept
    assert f"{host.address} {host.name}" in kept


@quick
def test_a_changed_setting_is_staged_and_not_live(cluster: Cluster, changed: Path) -> None:
    """By pyinfra's own command line, which no other test deploys with."""
    before, was = processes(cluster), links(cluster)
    try:
        with limits.within(cluster, limits.ONE_CHANGE):
            done = pyinfra(changed)
        assert done.code == 0, done.last_words
        assert_one_message(
            done,
            "kafka.service is stale: the roll, without a restart, makes it live",
            "num.io.threads: 8 (the default) -> 9",
            f"{cluster.quorum.unit} is stale: only a restart makes it live",
            "standfastctl plan shows what a roll would do; standfastctl roll makes it live",
        )
        everywhere = f"[{', '.join(cluster.hosts)}] kafka.service is stale"
        assert done.text.count("kafka.service is stale") == done.text.count(everywhere) == 1
        found = links(cluster)
        assert of(found, "current") == of(was, "current")
        for host in cluster.hosts:
            mine = [line for line in of(found, "staged")[host] if line.startswith("kafka/")]
            assert mine != [line for line in of(was, "staged")[host] if line.startswith("kafka/")]
        assert fab(changed, "plan").code == 2
        assert processes(cluster) == before
    finally:
        again = deploy(cluster.path)
    assert again.code == 0, again.last_words
    assert "standfastctl roll" not in again.text, again.text
    assert links(cluster) == was
    assert processes(cluster) == before


def test_an_unreachable_host_stops_a_deploy_before_any_other_is_changed(
    cluster: Cluster, lab: Lab, victim: str, changed: Path
) -> None:
    was = links(cluster)
    lab.link_down(victim)
    try:
        done = deploy(changed)
    finally:
        lab.link_up(victim)
    assert done.code == 1
    assert_one_message(done, victim)
    assert done.seconds < LONG, f"it took {done.seconds:.0f} s to say so"
    assert links(cluster) == was


@contextmanager
def full_disk(cluster: Cluster, host: str) -> Iterator[None]:
    """Every block taken."""
    ballast = "/var/tmp/ballast"
    fill = f"""
        free=$(stat -f -c '%f' /var/tmp); size=$(stat -f -c '%S' /var/tmp)
        fallocate -l $(( (free - 2048) * size )) {ballast}
        dd if=/dev/zero of={ballast}.rest bs=4096 2>/dev/null
        dd if=/dev/zero of={ballast}.rest bs=4096 count=1 oflag=append conv=notrunc && exit 1
        sync; exit 0
    """
    try:
        connect.run(cluster, host, f"sh -c {shlex.quote(fill)}")
        yield
    finally:
        connect.run(cluster, host, f"rm -f {ballast} {ballast}.rest")


@pytest.mark.lab("deployed", kraft="long")
def test_what_a_deploy_left_half_done_is_named_and_repaired_by_the_next(
    cluster: Cluster, victim: str, tmp_path: Path
) -> None:
    """A full disk ended one; another was cut off while it staged; a service was stopped by hand."""
    before, was = processes(cluster), links(cluster)
    other = inventory_with(cluster, tmp_path, **of_voters(cluster, heap="134M"))
    with full_disk(cluster, victim):
        done = deploy(other)
    assert done.code == 1, done.text
    assert_one_message(done, victim, "No space left on device")
    assert of(links(cluster), "current") == of(was, "current")
    # A folder half there, a link that was not moved. Not the probe's: the *-classes units read it.
    connect.run(
        cluster,
        victim,
        "sh -c 'mkdir -p /etc/standfast/.new/junk && "
        "rm /etc/standfast/alert/staged && mkdir -p /opt/standfast/host/0123.new/libs'",
    )
    probe = "standfast-probe.service"
    connect.run(cluster, victim, f"systemctl stop {probe}")
    try:
        again = deploy(cluster.path)
    finally:
        connect.run(cluster, victim, "rm -rf /opt/standfast/host/0123.new")
    assert again.code == 0, again.last_words
    assert links(cluster) == was
    assert not connect.run(cluster, victim, "find /etc/standfast -name '.new'").strip()
    if (voter := "kafka-controller.service") in before[victim]:
        # It writes even when idle, so the full disk may end it. Only systemd's restarts count up.
        wait_until(lambda: unit(cluster, victim, voter).state == "active", LONG, "the controller")
        if (now := unit(cluster, victim, voter)).restarts > before[victim][voter].restarts:
            before[victim][voter] = now
    after = processes(cluster)
    assert after[victim].pop(probe).state == "active"
    before[victim].pop(probe)
    assert after == before
    assert deploy(cluster.path).changes == 0


@quick
def test_a_second_deploy_changes_nothing_and_restarts_nothing(
    cluster: Cluster, figure: Figure
) -> None:
    before, staged = processes(cluster), links(cluster)
    with limits.within(cluster, limits.NO_CHANGE):
        done = deploy(cluster.path)
    assert done.code == 0, done.last_words
    assert done.changes == 0, done.text
    assert fab(cluster.path, "plan").code == 0
    assert processes(cluster) == before
    assert links(cluster) == staged
    figure("deploy that changes nothing", done.seconds, 6)


def test_an_archive_that_arrives_with_a_wrong_checksum_is_not_unpacked(
    cluster: Cluster, victim: str
) -> None:
    archive = cluster.kafka.archive
    upload, place = "/var/tmp/standfast-test.tar", "/opt/standfast/host/test"
    size = archive.stat().st_size
    connect.run(cluster, victim, f"sh -c 'head -c {min(size, 10**6)} /dev/zero > {upload}'")
    script = " && ".join(commands(Artifact(place), upload, sha256(archive)))
    try:
        with pytest.raises(OSError, match="checksum"):
            connect.run(cluster, victim, f"sh -c {shlex.quote(script)}")
        assert "test" not in connect.run(cluster, victim, "ls /opt/standfast/host").split()
    finally:
        connect.run(cluster, victim, f"rm -rf {upload} {place} {place}.new")


def test_a_service_that_may_be_broken_by_what_it_has_is_left_to_the_roll(
    cluster: Cluster, victim: str, changed: Path
) -> None:
    """It does not run, and its cure is staged: to start it and wait for it would be in vain."""
    was, voter = links(cluster), cluster.quorum.unit
    connect.run(cluster, victim, f"systemctl stop {voter}")
    try:
        done = deploy(changed)
        assert done.code == 0, done.last_words
        assert_one_message(done, f"{victim}: {voter} is down", "standfastctl roll")
        assert unit(cluster, victim, voter).state == "inactive"
        assert of(links(cluster), "current") == of(was, "current")
    finally:
        again = deploy(cluster.path)
    # What is staged is what it had again: it merely stopped.
    assert again.code == 0, again.last_words
    assert unit(cluster, victim, voter).state == "active"
    assert links(cluster) == was


@pytest.mark.lab("deployed", kraft="long")
def test_empty_disks_in_a_running_cluster_are_formatted_by_a_deploy_alone(cluster: Cluster) -> None:
    host = list(cluster.hosts)[-1]
    servers, metas = "kafka kafka-controller", f"{DATA}/meta.properties {METADATA}/meta.properties"
    ids = connect.run(cluster, host, f"grep cluster.id {metas}")
    # meta.properties goes first: beside it, the probe makes its reserve again.
    empty = f"rm -rf {metas} {DATA} {DATA}.formatted {METADATA} {METADATA}.formatted"
    start = f"{{ systemctl start {servers} || true; }}"  # the gates refuse
    connect.run(cluster, host, sh(f"systemctl stop {servers}", empty, start), LONG)
    try:
        assert not connect.run(cluster, host, sh(f"ls {metas} 2>/dev/null || true")).strip()
    finally:
        done = deploy(cluster.path)
    assert done.code == 0, done.last_words
    assert connect.run(cluster, host, f"grep cluster.id {metas}") == ids
    connect.run(cluster, host, tool(f"standfast wait {PROBE} kafka --in-sync"), LONG)


REFUSED: dict[str, tuple[dict[str, object], tuple[str, ...]]] = {
    "another number and another port": (
        {"hosts__kafka1__broker_id": 7, "ports__kafka": 9192},
        ("hosts.kafka1.broker_id: 1 -> 7", "ports.kafka: 9092 -> 9192", "put it back"),
    ),
    "fewer partitions": (
        {"topics__trades__partitions": 3},
        ("topics.trades.partitions: 6 -> 3", "create a new topic"),
    ),
}


@pytest.mark.parametrize("name", REFUSED)
def test_what_a_cluster_with_data_is_refused_ends_a_deploy_before_any_host_is_changed(
    cluster: Cluster, tmp_path: Path, name: str
) -> None:
    changes, words = REFUSED[name]
    was = links(cluster)
    done = deploy(inventory_with(cluster, tmp_path, **changes))
    assert done.code == 1
    assert_one_message(done, "refused, and no host was changed", *words)
    assert links(cluster) == was
