"""A cluster of hosts with and without apt.

The tests run in order on one lab of their own. Its first start needs micromamba.
"""

from __future__ import annotations

import platform
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from standfastctl import connect
from standfastctl.archives.artifacts import host_archive
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import sh
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import fab, roll
from standfastctl.demo.hosts import restarted, unit
from standfastctl.demo.outside import outside
from standfastctl.demo.wait import LONG, wait_until
from standfastctl.lab.foreign import NOT_FOUND, PREFIX
from standfastctl.lab.machine import Lab
from tests.drills.common import (
    LONGEST,
    RESTARTS,
    loaded,
    nothing_is_lost,
    replaced,
    servers,
    staged,
    went_well,
)
from tests.lab.common import Figure, inventory_with
from tests.lab.states import anew

pytestmark = pytest.mark.lab("own", zookeeper="long")
OTHER, PRODUCER, DEBIAN = "kafka2", "app1", "kafka3"


@pytest.fixture(scope="module")
def cluster(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Cluster:
    """The lab's three hosts and its producer, new; OTHER and PRODUCER have no apt."""
    tree = yaml.safe_load(cluster.path.read_text())
    del tree["witnesses"], tree["databases"], tree["monitors"]
    del tree["sinks"]["warehouse"], tree["consumers"]["archive"]
    inventory = tmp_path_factory.mktemp("mixed") / "mixed.yml"
    inventory.write_text(yaml.safe_dump({**tree, "foreign": [OTHER, PRODUCER]}, sort_keys=False))
    with outside():  # a deploy would download these wheels, but the lab has no way out
        host_archive("3.12", platform.machine())
    anew(cluster, inventory, bare=[OTHER])
    return load(inventory)


def without_apt(cluster: Cluster) -> list[str]:
    return [machine.name for machine in Lab.load(cluster.path).plan.machines if machine.foreign]


@pytest.fixture(autouse=True)
def nothing_calls_apt(cluster: Cluster) -> Iterator[None]:
    """After each test, the journals of the machines without apt name no call of it."""
    yield
    for name in without_apt(cluster):
        journal = f"journalctl --output cat --identifier {NOT_FOUND}"
        calls = connect.run(cluster, name, sh("a-control || journalctl --sync", journal)).split()
        assert "a-control" in calls, "the journal does not record what a shell did not find"
        assert [call for call in calls if call.startswith(("apt", "dpkg"))] == [], name


def runs_on_its_own_programs(cluster: Cluster, name: str) -> None:
    """The host has no apt, and its services run the Java and the Python in PREFIX."""
    found = connect.ended(cluster, name, "which apt apt-get dpkg java python3 nft sh").stdout
    assert found == "/bin/sh\n"
    for service, program in (
        ("kafka", "lib/jvm/bin/java"),
        ("zookeeper", "lib/jvm/bin/java"),
        ("collector", "bin/python3.12"),
        ("large-trades", "bin/python3.12"),
    ):
        pid = unit(cluster, name, cluster.units(name)[service]).pid
        assert connect.run(cluster, name, f"readlink /proc/{pid}/exe") == f"{PREFIX}/{program}\n"


def test_what_is_missing_is_named_with_the_dnf_line_until_it_is_there(cluster: Cluster) -> None:
    connect.run(cluster, OTHER, f"mv {PREFIX}/bin /root/away")
    try:
        refusals = [fab(cluster.path, "preflight"), deploy(cluster.path)]
    finally:
        connect.run(cluster, OTHER, f"mv /root/away {PREFIX}/bin")
    for done in refusals:
        assert done.code == 1, done.text
        assert re.search(r"dnf install (?=.*python3\.1)(?=.*openjdk)", done.text), done.text
    assert "standfast" not in connect.run(cluster, OTHER, "ls /etc /opt").split()
    went_well(fab(cluster.path, "preflight"))


def test_it_is_deployed_once_and_verified(cluster: Cluster) -> None:
    staged(cluster.path)
    runs_on_its_own_programs(cluster, OTHER)
    went_well(fab(cluster.path, "verify"))
    again = deploy(cluster.path)
    assert (again.code, again.changes) == (0, 0), again.text
    went_well(fab(cluster.path, "plan"))


def test_patch_says_that_it_is_not_for_this_machine(cluster: Cluster) -> None:
    done = fab(cluster.path, "patch", OTHER)
    assert done.code == 2, done.text
    assert f"standfastctl reboot {OTHER}" in " ".join(done.text.split())


def test_its_probe_kills_a_hung_server_and_its_alarm_is_told(cluster: Cluster) -> None:
    """Both take system calls for which this Python has no functions."""
    hung = unit(cluster, OTHER, "zookeeper.service").pid
    connect.run(cluster, OTHER, f"kill -STOP {hung}")
    restarted(cluster, OTHER, "zookeeper.service", hung)
    connect.run(cluster, OTHER, "journalctl --unit standfast-probe --grep 'sent SIGKILL'")
    told = "grep hang-zookeeper /var/lib/standfast/alert/told"
    wait_until(lambda: connect.run(cluster, OTHER, told), LONG, "the alarm to be told", every=1)


def test_it_is_rolled_and_rebooted_under_a_load(cluster: Cluster, tmp_path: Path) -> None:
    before = servers(cluster)[OTHER]
    with loaded(cluster, Lab.load(cluster.path), tmp_path) as ground:
        changes = {"kafka__settings": RESTARTS, "zookeeper__heap": "97M"}
        staged(inventory_with(cluster, cluster.path.parent, **changes))
        went_well(roll(cluster.path))
        assert all(now.pid != before[name].pid for name, now in servers(cluster)[OTHER].items())
        went_well(fab(cluster.path, "reboot", OTHER))
        nothing_is_lost(ground)


def test_a_destroyed_debian_host_is_replaced_by_one_without_apt(
    cluster: Cluster, tmp_path: Path, figure: Figure
) -> None:
    foreign = sorted({*without_apt(cluster), DEBIAN})
    lab = Lab.load(inventory_with(cluster, cluster.path.parent, foreign=foreign))
    with loaded(cluster, lab, tmp_path) as ground:
        done = went_well(fab(cluster.path, *replaced(ground, lab, DEBIAN), seconds=LONGEST))
        connect.read_ssh_anew()  # the command noted the new machine's key
        runs_on_its_own_programs(cluster, DEBIAN)
        nothing_is_lost(ground)
    figure("a Debian host is replaced by a host without apt", done.seconds)
    went_well(fab(cluster.path, "verify"))
