"""An official tarball in place of the archive built here: the deploy needs its libs/ alone."""

from __future__ import annotations

import io
import tarfile
from pathlib import Path

import pytest

from standfastctl import connect
from standfastctl.archives.archive import sha256
from standfastctl.archives.artifacts import artifacts
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.drills.deploys import deploy
from tests.lab.conftest import inventory_with

FOLDER = "kafka_2.13-official"
pytestmark = pytest.mark.usefixtures("deployed")


@pytest.fixture
def official(cluster: Cluster, tmp_path: Path) -> Path:
    """A gzipped tarball of the official layout: one folder around libs/, and what we do not use."""
    path = tmp_path / f"{FOLDER}.tgz"
    with (
        tarfile.open(cluster.kafka.archive) as ours,
        tarfile.open(path, "w:gz", compresslevel=1) as tar,
    ):
        for member in ours:
            if member.isfile() and member.name.startswith("libs/"):
                member.name = f"{FOLDER}/{member.name}"
                tar.addfile(member, ours.extractfile(member))
        notice = tarfile.TarInfo(f"{FOLDER}/NOTICE")
        notice.size = 6
        tar.addfile(notice, io.BytesIO(b"notice"))
    return path


@pytest.mark.drill
def test_an_official_tarball_is_unpacked_staged_and_starts(
    cluster: Cluster, official: Path, tmp_path: Path
) -> None:
    archive = str(official)
    own = {"kafka__archive": archive, "kafka__checksum": sha256(official)}
    inventory = inventory_with(cluster, tmp_path, **own)
    done = deploy(inventory)
    assert done.code == 0, done.last_words
    assert "kafka.service is stale" in done.text
    unpacked = artifacts(load(inventory)).kafka.path
    java = f"java -cp '{unpacked}/libs/*' kafka.Kafka --version"
    said = connect.run(cluster, next(iter(cluster.hosts)), java)
    assert artifacts(cluster).kafka.version in said
    for host in cluster.hosts:
        unit = connect.run(cluster, host, "cat /etc/standfast/kafka/staged/kafka.service")
        assert f":{unpacked}/libs/*" in unit
    assert deploy(cluster.path).code == 0
    for host in cluster.nodes:
        connect.run(cluster, host, f"rm -rf {unpacked}")
