"""After a test that failed: what the hosts say of it, and a lab that is whole for the next one."""

from __future__ import annotations

import re
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import pytest

from drills.ground import Ground
from drills.judge import evidence
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.demo.fab import PROGRAM
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import now
from standfastctl.lab.machine import Lab
from tests import tiers

FAILURES = connect.ROOT / "build" / "failures"
BEGAN, FAILED = pytest.StashKey[int](), pytest.StashKey[bool]()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    item.stash[BEGAN] = now()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Any:
    """Evidence at once, before anything is put back; healed is last, when all fixtures had their
    turn.
    """
    report: Any = yield
    cluster = getattr(item, "funcargs", {}).get("cluster")
    if isinstance(cluster, Cluster):
        if report.failed and FAILED not in item.stash:
            item.stash[FAILED] = True
            keep(cluster, item, str(report.longrepr))
        if report.when == "teardown" and FAILED in item.stash and not tiers.need(item).spoils:
            heal(cluster)  # a spoilt lab is replaced
    return report


def keep(cluster: Cluster, item: pytest.Item, failure: str) -> None:
    """The failure, each machine's journal since the test began, and what `status` says."""
    folder = FAILURES / re.sub(r"[^\w.-]+", "-", item.nodeid.rpartition("/")[2])
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "failure.txt").write_text(failure + "\n")
    connect.read_ssh_anew()  # a machine that the test replaced has a new key
    unread = evidence.logs(cluster, folder, item.stash[BEGAN])
    (folder / "unread.txt").write_text("".join(f"{h}: {why}\n" for h, why in unread.items()))
    with (folder / "status.json").open("w") as file:
        try:
            subprocess.run(
                [*PROGRAM, "status", "--json"],
                cwd=connect.ROOT,
                stdout=file,
                timeout=60,
                check=False,
            )
        except subprocess.TimeoutExpired:
            file.write("no answer within 60 s\n")
    print(f"evidence: {folder}")


def heal(cluster: Cluster) -> None:
    """Every machine on, every process running, every replica in sync; or it is said."""
    problems = []
    with tempfile.TemporaryDirectory() as folder:
        try:  # an error in this hook would end pytest before the failure is reported
            idle = Stream(cluster, Path(folder))  # it looks on, and sends nothing
            it = Ground(cluster, Lab.load(cluster.path), idle, Path(folder) / "faults", print)
            problems += it.heal()
            if any(map(it.services, cluster.hosts)):  # bare hosts have no broker to wait for
                it.in_sync(300)
        except Exception as error:  # noqa: BLE001 - the next test is to say what is still wrong
            problems.append(str(error))
    for problem in problems:
        print(f"not healed: {problem}")
