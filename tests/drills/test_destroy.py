"""A cluster is removed, without its data and with them.

The tests go on from each other, in the order of this file.
"""

from __future__ import annotations

import os
import re
from pathlib import Path

import pytest

from standfastctl import tasks
from standfastctl.cluster.files.layout import META, STATE
from standfastctl.cluster.system.shell import sh
from standfastctl.demo.fab import Running, fab
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import LONG
from standfastctl.lab import host
from tests.drills.common import staged, wait_for_the_lock, went_well
from tests.lab.common import until

pytestmark = pytest.mark.lab("deployed", zookeeper="long", on="full")
# What packages and a boot write besides the files that dpkg lists, and the logs.
GENERATED = re.compile(
    r"/var/(log|cache|tmp/systemd-private)|/var/lib/(apt|dpkg|systemd|ucf|dbus|private)\b|/tmp/"
    r"|/etc/(alternatives|rc.\.d|ssl/|\.java|\.pwd\.lock|\.updated|ld\.so\.cache|apt/apt.conf.d/0)"
    r"|/etc/(passwd|group|g?shadow|sub[ug]id)-?$|/usr/|/var/\.updated"
    r"|/(etc|var/lib)/(postgresql|prometheus|ca-certificates-java|python3|locale|default/locale)"
    r"|/etc/systemd/system/((.*/)?(postgresql|prometheus|.*timesync)|[^/]*\.wants$)"
    r"|/etc/(fonts|inputrc|lighttpd|networks)|/var/lib/python|/home/ops/\.(bash|profile)|/opt$"
)
BRIEFLY = ["--wait", "10"]
ORPHANS = r"find / -xdev \( -nouser -o -nogroup \) -print"
USERS = "grep -hE '^(kafka|zookeeper|standfast)' /etc/passwd /etc/group"
UNITS = "systemctl list-units --all --no-legend | grep -E 'kafka|zookeeper|standfast|consumer-'"
RULES = "nft list tables | grep standfast"


def everywhere(cluster, *commands):
    """What the commands print, on the machines where they print anything."""
    said = tasks.run_on(cluster, cluster.machines, sh(f"{{ {'; '.join(commands)}; true; }}"), 120)
    return {name: text for name, text in tasks.all_of(said).items() if text}


def differences(lab, name):
    """The paths in which a machine differs from a bare one with its packages."""
    seed = lab.plan.folder / "seeds" / name
    with host.mounted_disk(lab.plan, name, "it cannot be compared") as disk:
        upper = Path(f"/proc/self/fd/{disk}/upper")
        root = Path(f"/proc/{host.init(lab.plan, name)}/root")
        lists = (root / "var/lib/dpkg/info").glob("*.list")
        packaged = {line for file in lists for line in file.read_text().splitlines()}
        found = []
        for folder, folders, files in os.walk(upper):
            for path in (Path(folder, one) for one in (*folders, *files)):
                shown, was = f"/{path.relative_to(upper)}", seed / path.relative_to(upper)
                if shown == "/etc/hosts":
                    found += [shown] * (path.read_text() != was.read_text())
                elif path.is_char_device():  # an overlay's mark for a deleted file
                    found += [shown] * (not GENERATED.match(shown))
                elif "standfast" in shown.removeprefix("/var/log") or not (
                    shown in packaged or os.path.lexists(was) or GENERATED.match(shown)
                ):
                    found.append(shown)
        return found


def ran(cluster, figure, *words):
    done = went_well(fab(cluster.path, *words))
    print(done.text)
    figure(" ".join(words), done.seconds)


def test_without_its_data_a_deploy_brings_every_record_back(cluster, figure, tmp_path):
    identity = everywhere(cluster, f"grep -s cluster.id {META}")
    with Stream(cluster, tmp_path, name="destroy", rate=200) as stream:
        stream.start()
        stream.flows()
        assert stream.stop()
        told = everywhere(cluster, f"cat {STATE}/alert/told 2>/dev/null")
        with Running(cluster.path, "destroy", "--yes", *BRIEFLY) as running:
            running.says("stop the brokers", 2 * LONG)
            running.kill()
            print(running.text)
        wait_for_the_lock(cluster)
        ran(cluster, figure, "destroy", "--yes")
        assert everywhere(cluster, ORPHANS, USERS, UNITS, RULES) == {}
        assert everywhere(cluster, f"cat {STATE}/alert/told 2>/dev/null") == told
        # The ids that were freed go to others.
        everywhere(cluster, "useradd --system squatter")
        staged(cluster.path)
        everywhere(cluster, "userdel squatter")
        until(cluster, "full")
        result = stream.result()
        assert (result.problems(), result.acknowledged > 0) == ([], True)
    assert everywhere(cluster, f"grep -s cluster.id {META}") == identity


def test_with_its_data_the_machines_are_bare_and_a_new_deploy_passes(cluster, lab, figure):
    """Other drills leave groups that read no more."""
    ran(cluster, figure, "destroy", "--data", f"--confirm={cluster.name}", *BRIEFLY, "--discard")
    left = {name: paths for name in cluster.machines if (paths := differences(lab, name))}
    traces = everywhere(cluster, ORPHANS, USERS, UNITS, RULES, "ls -d /run/standfast 2>/dev/null")
    print(left, traces)
    staged(cluster.path)
    went_well(fab(cluster.path, "verify"))
    assert (left, traces) == ({}, {})
