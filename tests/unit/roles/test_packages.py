"""Packages are installed though another program is at it, or a power cut interrupted dpkg."""

from __future__ import annotations

import fcntl
import hashlib
import os
import socket
import subprocess
import threading
from pathlib import Path

import pytest

from standfastctl.cluster.maintenance.commands import UPDATE, UPGRADE, unlocked
from standfastctl.cluster.system.needs import install
from standfastctl.tasks.maintenance import needs


@pytest.fixture
def apt(tmp_path: Path) -> dict[str, str]:
    """The environment of a real apt-get with package lists of its own, and no sources."""
    (tmp_path / "lists/partial").mkdir(parents=True)
    (tmp_path / "status").touch()  # dpkg's locks lie beside it
    (tmp_path / "apt.conf").write_text(
        f'Dir::State::status "{tmp_path}/status";\n'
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


@pytest.fixture
def cut(tmp_path):
    """The environment of a real apt and dpkg in a root of their own. The power went after they had
    unpacked `app`, before its file in /etc reached the disk, and before `lib`, which it needs.
    """
    root, mirror = tmp_path / "root", tmp_path / "mirror"
    for folder in ("etc/apt", "var/lib/dpkg/updates", "var/log/apt", "var/cache/apt", "../mirror"):
        (root / folder).mkdir(parents=True)
    (root / "var/lib/dpkg/status").touch()
    index = ""
    for name, more in (("app", "Depends: lib\n"), ("lib", ""), ("own", "")):
        control = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: m\n{more}"
        files = {
            "DEBIAN/control": f"{control}Description: d\n",
            "DEBIAN/conffiles": f"/etc/{name}.conf\n",
            f"etc/{name}.conf": "whole\n",
        }
        for path, text in files.items():
            (tmp_path / name / path).parent.mkdir(0o755, parents=True, exist_ok=True)
            (tmp_path / name / path).write_text(text)
        deb = mirror / f"{name}.deb"
        subprocess.run(["dpkg-deb", "--build", tmp_path / name, deb], check=True, timeout=60)
        if name != "own":
            digest = hashlib.sha256(deb.read_bytes()).hexdigest()
            index += f"{control}Filename: {deb.name}\nSize: {deb.stat().st_size}\n"
            index += f"SHA256: {digest}\n\n"
    (mirror / "Packages").write_text(index)
    (root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] copy:{mirror} ./\n")
    (tmp_path / "apt.conf").write_text(f'Dir "{root}/"; APT::Sandbox::User "root";\n')
    (tmp_path / ".dpkg.cfg").write_text(f"log {tmp_path}/dpkg.log\n")
    environment = {
        **os.environ,
        "HOME": str(tmp_path),
        "APT_CONFIG": str(tmp_path / "apt.conf"),
        "DPKG_ROOT": str(root),
        "DPKG_ADMINDIR": str(root / "var/lib/dpkg"),
        "DPKG_FORCE": "not-root,bad-path",
    }
    done = run(f"apt-get update && dpkg --unpack {mirror}/app.deb {mirror}/own.deb", environment)
    assert done.returncode == 0, done.stderr
    (root / "etc/app.conf.dpkg-new").write_text("")
    return environment


@pytest.mark.parametrize("command", [install(["app"]), UPGRADE], ids=["deploy", "patch"])
def test_what_a_power_cut_left_empty_is_unpacked_again(command, cut, tmp_path):
    done = run(unlocked(command), cut)
    assert done.returncode == 0, done.stderr
    found = {path.name: path.read_text() for path in (tmp_path / "root/etc").glob("*.conf*")}
    assert found == dict.fromkeys(("app.conf", "lib.conf", "own.conf"), "whole\n")


def test_a_journal_that_dpkg_left_does_not_stop_apt(cut, tmp_path):
    assert run("dpkg --purge app own", cut).returncode == 0
    (tmp_path / "root/var/lib/dpkg/updates/0000").touch()
    assert "dpkg was interrupted" in run("apt-get -y install lib", cut).stderr
    done = run(unlocked(install(["lib"])), cut)
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "root/etc/lib.conf").exists()


def test_unfinished_packages_are_due_for_a_patch(cut, monkeypatch):
    monkeypatch.setattr(os, "environ", cut)
    assert sorted(needs.look([])["upgrades"]) == ["app", "lib", "own"]
