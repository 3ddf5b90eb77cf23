"""Machines that are cut off and alive: the inventory's fence commands switch them off first."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from standfastctl.cluster.model import Cluster
from standfastctl.drills.fab import fab
from standfastctl.drills.ground import Ground
from standfastctl.drills.outside import outside
from standfastctl.drills.power import boot
from standfastctl.drills.wait import LONG, wait_until
from standfastctl.lab.machine import Lab
from tests.drills.test_last_stand import alone

pytestmark = pytest.mark.drill


def test_who_is_cut_off_and_alive_is_switched_off_before_the_rest_goes_on(
    ground: Ground, cluster: Cluster, lab: Lab, tmp_path: Path
) -> None:
    survivor = list(cluster.hosts)[1]
    others = [name for name in cluster.voters if name != survivor]
    with outside():  # the network that the lab's own switch works from
        home = subprocess.Popen(["sleep", "900"])
    tree = yaml.safe_load(cluster.path.read_text())
    for name in others:
        network = f"--net=/proc/{home.pid}/ns/net"
        command = ["nsenter", network, sys.executable, "-m", "standfastctl.lab", "kill", name]
        tree["hosts" if name in cluster.hosts else "witnesses"][name]["fence"] = command
    fencing = tmp_path / "fencing.yml"
    fencing.write_text(yaml.safe_dump(tree, sort_keys=False))
    try:
        with outside():
            for name in others:
                lab.link_down(name)
        wait_until(lambda: alone(cluster, survivor), LONG, f"{survivor} to be alone")
        done = fab(fencing, "last-stand", survivor, "--yes")
        assert done.code == 0, done.text
        with outside():
            running = {s.host for s in lab.status() if s.state == "running"}
        assert not running & set(others), "not all that were cut off are off"
        ground.stream.flows()
    finally:
        home.kill()
        home.wait()
        with outside():
            boot(lab, others, print, wait=False)
        for name in others:
            fab(cluster.path, "rejoin", name)
    ground.stream.healthy()
    assert "no last stand" in fab(cluster.path, "rejoin", survivor).text
