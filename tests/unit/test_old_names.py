"""An old module name leads to the new module, unless another module has that name."""

import subprocess
import sys

from standfastctl.paths import HOME

PROGRAM = """
import sys
sys.path.append(sys.argv[1])
from standfastctl import old_names
old_names.install()
import cluster.sizes, tasks.status
import standfastctl.cluster.sizes
assert cluster.sizes is standfastctl.cluster.sizes
assert tasks.status.MINE
"""


def test_a_users_own_package_keeps_its_name_and_a_left_over_folder_does_not(tmp_path):
    (tmp_path / "cluster/__pycache__").mkdir(parents=True)
    (tmp_path / "tasks").mkdir()
    (tmp_path / "tasks/__init__.py").touch()
    (tmp_path / "tasks/status.py").write_text("MINE = True\n")
    subprocess.run([sys.executable, "-c", PROGRAM, HOME], cwd=tmp_path, check=True, timeout=60)
