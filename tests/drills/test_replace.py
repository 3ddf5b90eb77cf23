"""A bare machine replaces a destroyed one under load."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from drills.ground import Ground
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.demo.fab import Running, fab
from standfastctl.demo.wait import wait_until
from standfastctl.lab.machine import Lab
from tests.drills.common import (
    LONGEST,
    follow,
    no_limit_is_left,
    replaced,
    wait_for_the_lock,
    went_well,
)
from tests.lab.common import Figure, inventory_with

pytestmark = pytest.mark.lab("deployed", zookeeper="long")


@pytest.fixture
def whole(ground: Ground) -> Iterator[Ground]:
    """A load; at its end no record is missing or twice in a sink, and no throttle is left."""
    yield ground
    connect.read_ssh_anew()  # the command noted the new machine's key
    stream = ground.stream
    stream.healthy()
    assert stream.stop(), "the feed did not have everything acknowledged"
    assert stream.result().problems() == []
    no_limit_is_left(ground.cluster)


@pytest.mark.lab("deployed", kraft="lab")
def test_a_destroyed_machine_is_replaced_by_one_command(
    whole: Ground, cluster: Cluster, lab: Lab, figure: Figure
) -> None:
    name = whole.aims().get("controller") or next(iter(cluster.witnesses))
    with whole.stream.fault(f"the disk of {name} is destroyed"):
        words = replaced(whole, lab, name)
        done = went_well(fab(cluster.path, *words, seconds=LONGEST))
    figure("a destroyed machine (controller) is replaced", done.seconds)
    again = went_well(fab(cluster.path, "replace", name))
    assert "nothing to replace" in again.text


def test_a_host_is_replaced_while_another_is_off(whole, cluster, lab):
    off, name, *_ = cluster.hosts
    whole.kill(off)
    whole.flows()
    words = replaced(whole, lab, name)
    assert f"replace {name} --without={off}" in fab(cluster.path, *words).text
    went_well(fab(cluster.path, *words, f"--without={off}", seconds=LONGEST))
    whole.boot([off])


@pytest.mark.lab("deployed", kraft="long", spoils=True)
def test_a_machine_at_a_new_address_takes_the_place_of_one_that_is_fenced(
    whole: Ground, cluster: Cluster, lab: Lab, tmp_path: Path, figure: Figure
) -> None:
    name, fenced = list(cluster.hosts)[-1], tmp_path / "fenced"
    address = str(lab.plan.machine(name).address + 20)
    own = {"address": address, "fence": ["touch", str(fenced)]}
    moved = inventory_with(cluster, tmp_path, **{f"hosts__{name}": own})
    words = [word for word in replaced(whole, Lab.load(moved), name) if word != "--off"]
    done = went_well(fab(moved, *words, "--yes", seconds=LONGEST))
    assert fenced.exists()
    assert "has a new address" in done.text
    figure("a machine at a new address replaces another", done.seconds)
    follow(whole.stream, moved)
    whole.cluster, whole.lab = whole.stream.cluster, Lab.load(moved)


def test_the_command_is_killed_and_the_new_machine_loses_power(
    whole: Ground, cluster: Cluster, lab: Lab
) -> None:
    """The one in its deploy, the other as soon as its empty broker runs."""
    name = next(iter(cluster.hosts))
    words = replaced(whole, lab, name)
    with Running(cluster.path, *words) as running:
        running.says("deploying to it", LONGEST)
        time.sleep(5)  # into that step
    connect.read_ssh_anew()
    wait_for_the_lock(cluster)
    with Running(cluster.path, *words):
        wait_until(lambda: whole.run(name, "systemctl is-active kafka"), 600, "the new broker")
        whole.cut(name)
    whole.boot([name])
    wait_for_the_lock(cluster)
    went_well(fab(cluster.path, *words, seconds=LONGEST))
