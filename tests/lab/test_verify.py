"""The verification on real hosts: it passes on a whole cluster, and names what was broken."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from dataclasses import replace
from pathlib import Path

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.lab.machine import Lab
from tests.lab.conftest import Figure, inventory_with

pytestmark = pytest.mark.usefixtures("deployed")


def verify(
    cluster: Cluster, module: str = "tests.verify", *words: str
) -> tuple[subprocess.CompletedProcess[str], float]:
    began = time.monotonic()
    done = subprocess.run(
        [sys.executable, "-m", module, *words],
        cwd=connect.ROOT,
        env={**os.environ, "INVENTORY": str(cluster.path), "COLUMNS": "200"},
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert "Traceback" not in done.stderr, done.stderr
    return done, time.monotonic() - began


BROKEN = {
    "server.properties": (
        "sed -i '1i # changed by hand' /etc/standfast/kafka/current/server.properties",
        "sed -i 1d /etc/standfast/kafka/current/server.properties",
    ),
    "standfast-probe": (
        "systemctl stop standfast-probe.service",
        "systemctl start standfast-probe.service",
    ),
}


def test_verify_names_what_was_broken_and_passes_when_it_is_mended(
    cluster: Cluster, figure: Figure
) -> None:
    """A file that was changed on one host, a service that was stopped on another."""
    places = dict(zip(BROKEN, list(cluster.hosts)[1:], strict=False))
    try:
        for word, host in places.items():
            connect.run(cluster, host, BROKEN[word][0])
        done, _ = verify(cluster)
    finally:
        for word, host in places.items():
            connect.run(cluster, host, BROKEN[word][1])
    assert done.returncode == 1, done.stdout
    failures = done.stdout.split("\n✗ ")[1:]
    for word, host in places.items():
        about = [text for text in failures if host in text.split("\n")[0]]
        assert any(word in text for text in about), f"nothing names it on {host}:\n{done.stdout}"
    mended, seconds = verify(cluster)
    assert mended.returncode == 0, mended.stdout + mended.stderr
    figure("verify", seconds)


@pytest.mark.drill
def test_a_users_own_checks_run_on_each_host_and_a_failing_one_is_told(
    cluster: Cluster, tmp_path: Path
) -> None:
    """They lie beside the inventory, here beside a copy of it."""
    (tmp_path / "checks").mkdir()
    (tmp_path / "checks" / "test_mine.py").write_text(
        "def test_kafka_runs(host):\n    assert host.service('kafka').is_running\n"
        "def test_myapp_runs(host):\n    assert host.service('myapp').is_running\n"
    )
    copied = replace(cluster, path=inventory_with(cluster, tmp_path))
    done, _ = verify(copied, "tests.verify", "-k", "test_mine", "--json")
    results = json.loads(done.stdout)
    assert {(r["check"], r["machine"]): r["outcome"] for r in results} == {
        **{("kafka runs", host): "passed" for host in cluster.hosts},
        **{("myapp runs", host): "failed" for host in cluster.hosts},
    }, done.stdout
    told = {r["text"].rpartition("  look at")[0] for r in results if r["outcome"] == "failed"}
    assert told == {
        "service myapp\n  expected  host.service('myapp').is_running\n  found     False\n"
    }
    assert done.returncode == 1


@pytest.mark.drill
def test_a_preflight_beside_a_cluster_that_runs_finds_nothing_in_the_way(
    cluster: Cluster, lab: Lab
) -> None:
    done, _ = verify(cluster, "tests.verify.preflight")
    assert done.returncode == 0, done.stdout
    assert f"{cluster.name} is deployed on kafka1, kafka2" in done.stderr
    (hardened,) = [m.name for m in lab.plan.machines if m.hardened]
    unusual = done.stdout.partition("Unusual, and no hindrance:")[2]
    for trait in ("2222", "/tmp mounted noexec", "umask 0027", "Authorised use only"):
        assert trait in unusual, done.stdout
    assert unusual.count(f"({hardened})") == 4
