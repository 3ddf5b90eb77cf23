"""`verify` passes on a healthy cluster, and names what was broken."""

from __future__ import annotations

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.demo.fab import fab
from tests.lab.common import Figure

pytestmark = pytest.mark.lab("deployed", zookeeper="lab")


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
    cluster: Cluster, figure: Figure, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A file that was changed on one host, a service that was stopped on another."""
    monkeypatch.setenv("COLUMNS", "200")
    places = dict(zip(BROKEN, list(cluster.hosts)[1:], strict=False))
    try:
        for word, host in places.items():
            connect.run(cluster, host, BROKEN[word][0])
        done = fab(cluster.path, "verify")
    finally:
        for word, host in places.items():
            connect.run(cluster, host, BROKEN[word][1])
    assert done.code == 1, done.text
    failures = done.text.split("\n✗ ")[1:]
    for word, host in places.items():
        about = [text for text in failures if host in text.split("\n")[0]]
        assert any(word in text for text in about), f"nothing names it on {host}:\n{done.text}"
    mended = fab(cluster.path, "verify")
    assert mended.code == 0, mended.text
    figure("verify", mended.seconds)
