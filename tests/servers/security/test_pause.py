"""A pause against a real broker, with each consumer's own rights."""

import os
import subprocess
import sys
from dataclasses import replace

import pytest

from standfast import clients
from standfast.common.servers import controls
from standfastctl.cluster.model import Script
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.connect import authority
from standfastctl.demo.wait import wait_until
from standfastctl.queries import ask
from standfastd.probe import cluster_seen
from standfastd.servers.retention import is_bookkeeping
from tests.servers.security.conftest import PATIENCE, converge

COLLECTOR = """
name = "collector"
group = "collector"
instance = "kafka1"
topics = ["trades"]
dead_letter = "trades.dead-letter"
bootstrap = ["{bootstrap}"]
state = "{folder}"
[sink]
kind = "sqlite"
"""


@pytest.mark.parametrize("name", ["collector", "script"])
def test_a_process_waits_for_the_resume_and_cannot_resume_itself(
    secured, become, tmp_path, monkeypatch, name
):
    script = Script(name="script", command=("true",), topics=("trades",))
    cluster = replace(secured, consumers={**secured.consumers, "script": script})
    converge(cluster, tmp_path)
    brokers, started = [cluster.bootstrap], tmp_path / "starts.json"

    def note(**keys):
        monkeypatch.setenv(clients.IDENTITY, str(authority.operator(cluster)))
        wait_until(lambda: not controls.write(name, keys, brokers, 5), PATIENCE, "the note")

    note(paused_by="ops", paused_at=1)
    answers = ask.everything(cluster, {}, ["groups", "controls"])
    assert (snapshot(answers).paused, cluster_seen.waiting(answers)[name]) == ({name}, 0)
    assert is_bookkeeping(name + controls.SUFFIX)

    become(name, cluster)
    with pytest.raises(OSError, match="cannot commit"):
        controls.write(name, {}, brokers, 5)
    (tmp_path / ".version").write_text("version=abc\n")
    (tmp_path / "c.toml").write_text(COLLECTOR.format(bootstrap=brokers[0], folder=tmp_path))
    words = {"collector": "collect c.toml", "script": f"run --hold -- touch {started.name}"}[name]
    variables = {"STANDFAST_NAME": name, "STANDFAST_BOOTSTRAP": brokers[0]}
    with subprocess.Popen(
        [sys.executable, "-m", "standfast", *words.split()],
        cwd=tmp_path, env=os.environ | variables, stderr=subprocess.PIPE, text=True,
    ) as process:  # fmt: skip
        try:
            assert "on hold: paused by ops" in process.stderr.readline()
            assert not started.exists()
            note()
            wait_until(started.exists, PATIENCE, "it to start")
        finally:
            process.kill()
            note()
