"""The recipe of docs/develop/avro.md, with its lock and the hosts' libraries."""

import json
import shutil
import sysconfig

import yaml

from standfastctl.archives import pytree, stamp
from standfastctl.paths import HOME
from tests.servers.frameworks import RECIPES
from tests.unit.try_base import block, tried


def test_the_pages_handler_passes_its_cases(tmp_path):
    page, lock = "docs/develop/avro.md", RECIPES / "avro/requirements.lock"
    # A project's own cache would download it all again.
    python = sysconfig.get_python_version()
    pytree.build_tree(lock, python, stamp.CACHE / "avro" / f"billing-{pytree.tag(python)}.tar")
    shutil.copytree(stamp.CACHE / "avro", tmp_path / "build/dist")
    files = {
        "app/orders.py": block(page, "python"),
        "app/test_orders.py": (HOME / "tests/servers/avro_cases.py").read_text(),
        "avro.lock": lock.read_text(),
    }
    (keys,) = yaml.safe_load(block(page, "yaml"))["consumers"].values()
    keys["env"]["REGISTRY_URL"] = "http://127.0.0.1:1"  # it must start without a registry
    done = tried(tmp_path, files, keys=json.dumps(keys)[1:-1])
    assert done.returncode == 0, done.stdout + done.stderr
