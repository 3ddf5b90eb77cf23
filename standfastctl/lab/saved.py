"""A lab that is kept as it is, under a name: its disks, and the keys that go with them.

What is kept outlives `down`. The hosts are off while their disks are copied.
"""

import re
import shutil
import tempfile
from pathlib import Path

from standfastctl.lab.plan import Plan
from standfastctl.lab.shell import Usage, run

SAVED = "saved"
# What belongs to the hosts in a lab's folder. The user may keep other things there.
KEPT = ("disks", "packages", "base", "hostkeys", "id_ed25519", "id_ed25519.pub", "authority")


def folder(plan: Plan, name: str) -> Path:
    """Return the folder of the lab saved under `name`. Raises Usage for an invalid name."""
    if not re.fullmatch(r"[a-z0-9][a-z0-9-]*", name):
        raise Usage(name, "must be a name of lower-case letters, digits and hyphens")
    return plan.folder / SAVED / name


def find(plan: Plan, name: str) -> Path:
    """As `folder`, and raises Usage if no lab is saved there."""
    kept = folder(plan, name)
    if not kept.is_dir():
        there = ", ".join(sorted(path.name for path in kept.parent.glob("[!.]*"))) or "none"
        raise Usage(name, f"no lab was saved under that name; there is: {there}")
    return kept


def keep(plan: Plan, kept: Path) -> None:
    """Copy the lab's folder to `kept`, whole or not at all."""
    new = kept.with_name(".unfinished")
    shutil.rmtree(new, ignore_errors=True)
    new.mkdir(parents=True)
    copy(plan.folder, new)
    with tempfile.TemporaryDirectory(dir=kept.parent, prefix=".") as old:
        if kept.exists():
            kept.rename(Path(old, kept.name))
        new.rename(kept)


def copy(source: Path, target: Path) -> None:
    """Copy a lab's files (KEPT) from the folder `source` over those in `target`."""
    names = [name for name in KEPT if (source / name).exists()]
    run("rm", "-rf", *(target / name for name in names), place=str(target), seconds=600)
    paths = (source / name for name in names)
    run("cp", "-a", "--reflink=auto", *paths, target, place=str(target), seconds=600)
