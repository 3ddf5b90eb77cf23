"""A witness has a kernel of its own: with AppArmor enforcing, and then with SELinux.

The tests run in order on labs of their own, which need QEMU: `sh setup.sh qemu`. The guest has
only ZooKeeper: on two cores an emulated broker or KRaft controller misses the probe's deadlines.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator

import pytest
import yaml

from drills.ground import Ground
from drills.lab.clock import DAY_SECONDS
from roles.firewall.operations import BACK, TABLE, loading
from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import sh
from standfastctl.demo import hosts
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import fab, roll
from standfastctl.demo.wait import LONG, NotYet, wait_until
from standfastctl.lab.machine import Lab
from standfastctl.verify.table import FAILED, UNSET
from tests.drills.common import loaded, nothing_is_lost, servers, staged, went_well
from tests.lab.common import inventory_with, until
from tests.lab.states import anew

pytestmark = pytest.mark.lab("own", zookeeper="long")
GUEST = "witness1"
ENFORCES = {
    "apparmor": "grep -q '(enforce)' /sys/kernel/security/apparmor/profiles",
    "selinux": "grep -qx 1 /sys/fs/selinux/enforce",
}
# The time service, and its unit that delays the servers at boot.
TIME_UNITS = {
    "apparmor": ("systemd-timesyncd", "systemd-time-wait-sync"),
    "selinux": ("chrony", "chrony-wait"),
}


@pytest.fixture(scope="module", params=ENFORCES)
def module(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture(scope="module")
def cluster(cluster: Cluster, module: str, tmp_path_factory: pytest.TempPathFactory) -> Cluster:
    """The lab's hosts and witnesses alone, new: emulation needs the CPU of the other machines."""
    tree = yaml.safe_load(cluster.path.read_text())
    for section in ("databases", "monitors", "producers"):
        tree.pop(section, None)
    tree["sinks"] = {"local": tree["sinks"]["local"]}
    tree["consumers"] = {"collector": tree["consumers"]["collector"]}
    tree["zookeeper"]["settings"] |= {"syncLimit": 10}  # a new JVM pauses for seconds
    tree["guest"] = {GUEST: module}
    inventory = tmp_path_factory.mktemp("kernel") / "kernel.yml"
    inventory.write_text(yaml.safe_dump(tree, sort_keys=False))
    anew(cluster, inventory, bare=[])
    return load(inventory)


@pytest.fixture(scope="module")
def ground(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ground]:
    """One load, from the roll to the last test."""
    with loaded(cluster, Lab.load(cluster.path), tmp_path_factory.mktemp("load"), thin=True) as it:
        yield it


def faults(cluster: Cluster, command: str, *options: str) -> list[dict[str, str]]:
    """The checks that fail anywhere, and those that are not settable on the guest."""
    text = fab(cluster.path, command, "--json", *options).text
    results, _ = json.JSONDecoder().raw_decode(text[text.index("[\n") :])
    assert any(one["machine"] == GUEST for one in results), text
    return [
        one
        for one in results
        if one["outcome"] == FAILED or (one["outcome"], one["machine"]) == (UNSET, GUEST)
    ]


def is_verified(cluster: Cluster, module: str) -> None:
    def passes() -> bool:
        if found := faults(cluster, "verify"):
            raise NotYet(found)
        return True

    until(cluster, "full")
    wait_until(passes, LONG, "verify to pass")
    connect.run(cluster, GUEST, ENFORCES[module])


def test_it_passes_preflight_and_is_deployed_once_and_verified(
    cluster: Cluster, module: str
) -> None:
    assert faults(cluster, "preflight") == []
    staged(cluster.path)
    wait_until(lambda: hosts.archived(cluster), 3 * LONG, "the class-data archives", 10)
    is_verified(cluster, module)
    again = deploy(cluster.path)
    assert (again.code, again.changes) == (0, 0), again.text


def test_firewall_rules_that_are_not_confirmed_roll_back(cluster: Cluster) -> None:
    listing = sh(f"nft -st list {TABLE}")
    before = connect.run(cluster, GUEST, listing)
    trial = "echo 'add chain inet standfast trial' > /run/trial.nft"
    connect.run(cluster, GUEST, sh(trial, *loading("/run/trial.nft")))
    assert connect.run(cluster, GUEST, listing) != before
    connect.run(cluster, GUEST, sh(f"systemctl start {BACK}", f"systemctl stop {BACK}.timer"))
    wait_until(lambda: connect.run(cluster, GUEST, listing) == before, LONG, "the old rules", 1)


def test_it_is_rolled(cluster: Cluster, ground: Ground) -> None:
    before = servers(cluster)[GUEST][cluster.quorum.unit].pid
    staged(inventory_with(cluster, cluster.path.parent, zookeeper__settings={"syncLimit": 9}))
    went_well(roll(cluster.path))
    assert servers(cluster)[GUEST][cluster.quorum.unit].pid != before


def test_after_a_reboot_the_servers_wait_for_the_clock(
    cluster: Cluster, module: str, ground: Ground
) -> None:
    went_well(fab(cluster.path, "reboot", GUEST))
    _, waiting = TIME_UNITS[module]
    show = "systemctl show --value --property"
    synchronised = ground.run(GUEST, f"{show} ActiveEnterTimestampMonotonic {waiting}")
    started = ground.run(GUEST, f"{show} InactiveExitTimestampMonotonic {cluster.quorum.unit}")
    assert 0 < int(synchronised) <= int(started)


def test_a_clock_15_days_ahead_is_reported_and_stops_no_write(
    cluster: Cluster, module: str, ground: Ground
) -> None:
    service, _ = TIME_UNITS[module]
    ground.run(GUEST, f"systemctl stop {service}")
    try:
        ground.lab.set_clock(GUEST, int(time.time()) + 15 * DAY_SECONDS)
        found = faults(cluster, "verify", "-k", "clock")
        assert any("off the control node" in one["text"] for one in found), found
        ground.flows()
    finally:
        ground.run(GUEST, f"systemctl start {service}")  # which sets the clock right
    wait_until(lambda: not faults(cluster, "verify", "-k", "clock"), LONG, "the right time")


def test_a_power_cut_loses_what_was_not_flushed_and_no_record(
    cluster: Cluster, module: str, ground: Ground
) -> None:
    ground.run(GUEST, "cd /root; echo kept > flushed; sync flushed .; echo lost > unflushed")
    ground.cut(GUEST)
    ground.flows()
    ground.boot([GUEST])
    ground.in_sync()
    assert ground.run(GUEST, "cat /root/*flushed") == "kept\n"
    is_verified(cluster, module)
    print(f"{nothing_is_lost(ground).acknowledged} records were acknowledged")
