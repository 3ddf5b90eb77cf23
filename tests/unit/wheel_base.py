"""A copy of the checkout to build packages from."""

import shutil
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def copy_checkout(to: Path) -> Path:
    """The working tree, without git, what was built, and what no package could hold."""
    ignored = shutil.ignore_patterns(".*", "__pycache__", "secrets", "unit", "results")
    shutil.copytree(
        ROOT,
        to,
        ignore=lambda at, names: {*ignored(at, names), *["build", "journal"] * (Path(at) == ROOT)},
    )
    return to
