"""The unit that makes a class-data archive, run with a real Java."""

import re
import shlex
import subprocess

from standfastctl.cluster.files.unitfile import directives
from tests.unit.verify_base import sets

FOLDERS = {"/tmp": "tmp", "/run/standfast/zookeeper": "run", "/var/lib/zookeeper": "home"}


def test_an_archive_is_made_of_a_list_that_ends_inside_a_line(tmp_path):
    (files,) = (one.files for one in sets("kafka1") if one.service == "zookeeper")
    (start,) = directives(files["zookeeper-classes.service"])["ExecStart"]
    _, script = shlex.split(start)[-1].split("--deadline 600;")
    script = re.sub("|".join(FOLDERS), lambda at: str(tmp_path / FOLDERS[at[0]]), script)
    for folder in FOLDERS.values():
        (tmp_path / folder).mkdir()
    (tmp_path / "run/classes").write_text("java/lang/Object\n@lambda-proxy")
    subprocess.run(["sh", "-ec", script.replace("/opt/standfast/bin/", "")], check=True, timeout=90)
    assert (tmp_path / "home/classes.jsa").stat().st_size
