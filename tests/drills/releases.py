"""Earlier releases of Standfast, out of git, run with their own code."""

from __future__ import annotations

import io
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from standfastctl.drills.outside import outside
from standfastctl.paths import HOME, PROJECT


def checkout(commit: str, tmp_path: Path) -> Path:
    """A release's checkout, which shares the lab's keys, password and authority with this one."""
    root = PROJECT / "build" / f"standfast-{commit}"
    if not root.exists():
        taken = subprocess.run(
            ["git", "archive", commit], cwd=HOME, capture_output=True, check=False
        )
        if taken.returncode:
            pytest.fail(f"git has no {commit}: git fetch --unshallow ({taken.stderr.decode()})")
        with tarfile.open(fileobj=io.BytesIO(taken.stdout)) as tar:
            tar.extractall(tmp_path / "whole")
        (tmp_path / "whole/build").mkdir()
        (tmp_path / "whole/build/lab").symlink_to(PROJECT / "build/lab")
        shutil.move(tmp_path / "whole", root)
    builder = "standfastctl.archives" if (root / "standfastctl").is_dir() else "dist"
    with outside():  # it downloads its jars and wheels
        _in_release(root, root / "inventory/lab.yml", sys.executable, "-m", builder)
    return root


def deploy_with(root: Path, inventory: Path) -> None:
    pyinfra = str(Path(sys.executable).parent / "pyinfra")
    _in_release(root, inventory, pyinfra, "inventory/hosts.py", "deploy.py", "-y")


def _in_release(root: Path, inventory: Path, *command: str) -> None:
    own = {"INVENTORY": str(inventory), "PYTHONPATH": f"{root}:{root / 'consumers'}"}
    own["PIP_NO_DEPS"] = "1"  # 11328ce's lock is whole, and Debian's pip looks past it for an extra
    done = subprocess.run(
        command,
        cwd=root,
        env=os.environ | own,
        capture_output=True,
        text=True,
        timeout=1200,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
