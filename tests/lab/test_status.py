"""`fab status` on real hosts that are alive; tests/drills/test_ladder.py asks it of the others."""

from __future__ import annotations

import json
import os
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
