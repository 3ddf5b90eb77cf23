"""The commands from far away, alone and beside busy processes. One case: -k at-400ms-busy."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.drills import deploys
from standfastctl.lab.machine import Lab
from tests.lab.conftest import inventory_with, made_live
from tests.lab.test_status import FAB, environment, fab, until

pytestmark = [pytest.mark.drill, pytest.mark.usefixtures("deployed")]
CASES = [(ms, busy) for ms in (0, 80, 200, 400) for busy in (0, 3)]


@pytest.fixture(params=CASES, ids=[f"at-{ms}ms-{'busy' if n else 'quiet'}" for ms, n in CASES])
def far(request: pytest.FixtureRequest, cluster: Cluster, lab: Lab) -> Iterator[None]:
    milliseconds, count = request.param
    until(cluster, "full")
    spin = ["timeout", "3600", "sh", "-c", "while :; do :; done"]
    busy = [subprocess.Popen(spin) for _ in range(count)]
    try:
        lab.delay(milliseconds)
        yield
    finally:
        for process in busy:
            process.terminate()
            process.wait()
        lab.delay(0)


def succeeds(cluster: Cluster, *command: str, inventory: Path | None = None) -> str:
    variables = environment(cluster) | {"INVENTORY": str(inventory or cluster.path)}
    done = subprocess.run(
        command, cwd=connect.ROOT, env=variables, capture_output=True, text=True, timeout=1800
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_status_says_full_every_time(far: None, cluster: Cluster) -> None:
    answers = [json.loads(fab(cluster, "--json")[0].stdout) for _ in range(20)]
    assert [one["causes"] for one in answers if one["state"] != "full"] == []


def test_plan_and_verify_succeed(far: None, cluster: Cluster) -> None:
    succeeds(cluster, FAB, "plan")
    succeeds(cluster, sys.executable, "-m", "standfastctl.verify")


def test_deploy_roll_and_reboot_succeed(
    far: None, cluster: Cluster, lab: Lab, tmp_path: Path
) -> None:
    changed = inventory_with(cluster, tmp_path, kafka__settings={"queued.max.requests": 501})
    try:
        done = deploys.deploy(changed)
        assert not done.code, done.text
        assert "restarting it" in succeeds(cluster, FAB, "roll", "--yes", inventory=changed)
        succeeds(cluster, FAB, "reboot", next(iter(cluster.hosts)), "--yes", inventory=changed)
    finally:
        lab.delay(0)
        made_live(cluster)
