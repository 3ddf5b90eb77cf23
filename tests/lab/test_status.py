"""`fab status` on real hosts that are alive; tests/drills/test_ladder.py asks it of the others."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.drills.wait import LONG, NotYet, wait_until
from tests.lab.conftest import Figure

pytestmark = pytest.mark.usefixtures("deployed")

FAB = str(Path(sys.executable).parent / "fab")
ALIVE = 2.0  # seconds: the target


def command(*arguments: str) -> list[str]:
    return [FAB, "status", *arguments]


def environment(cluster: Cluster) -> dict[str, str]:
    return {**os.environ, "INVENTORY": str(cluster.path), "COLUMNS": "100"}


def fab(cluster: Cluster, *arguments: str) -> tuple[subprocess.CompletedProcess[str], float]:
    began = time.monotonic()
    done = subprocess.run(
        command(*arguments),
        cwd=connect.ROOT,
        env=environment(cluster),
        capture_output=True,
        text=True,
        timeout=180,
        check=False,
    )
    assert "Traceback" not in done.stderr, done.stderr
    return done, time.monotonic() - began


def until(cluster: Cluster, state: str, seconds: float = LONG) -> tuple[dict[str, Any], float]:
    """Wait until the cluster is called so; returns what --json says, and how long that took."""

    def called() -> tuple[dict[str, Any], float]:
        done, took = fab(cluster, "--json")
        found: dict[str, Any] = json.loads(done.stdout)
        if found["state"] != state:
            raise NotYet(found["headline"])
        return found, took

    return wait_until(called, seconds, f"standfastctl status to say {state}", every=0.2)


def test_all_alive_is_full_and_said_at_once(cluster: Cluster, figure: Figure) -> None:
    found, once = until(cluster, "full")
    done, twice = fab(cluster)
    assert done.returncode == 0, done.stdout
    assert done.stdout.startswith("full: ")
    assert all(host in done.stdout for host in cluster.voters)
    for name, host in found["hosts"].items():
        assert all(p["state"] == "active" for p in host["processes"].values()), name
    (controller,) = (name for name, host in found["hosts"].items() if host["controller"])
    assert controller in (cluster.voters if cluster.metadata == "kraft" else cluster.hosts)
    assert all(group["records"] is not None for group in found["groups"].values())
    figure("standfastctl status, all alive", min(once, twice), ALIVE)


def test_a_stopped_consumer_is_named_and_costs_no_redundancy(cluster: Cluster) -> None:
    host, consumer = next(iter(cluster.hosts)), next(iter(cluster.consumers))
    unit = f"consumer-{consumer}.service"
    connect.run(cluster, host, f"systemctl stop {unit}", seconds=60)
    try:
        found, _ = until(cluster, "full")
    finally:
        connect.run(cluster, host, f"systemctl start {unit}", seconds=60)
    assert found["next"] == f"systemctl start {unit} on {host}"
    assert f"{consumer} on {host} is stopped" in found["causes"][0]["what"]


def test_ctrl_c_ends_the_watching_with_130(cluster: Cluster) -> None:
    with subprocess.Popen(
        command("--watch"),
        cwd=connect.ROOT,
        env=environment(cluster),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as watching:
        assert watching.stdout is not None
        lines = [watching.stdout.readline() for _ in range(2)]
        watching.send_signal(signal.SIGINT)
        _, errors = watching.communicate(timeout=60)
    assert all(re.match(r"[\d:]{8} [a-z ]+: ", line) for line in lines), lines
    assert watching.returncode == 130
    assert "Traceback" not in errors
