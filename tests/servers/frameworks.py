"""The libraries of the recipes in inventory/scripts/, built as a deploy builds them for a host."""

import os
import shutil
import sys
from pathlib import Path

from standfastctl.archives import pytree, stamp
from standfastctl.connect import ROOT

RECIPES = ROOT / "inventory/scripts"
PYTHON = "{}.{}".format(*sys.version_info)


def pythonpath(framework: str, folder: Path) -> str:
    """Unpack a recipe's locked packages below `folder`. Returns a PYTHONPATH in which they come
    before Standfast's own, as on a host. Raises BuildError.
    """
    tar = stamp.CACHE / f"{framework}-{pytree.tag(PYTHON)}.tar"
    pytree.build_tree(RECIPES / framework / "requirements.lock", PYTHON, tar)
    shutil.unpack_archive(tar, folder / framework)
    return os.pathsep.join(map(str, [folder / framework / "lib", ROOT / "consumers"]))
