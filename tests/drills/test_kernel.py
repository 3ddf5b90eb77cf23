"""One host has a kernel of its own: with AppArmor enforcing on KRaft, SELinux on ZooKeeper.

No server is started: emulated, a broker beside a voter misses the deploy's deadlines on two cores.
The tests run in order on one lab of their own, which needs QEMU: `sh setup.sh qemu`.
"""

from __future__ import annotations

import json
import time

import pytest
import yaml

from drills.lab.clock import DAY_SECONDS
from roles.firewall.operations import BACK, TABLE, loading
from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import sh
from standfastctl.demo import power
from standfastctl.demo.fab import fab
from standfastctl.demo.outside import outside
from standfastctl.demo.wait import LONG, wait_until
from standfastctl.lab.machine import Lab
from standfastctl.request import Part
from standfastctl.tasks.deploy import deploy
from standfastctl.verify.table import FAILED, PASSED, UNSET
from tests.lab.states import anew

pytestmark = pytest.mark.lab("own", zookeeper="long", kraft="long")
GUEST = "kafka3"
MODULES = {"kraft": "apparmor", "zookeeper": "selinux"}
ENFORCES = {
    "apparmor": "grep -q '(enforce)' /sys/kernel/security/apparmor/profiles",
    "selinux": "grep -qx 1 /sys/fs/selinux/enforce",
}
# The time service, and its unit that delays the servers at boot.
TIME_UNITS = {
    "apparmor": ("systemd-timesyncd", "systemd-time-wait-sync"),
    "selinux": ("chrony", "chrony-wait"),
}
CHECKS = (
    "kernel settings",
    "firewall as rendered",
    "clock synchronised",
    "clock within 0.5 s",
)


@pytest.fixture(scope="module")
def cluster(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Cluster:
    """The lab's three hosts alone, new: emulation needs the CPU of the other machines."""
    tree = yaml.safe_load(cluster.path.read_text())
    for section in ("witnesses", "databases", "monitors", "producers"):
        tree.pop(section, None)
    tree["sinks"] = {"local": tree["sinks"]["local"]}
    tree["consumers"] = {"collector": tree["consumers"]["collector"]}
    tree["guest"] = {GUEST: MODULES[cluster.metadata]}
    inventory = tmp_path_factory.mktemp("kernel") / "kernel.yml"
    inventory.write_text(yaml.safe_dump(tree, sort_keys=False))
    anew(cluster, inventory, bare=[])
    return load(inventory)


def outcomes(cluster: Cluster, *command: str) -> dict[str, tuple[str, str]]:
    """The outcome and the text of each check on the guest."""
    text = fab(cluster.path, *command, "--json").text
    results, _ = json.JSONDecoder().raw_decode(text[text.index("[\n") :])
    return {r["check"]: (r["outcome"], r["text"]) for r in results if r["machine"] == GUEST}


def machine_is_verified(cluster: Cluster) -> None:
    found = outcomes(cluster, "verify", "-k", "test_machine")
    assert {check: found[check] for check in CHECKS if found[check][0] != PASSED} == {}
    connect.run(cluster, GUEST, ENFORCES[MODULES[cluster.metadata]])


def test_it_passes_preflight_and_a_deploy_sets_up_the_machine(cluster: Cluster) -> None:
    found = outcomes(cluster, "preflight")
    assert found
    assert [one for one in found.values() if one[0] in (FAILED, UNSET)] == []
    deploy(cluster, quiet=True, part=Part.FILES)
    machine_is_verified(cluster)


def test_firewall_rules_that_are_not_confirmed_roll_back(cluster: Cluster) -> None:
    listing = sh(f"nft -st list {TABLE}")
    before = connect.run(cluster, GUEST, listing)
    trial = "echo 'add chain inet standfast trial' > /run/trial.nft"
    connect.run(cluster, GUEST, sh(trial, *loading("/run/trial.nft")))
    assert connect.run(cluster, GUEST, listing) != before
    connect.run(cluster, GUEST, sh(f"systemctl start {BACK}", f"systemctl stop {BACK}.timer"))
    wait_until(lambda: connect.run(cluster, GUEST, listing) == before, LONG, "the old rules", 1)


def test_a_clock_15_days_ahead_is_reported(cluster: Cluster) -> None:
    service, _ = TIME_UNITS[MODULES[cluster.metadata]]
    connect.run(cluster, GUEST, f"systemctl stop {service}")
    Lab.load(cluster.path).set_clock(GUEST, int(time.time()) + 15 * DAY_SECONDS)
    found = outcomes(cluster, "verify", "-k", "test_machine")
    assert found["clock synchronised"][0] == FAILED
    assert "off the control node" in found["clock within 0.5 s"][1]


def test_after_a_power_cut_the_settings_and_the_time_are_back(cluster: Cluster) -> None:
    lab, (_, waiting) = Lab.load(cluster.path), TIME_UNITS[MODULES[cluster.metadata]]
    connect.run(cluster, GUEST, sh("cd /root", "echo kept > flushed", "sync", "echo x > unflushed"))
    with outside():
        lab.cut(GUEST)
    power.boot(lab, [GUEST], print)
    connect.read_ssh_anew()
    waited = f"systemctl is-active {waiting}"
    wait_until(lambda: connect.run(cluster, GUEST, waited), LONG, "the boot to wait for NTP", 2)
    assert connect.run(cluster, GUEST, sh("cat /root/*flushed")) == "kept\n"
    machine_is_verified(cluster)
