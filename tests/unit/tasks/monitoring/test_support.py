"""The support archive holds no file of the user's, and takes the place of none."""

import subprocess

import pytest

from standfastctl import connect
from standfastctl.cluster.roll.commands import sh
from standfastctl.tasks.monitoring import redact, support
from tests.unit.verify_base import lab


def test_a_scripts_files_are_left_out_whatever_their_names(tmp_path, monkeypatch):
    ours = ["kafka/server.properties", "mine/consumer-mine.service", "mine/consumer.properties"]
    theirs = ["mine/server.properties", "mine/mine.service", "mine/topics.toml", "mine/app.py"]
    for name in (*ours, *theirs):
        file = tmp_path / name.replace("/", "/current/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"text of {name}\n")
        file.chmod(0o644)
    monkeypatch.setattr(support, "SETS", tmp_path)
    said = subprocess.check_output(sh(support.commands(0)["files.txt"]), shell=True, text=True)
    assert [name for name in (*ours, *theirs) if f"text of {name}" in said] == ours


def test_it_replaces_only_an_empty_file_or_its_like_and_is_private(tmp_path, monkeypatch):
    monkeypatch.setattr(connect, "begin", lambda _: lab())
    monkeypatch.setattr(redact, "known", lambda _: set())
    monkeypatch.setattr(support, "texts", lambda *_: {"README.txt": "it"})
    (file := tmp_path / "it").touch()
    for _ in range(2):
        file.chmod(0o644)
        assert support.main("1h", str(file)) == 0
        assert file.stat().st_mode & 0o777 == 0o600
    file.write_text("name: production")
    with pytest.raises(SystemExit):
        support.main("1h", str(file))
    assert file.read_text() == "name: production"
