"""The commands that are built here and run on the hosts, run by a real shell."""

from __future__ import annotations

import subprocess
from pathlib import Path

from standfastctl.cluster.files.layout import PROFILE
from standfastctl.cluster.roll.commands import tool
from tests.unit.verify_base import sets


def test_a_tools_answer_is_its_own_where_the_machine_greets_its_users(tmp_path: Path) -> None:
    (tmp_path / ".profile").write_text("echo 'Authorised use only. All is logged.'\n")
    program = tmp_path / "bin/standfast"
    program.parent.mkdir()
    program.write_text('#!/bin/sh\nprintf %s "$* $KAFKA $KAFKA_OPTS"\n')
    program.chmod(0o755)
    base = next(s for s in sets("kafka1") if s.service == "base")
    rendered = base.files["profile.sh"].replace("/opt/standfast/host/current", str(tmp_path))
    (tmp_path / "profile.sh").write_text(rendered)
    command = tool("standfast ask '{}'").replace(PROFILE, str(tmp_path / "profile.sh"))
    environment = {"HOME": str(tmp_path), "PATH": "/usr/bin:/bin"}
    said = subprocess.run(
        ["sh", "-c", command], env=environment, capture_output=True, text=True, timeout=20
    )
    kafka = "198.18.0.11:9092,198.18.0.12:9092,198.18.0.13:9092"
    unpacks = f"-Djava.io.tmpdir={tmp_path}"  # not in /tmp, where nothing may run
    assert said.stdout == f"ask {{}} {kafka} {unpacks}", said.stderr
