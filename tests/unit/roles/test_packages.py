"""Packages are installed though another program, an unattended upgrade say, is at it."""

from __future__ import annotations

import fcntl
import os
import socket
import subprocess
import threading
from pathlib import Path

import pytest

from standfastctl.cluster.maintenance.commands import UPDATE, unlocked


@pytest.fixture
def apt(tmp_path: Path) -> dict[str, str]:
    """The environment of a real apt-get with package lists of its own, and no sources."""
    (tmp_path / "lists/partial").mkdir(parents=True)
    (tmp_path / "apt.conf").write_text(
        f'Dir::State::lists "{tmp_path}/lists"; Dir::Cache "{tmp_path}";\n'
        'Dir::Etc::sourcelist "/dev/null"; Dir::Etc::sourceparts "/dev/null";\n'
    )
    return {**os.environ, "APT_CONFIG": str(tmp_path / "apt.conf")}


def run(command: str, environment: dict[str, str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        ["sh", "-c", command], env=environment, capture_output=True, text=True, timeout=60
    )


def test_a_lock_is_waited_for(apt: dict[str, str], tmp_path: Path) -> None:
    with (tmp_path / "lists/lock").open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        assert "Could not get lock" in run("apt-get update", apt).stderr
        free = threading.Timer(0.5, lambda: fcntl.lockf(lock, fcntl.LOCK_UN))
        free.start()
        done = run(unlocked("apt-get update"), apt)
        free.join()
    assert done.returncode == 0, done.stderr


def test_a_lock_that_stays_ends_with_who_has_it(apt: dict[str, str], tmp_path: Path) -> None:
    with (tmp_path / "lists/lock").open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        done = run(unlocked("apt-get update", 0), apt)
    assert done.returncode == 1
    assert "standfast: another program has been installing" in done.stderr
    assert f"held by process {os.getpid()}" in done.stderr


def test_a_lock_that_dpkg_meets_is_known_for_one(apt: dict[str, str], tmp_path: Path) -> None:
    (tmp_path / "status").touch()
    command = f"dpkg --admindir={tmp_path} --log=/dev/null --force-not-root --force-bad-path"
    with (tmp_path / "lock-frontend").open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        done = run(unlocked(f"{command} --configure -a", 0), apt)
    assert "standfast: another program has been installing" in done.stderr


def test_whatever_else_is_wrong_is_said_at_once(apt: dict[str, str]) -> None:
    done = run(unlocked("apt-get install no-such-package"), apt)
    assert done.returncode == 1
    assert "Unable to locate package no-such-package" in done.stderr


def test_a_mirror_that_cannot_be_reached_fails_the_update(apt, tmp_path):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        (tmp_path / "s.list").write_text(f"deb http://127.0.0.1:{closed.getsockname()[1]}/ a b\n")
        direct = "-o Acquire::Retries=0 -o Acquire::http::Proxy=DIRECT"
        done = run(unlocked(f"{UPDATE} {direct} -o Dir::Etc::sourcelist={tmp_path}/s.list"), apt)
    assert done.returncode == 1
    assert "Failed to fetch" in done.stderr
