"""What a deploy does for RHEL and Amazon Linux. No SELinux runs here, so these read commands."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from roles import base
from roles.base.facts import KindOf
from roles.firewall.operations import loading
from standfastctl.cluster.system import needs
from standfastctl.cluster.system.system import System
from tests.unit.cluster.plan.plan_base import LAB
from tests.unit.files_base import WALL, wall


def test_systemd_starts_neither_nft_nor_its_shell_directly():
    unit = wall(replace(LAB, firewall=WALL)).files["standfast-firewall.service"]
    commands = [line.partition("=")[2] for line in unit.splitlines() if line.startswith("Exec")]
    assert [one.lstrip("-").split()[0] for one in commands] == ["/usr/bin/env"] * 3
    assert " /usr/bin/env sh -c " in next(one for one in loading("x") if "systemd-run" in one)


def test_the_rollback_gives_nft_no_file_to_open():
    timer = next(one for one in loading("x") if "systemd-run" in one)
    assert timer.endswith(" nft -f -'")


@pytest.mark.parametrize(("said", "commands"), [([], [base.KEEP_JOURNAL]), (["journal"], [])])
def test_a_volatile_journal_is_put_on_the_disk(said, commands, monkeypatch):
    ran, kind = [], KindOf().process(["1000", *said])
    cluster = SimpleNamespace(machines={}, managed=["kafka1"])
    monkeypatch.setattr(base, "host", SimpleNamespace(name="kafka1", groups=["node"]))
    monkeypatch.setattr(base, "cluster", lambda: cluster)
    monkeypatch.setattr(base, "kind", lambda: kind)
    monkeypatch.setattr(base.roles, "rendered", lambda: {"base": None})
    monkeypatch.setattr(base.server, "shell", lambda name, commands: ran.extend(commands))
    for operation in ("hosts_file", "stage", "activate"):
        monkeypatch.setattr(base, operation, lambda **_: None)
    base.configure._inner()
    assert ran == commands


def test_amazon_linux_is_told_its_own_packages():
    system = System(id="amzn", like=("fedora",))
    remedy = needs.remedy(system, needs.lacks(system, ["java", "node_exporter"]))
    assert remedy.startswith("dnf install java-21-amazon-corretto-headless; put Prometheus'")
    assert "EPEL" not in remedy
