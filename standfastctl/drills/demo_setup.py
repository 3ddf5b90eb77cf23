"""What the demo needs first: a project folder of its own when installed, and the lab's tools."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

from standfastctl import project
from standfastctl.errors import ToolError
from standfastctl.paths import HOME

NAME = "standfast-demo"
FILES = ("inventory/lab.yml", "inventory/scripts/large_trades.py")
APT_SECONDS = 1800


def folder(here: Path) -> Path:
    """Return the demo's project folder below `here`, or `here` if that is it. Copies the lab's
    files where they are missing, so a user's changes stay. Raises OSError.
    """
    root = here if here.name == NAME else here / NAME
    for name in FILES:
        if not (root / name).exists():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(HOME / name, root / name)
    (root / ".gitignore").write_text("*\n")  # it may lie in a user's repository, and holds keys
    return root


def restart_in(root: Path, arguments: list[str]) -> None:
    """Replace this process by a demo on the project `root`: PROJECT is bound at import."""
    chosen = {project.INVENTORY: str(root / FILES[0]), project.PROJECT: str(root)}
    command = [sys.executable, "-m", "standfastctl.drills.demo", *arguments]
    os.execve(sys.executable, command, os.environ | chosen)


def install_tools() -> None:
    """Install the lab's missing Debian packages. Raises ToolError."""
    try:
        subprocess.run(["sh", HOME / "setup.sh", "lab"], check=True, timeout=APT_SECONDS)
    except subprocess.CalledProcessError:
        raise ToolError("the lab's tools are missing: see above") from None
    except subprocess.TimeoutExpired:
        raise ToolError(f"apt-get did not end within {APT_SECONDS} s: run again") from None
