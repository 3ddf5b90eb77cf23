"""Under a load Kafka and ZooKeeper are upgraded, taken back, and upgraded for good; and Standfast
itself, from what it was.

On a lab that is made anew for each: what is older does not come back to what a newer one wrote. It
is the last file of all, after the roll's.
"""

from __future__ import annotations

import io
import os
import re
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
import yaml

from standfastctl import connect
from standfastctl.archives.__main__ import java_archives
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.settings.protocol import PROTOCOL
from standfastctl.drills.deploys import COMMAND, deploy
from standfastctl.drills.fab import fab, roll
from standfastctl.drills.outside import outside
from tests.drills.conftest import anew
from tests.drills.test_roll import MUCH, PAUSE, flowing, staged, went_well
from tests.lab.conftest import Figure, everywhere, inventory_with

OLDER = connect.ROOT / "standfastctl/drills/older"
SERVERS = ("kafka", "zookeeper")
# Standfast as it first did all of the ladder, and can still be built: there is no release yet.
PREVIOUS = "67b1f1744f47fd1431c3fa04ddae368105cdaecc"
pytestmark = pytest.mark.drill


@pytest.fixture
def bare(cluster: Cluster) -> None:
    found = everywhere(cluster.nodes, lambda host: connect.run(cluster, host, "ls /etc"))
    if any("standfast" in said.split() for said in found.values()):
        anew(cluster, cluster.path)


@pytest.fixture
def previous(cluster: Cluster, tmp_path: Path) -> tuple[Path, Path]:
    """The previous Standfast, and an inventory of its own time with the lab's machines."""
    root = connect.ROOT / "build" / f"standfast-{PREVIOUS[:12]}"
    if not root.exists():
        command = ["git", "archive", PREVIOUS]
        taken = subprocess.run(command, cwd=connect.ROOT, capture_output=True, check=False)
        if taken.returncode:
            pytest.fail(f"git has no {PREVIOUS}: git fetch --unshallow ({taken.stderr.decode()})")
        with tarfile.open(fileobj=io.BytesIO(taken.stdout)) as tar:
            tar.extractall(tmp_path / "whole")
        shutil.move(tmp_path / "whole", root)
    then, now = (
        yaml.safe_load(path.read_text()) for path in (root / "inventory/lab.yml", cluster.path)
    )
    then |= {key: now[key] for key in ("name", "lab", "hosts", "witnesses", "databases", "sinks")}
    for place, key in [(now["ssh"], "config"), (now["ssh"], "known_hosts"), *_passwords(then)]:
        place[key] = str(connect.ROOT / place[key])
    inventory = tmp_path / "previous.yml"
    inventory.write_text(yaml.safe_dump({**then, "ssh": now["ssh"]}, sort_keys=False))
    return root, inventory


def _passwords(tree: dict[str, Any]) -> list[tuple[dict[str, Any], str]]:
    return [(s, "password_file") for s in tree["sinks"].values() if "password_file" in s]


def versions(cluster: Cluster) -> set[str]:
    """What runs: "kafka/3.9.2", by the archives that the processes name; whoever makes a class-data
    archive is no server.
    """
    look = "sh -c 'ps -ww -C java -o args= | grep -v Xshare:dump'"
    said = everywhere(cluster.hosts, lambda host: connect.run(cluster, host, look))
    return set(re.findall(r"/opt/standfast/((?:kafka|zookeeper)/[\d.]+)-", "".join(said.values())))


def test_an_upgrade_there_and_back_loses_no_record(
    cluster: Cluster, bare: None, tmp_path: Path, figure: Figure
) -> None:
    """Forward with the old protocol, back, forward again, and then the protocol is raised."""
    folders = [tmp_path / name for name in ("older", "newer")]
    for folder in folders:
        folder.mkdir()
    archives = java_archives(OLDER)
    named = {f"{server}__archive": str(archives[server]) for server in SERVERS}
    older = inventory_with(cluster, folders[0], **named)
    newer = inventory_with(cluster, folders[1], kafka__settings={PROTOCOL: "3.8"})
    first = deploy(older)
    assert first.code == 0, first.last_words
    was, now = {"kafka/3.8.1", "zookeeper/3.8.4"}, {"kafka/3.9.2", "zookeeper/3.9.7"}
    assert versions(cluster) == was
    with flowing(cluster, "upgrade", MUCH) as stream:
        at_once = deploy(cluster.path)
        assert at_once.code != 0
        assert "does not know it yet" in at_once.text
        for what, inventory, runs in (
            ("upgrade", newer, now),
            ("the way back", older, was),
            ("upgrade again", newer, now),
            ("the protocol is raised", cluster.path, now),
        ):
            staged(inventory)
            with stream.fault(what):
                done = went_well(roll(inventory, seconds=1800))
            assert versions(cluster) == runs
            pause = stream.faults[-1].acknowledged.worst
            figure(f"{what}: acknowledgements paused", pause, PAUSE)
            figure(f"{what}: the whole", done.seconds)
            open_ = "the way back to Kafka 3.8 is open" in fab(inventory, "plan").text
            assert open_ == (inventory == newer)
        back = deploy(older)
        assert back.code != 0
        assert "an older Kafka may not be able to read" in back.text


def test_a_cluster_of_the_previous_standfast_becomes_one_of_todays(
    cluster: Cluster, plain: Path, previous: tuple[Path, Path], figure: Figure
) -> None:
    """Its own deploy, then today's and a roll: no record is lost, and nothing is left to do."""
    root, inventory = previous
    own = {"INVENTORY": str(inventory), "PYTHONPATH": f"{root}:{root / 'consumers'}"}

    def ends_well(command: Sequence[str]) -> None:
        was = subprocess.run(
            command,
            cwd=root,
            env={**os.environ, **own},
            capture_output=True,
            text=True,
            check=False,
        )
        assert was.returncode == 0, was.stdout + was.stderr

    with outside():  # it fetches what it is made of
        ends_well((sys.executable, "-m", "standfastctl.archives"))
    ends_well(COMMAND)
    with flowing(load(plain), "update", MUCH) as stream:
        staged(plain)
        with stream.fault("update"):
            done = went_well(roll(plain, seconds=1800))
        figure("update: acknowledgements paused", stream.faults[-1].acknowledged.worst, PAUSE)
        figure("update: the whole", done.seconds)
    assert deploy(plain).changes == 0
    assert "nothing to roll" in went_well(roll(plain)).text
