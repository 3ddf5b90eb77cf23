"""tests/progress.py on a made-up repository."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests import progress

pytest_plugins = ["pytester"]

ALONE = """
import os, pytest
@pytest.fixture
def cleanup():
    yield
    assert os.environ["BREAK"] != "teardown"
def test_a(cleanup):
    if os.environ["BREAK"] == "tree":
        open("untracked", "w").close()
def test_skipped():
    pytest.skip("needs a tool")
"""
ORDERED = """
import os, pytest
@pytest.fixture(scope="module")
def load():
    return []
def test_first(load, request):
    load.append(1)
    if os.environ["BREAK"] == "time":
        request.config.option.long_until = 0
def test_last(load):
    if os.environ["BREAK"] == "interrupt":
        pytest.exit("interrupted")
    assert load and os.environ["BREAK"] != "last"
"""
ALL = ["a", "skipped", "first", "last", "z"]


def git(*words):
    who = ["-c", "user.name=t", "-c", "user.email=t@example.org"]
    subprocess.run(["git", *who, *words], check=True, capture_output=True)


@pytest.fixture
def run(pytester, monkeypatch):
    """Runs pytest with the plugin; returns its exit code and the tests that finished."""
    for name in [name for name in os.environ if name.startswith("GIT_")]:  # as in a commit hook
        monkeypatch.delenv(name)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    pytester.makepyfile(test_1=ALONE, test_2=ORDERED, test_3="def test_z(): pass")
    pytester.makeini("[pytest]")
    Path(".gitignore").write_text("build\n")
    git("init")
    git("add", ".")
    git("commit", "-m", "one")

    def run(*options, breaks="", mode="lab"):
        monkeypatch.setenv("BREAK", breaks)
        done = pytester.inline_run("--long-mode", mode, *options, plugins=[progress])
        reports = done.getreports("pytest_runtest_logreport")
        return done.ret, [r.nodeid.split("::test_")[1] for r in reports if r.when == "teardown"]

    return run


def test_a_pass_counts_for_its_code_and_mode_only(run, capsys):
    assert run() == (0, ALL)
    assert run() == (0, ["skipped"])
    assert run("--long-only", "test_2") == (0, [])
    assert run("--long-report", mode="kraft") == (1, [])
    assert "0 of 5 passed, 5 not run" in capsys.readouterr().out
    Path("docs").mkdir()
    for name in ("docs/picture.svg", "README.md", "code.py"):
        Path(name).touch()
        assert progress.code(Path()).endswith("+") == (name == "code.py")
        git("add", name)
        git("commit", "-m", name)
        assert run()[1] == (ALL if name == "code.py" else ["skipped"])


def test_a_later_failure_counts_and_repeats_an_ordered_file_as_a_whole(run, capsys):
    run()
    assert run("--long-again", breaks="last") == (1, ALL)
    assert run("--long-report") == (1, [])
    assert "2 of 5 passed, 1 skipped, 1 unfinished, 1 failed" in capsys.readouterr().out
    assert run("--long-only", "test_last") == (0, ["first", "last"])


def test_an_interrupted_file_is_repeated_and_a_torn_line_is_ignored(run, capsys):
    assert run(breaks="interrupt") == (2, ["a", "skipped", "first"])
    with Path("build/test-long.jsonl").open("a") as file:
        file.write('\n{"test": "te')
    assert run("--long-only", "test_2 test_3") == (0, ["first", "last", "z"])
    assert run("--long-report") == (1, [])
    assert "4 of 5 passed, 1 skipped" in capsys.readouterr().out


def test_a_failed_teardown_is_a_failure(run):
    run("--long-only", "test_a", breaks="teardown")
    assert json.loads(Path("build/test-long.jsonl").read_text())["outcome"] == "failed"


def test_a_drill_that_has_begun_is_finished_when_the_time_is_up(run):
    assert run(breaks="time") == (0, ALL[:-1])
    assert run() == (0, ["skipped", "z"])


def test_a_changed_tree_proves_nothing(run, capsys):
    assert run(breaks="tree") == (0, ALL)
    assert run() == (0, ALL)
    assert run("--long-report") == (1, [])
    assert "0 of 5 passed" in capsys.readouterr().out
    Path("untracked").unlink()
    assert run() == (0, ALL)
