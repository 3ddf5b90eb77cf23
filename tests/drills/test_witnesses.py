"""A cluster gets two witnesses, and then survives two deaths."""

from __future__ import annotations

import time
from pathlib import Path

import pytest
import yaml

from standfastctl.cluster.model import Cluster
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import Running, fab
from standfastctl.demo.outside import outside
from standfastctl.demo.power import boot
from standfastctl.demo.wait import LONG, now
from standfastctl.lab.machine import Lab
from tests.drills.common import LONGEST, flowing, staged, wait_for_the_lock, went_well
from tests.lab.common import Figure, status, until

pytestmark = pytest.mark.lab("bare", kraft="long")
KILLS = (  # what the command has just said
    r"kafka on \w+: restarting it, 2 of",  # some brokers have the list of four
    r"kafka-controller on \w+: restarting it, 2 of",  # the controllers have three and four
    r"witness2: starting its controller",
    r"kafka-controller on \w+: restarting it, 3 of",  # they have four and five
)


def refuses(inventory: Path, words: str, why: str) -> None:
    done = fab(inventory, *words.split())
    assert done.code == 1, done.text
    assert why in " ".join(done.text.split()), done.text


def midway(cluster: Cluster, three: Path, folder: Path) -> None:
    """What an operator may try while the controllers have lists of three and of four."""
    assert status(cluster)[0]["next"] == "standfastctl move-voter"
    refuses(cluster.path, "roll --yes", "next: standfastctl move-voter")
    refuses(cluster.path, "deploy --yes", "standfastctl move-voter")
    refuses(three, "deploy --yes", "only adds voters")
    refuses(three, "last-stand kafka1", "voter 4 at")
    refuses(cluster.path, "rejoin kafka1", "the votes of kafka1, kafka2, kafka3 and witness1")
    went_well(fab(cluster.path, "backup", f"--to={folder}/midway.tar.gz"))


def test_three_voters_become_five_and_survive_two_deaths(
    cluster: Cluster, lab: Lab, tmp_path: Path, figure: Figure
) -> None:
    tree, three = yaml.safe_load(cluster.path.read_text()), tmp_path / "three.yml"
    del tree["witnesses"]
    three.write_text(yaml.safe_dump(tree, sort_keys=False))
    staged(three)
    with flowing(cluster, "witnesses", 100) as stream:
        began = time.monotonic()
        with stream.fault("two witnesses are added"):
            for said in KILLS:
                with Running(cluster.path, "move-voter") as running:
                    running.says(said, LONGEST)
                    time.sleep(1)  # into that step
                print(running.text)
                wait_for_the_lock(cluster)
                if said == KILLS[1]:
                    midway(cluster, three, tmp_path)
            print(went_well(fab(cluster.path, "move-voter", seconds=LONGEST)).text)
        figure("move-voter on KRaft, killed four times", time.monotonic() - began)
        figure("move-voter on KRaft: longest pause", stream.faults[-1].acknowledged.worst)
        went_well(fab(cluster.path, "verify"))
        assert deploy(cluster.path).changes == 0

        dead = list(cluster.hosts)[:2]
        with stream.fault("two hosts die"):
            with outside():
                lab.cut(*dead)
            stream.flows(LONG, since=now() + 1000)
        figure("two hosts die afterwards: longest pause", stream.faults[-1].acknowledged.worst)
        until(cluster, "last stand")
        boot(lab, dead, print)
    print(stream.summary)
