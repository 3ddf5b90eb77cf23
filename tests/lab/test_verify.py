"""The verification on real hosts: it passes on a whole cluster, and names what was broken."""

from __future__ import annotations

import os
import subprocess
import sys
import time

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from tests.lab.conftest import Figure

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
