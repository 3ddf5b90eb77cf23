"""The libraries of the recipes in inventory/scripts/, built as a deploy builds them for a host."""

import os
import shutil
import subprocess
from pathlib import Path

from standfastctl.archives import artifacts, pytree, stamp
from standfastctl.connect import ROOT

RECIPES = ROOT / "inventory/scripts"
# As on a host, the system's own. Quix Streams' rocksdict has no wheel for Python 3.15.
PYTHON = "/usr/bin/python3"


def pythonpath(framework: str, folder: Path) -> str:
    """Unpack a recipe's locked packages below `folder`, and the hosts' own into `folder`/host.
    Returns a PYTHONPATH with both, in a host's order. Raises BuildError.
    """
    asked = [PYTHON, "-c", "import sys; print(*sys.version_info[:2], sep='.', end='')"]
    version = subprocess.check_output(asked, text=True, timeout=60)
    tar = stamp.CACHE / f"{framework}-{pytree.tag(version)}.tar"
    pytree.build_tree(RECIPES / framework / "requirements.lock", version, tar)
    shutil.unpack_archive(tar, folder / framework)
    shutil.unpack_archive(artifacts.host_archive(version, pytree.PROCESSOR), folder / "host")
    return os.pathsep.join(str(folder / tree / "lib") for tree in (framework, "host"))
