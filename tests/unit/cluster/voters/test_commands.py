"""The commands for a machine whose vote comes or goes, run by a shell with a systemd of its own."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from standfastctl.cluster.voters import commands

UNITS = {"zookeeper": "zookeeper.service", "probe": "standfast-probe.service"}


@pytest.fixture
def ran(tmp_path: Path) -> Path:
    """What systemctl and standfast were asked to do; systemd knows the units of the file `known`.
    The commands that remove files do nothing.
    """
    log, known = tmp_path / "ran", tmp_path / "known"
    known.touch()
    log.touch()
    note = f'#!/bin/sh\necho "$(basename $0) $*" >> {log}\n'
    for name, more in (
        ("systemctl", f'if [ "$1" = cat ]; then grep -qx "$2" {known}; fi'),
        *((name, "") for name in ("standfast", "find", "rm", "sync")),
    ):
        (tmp_path / name).write_text(note + more + "\n")
        (tmp_path / name).chmod(0o755)
    return log


def run(command: str, ran: Path) -> list[str]:
    command = command.replace(commands.PROFILE, "/dev/null")
    path = f"{ran.parent}:/usr/bin:/bin"
    subprocess.run(["/bin/sh", "-c", command], env={"PATH": path}, check=True, timeout=20)
    return [line for line in ran.read_text().splitlines() if not line.startswith("systemctl cat")]


def test_a_bare_machine_has_no_voter_to_empty(ran: Path) -> None:
    assert run(commands.empty(), ran) == []


def test_a_voter_is_stopped_and_its_data_put_aside(ran: Path) -> None:
    (ran.parent / "known").write_text("zookeeper.service\n")
    assert run(commands.empty(), ran) == ["standfast ensemble wipe", "standfast ensemble whole"]


def test_who_votes_no_more_does_not_start_again_and_has_no_number(ran: Path) -> None:
    (ran.parent / "known").write_text("zookeeper.service\n")  # the probe was disabled before
    assert run(commands.retire(UNITS), ran) == [
        "systemctl stop zookeeper.service",
        "systemctl disable --quiet zookeeper.service",
        *(f"find /etc/systemd -lname /etc/standfast/{service}/* -delete" for service in UNITS),
        "rm -rf /etc/standfast/zookeeper /etc/standfast/identity/zookeeper",
        "rm -rf /etc/standfast/probe /etc/standfast/identity/probe",
        "rm -f /var/lib/zookeeper/data/myid",
        "sync ",
    ]
