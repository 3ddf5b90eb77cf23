"""The commands over a link of 400 ms, beside busy processes."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from standfastctl.cluster.model import Cluster
from standfastctl.demo.fab import fab
from standfastctl.lab.machine import Lab
from tests.drills.common import LONGEST, staged, went_well
from tests.lab.common import inventory_with, status, until

pytestmark = pytest.mark.lab("deployed", zookeeper="long")
ROUND_TRIP_MS, BUSY_PROCESSES = 400, 3


@pytest.fixture
def far(cluster: Cluster, lab: Lab) -> Iterator[None]:
    until(cluster, "full")
    spin = ["timeout", "3600", "sh", "-c", "while :; do :; done"]
    busy = [subprocess.Popen(spin) for _ in range(BUSY_PROCESSES)]
    try:
        lab.delay(ROUND_TRIP_MS)
        yield
    finally:
        for process in busy:
            process.terminate()
            process.wait()
        lab.delay(0)


def test_status_says_full_every_time(far: None, cluster: Cluster) -> None:
    answers = [status(cluster)[0] for _ in range(5)]
    assert [one["causes"] for one in answers if one["state"] != "full"] == []


def test_plan_and_verify_succeed(far: None, cluster: Cluster) -> None:
    for command in ("plan", "verify"):
        went_well(fab(cluster.path, command, seconds=LONGEST))


@pytest.mark.lab("deployed", zookeeper="long", spoils=True)
def test_deploy_roll_and_reboot_succeed(far: None, cluster: Cluster, tmp_path: Path) -> None:
    changed = inventory_with(cluster, tmp_path, kafka__settings={"queued.max.requests": 501})
    staged(changed)
    assert "restarting it" in went_well(fab(changed, "roll", "--yes", seconds=LONGEST)).text
    went_well(fab(changed, "reboot", next(iter(cluster.hosts)), "--yes", seconds=LONGEST))
