"""The last release of Standfast, out of git, run with its own code."""

from __future__ import annotations

import io
import os
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest
import yaml

from standfastctl.demo.outside import outside
from standfastctl.paths import HOME, PROJECT

RELEASE = "0edde812"


def checkout(tmp_path: Path) -> Path:
    """The release's checkout, which shares the lab's keys, password and authority with this one."""
    root = PROJECT / "build" / f"standfast-{RELEASE}"
    if not root.exists():
        taken = subprocess.run(
            ["git", "archive", RELEASE], cwd=HOME, capture_output=True, check=False
        )
        if taken.returncode:
            pytest.fail(f"git has no {RELEASE}: git fetch --unshallow ({taken.stderr.decode()})")
        with tarfile.open(fileobj=io.BytesIO(taken.stdout)) as tar:
            tar.extractall(tmp_path / "whole")
        (tmp_path / "whole/build").mkdir()
        (tmp_path / "whole/build/lab").symlink_to(PROJECT / "build/lab")
        shutil.move(tmp_path / "whole", root)
    with outside():  # it downloads its own dependencies, jars and wheels, for Python up to 3.14
        _in_release(root, root / "inventory/lab.yml", "make", "dist", "PYTHON=/usr/bin/python3")
    return root


def deploy_with(root: Path, inventory: Path) -> None:
    _in_release(root, inventory, ".venv/bin/pyinfra", "inventory/hosts.py", "deploy.py", "-y")


def follow_upgrade_steps(inventory: Path) -> None:
    """Edit a release's lab inventory as the changelog says."""
    tree = yaml.safe_load(inventory.read_text())
    tree["sinks"]["warehouse"]["authority"] = "build/lab/postgresql.pem"
    for name, producer in tree.get("producers", {}).items():
        (token := inventory.with_name(f"{name}.token")).touch(0o600)
        token.write_text(os.urandom(16).hex())
        producer["token_file"] = str(token)
    inventory.write_text(yaml.safe_dump(tree, sort_keys=False))


def _in_release(root: Path, inventory: Path, *command: str) -> None:
    own = {"INVENTORY": str(inventory), "PYTHONPATH": ""}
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
