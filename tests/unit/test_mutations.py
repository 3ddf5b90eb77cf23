"""`make mutations`: its list fits the code, and it tells what tests notice from what they miss."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.mutations.__main__ import main, sound, tried
from tests.mutations.mechanisms import ROOT, Mechanism, load


@pytest.fixture
def small(tmp_path: Path) -> Path:
    """A repository of one function and its test."""
    (tmp_path / "limited.py").write_text("def limit(n):\n    n = max(n, 0)\n    return min(n, 5)\n")
    (tmp_path / "test_limited.py").write_text(
        "from limited import limit\n\n\ndef test_limit():\n    assert limit(7) == 5\n"
    )
    return tmp_path


def without(text: str, becomes: str) -> Mechanism:
    return Mechanism("limited.py", text, becomes, "why", ("test_limited.py",))


def test_each_mechanism_stands_in_its_file_once_and_names_tests_that_there_are() -> None:
    found = load()
    assert [problem for one in found if (problem := one.problem(ROOT))] == []
    assert [name for one in found for name in one.tests if not (ROOT / name).is_file()] == []


def test_what_a_test_misses_is_told_from_what_it_notices(small: Path) -> None:
    before = {path: path.read_bytes() for path in small.iterdir()}
    upper, lower = without("min(n, 5)", "n"), without("max(n, 0)", "n")
    found = dict(tried(small, [upper, lower], workers=2))
    assert found == {upper: "test_limited.py::test_limit", lower: ""}
    assert {path: path.read_bytes() for path in small.iterdir()} == before


def test_a_timeout_is_told_from_a_failed_assertion(small: Path) -> None:
    test = small / "test_limited.py"
    test.write_text(
        "import pytest\n" + test.read_text().replace("def ", "@pytest.mark.timeout(1)\ndef ")
    )
    hangs = without("n = max(n, 0)", "__import__('time').sleep(30)")
    assert dict(tried(small, [hangs], 1)) == {hangs: "test_limited.py::test_limit (timed out)"}


def test_an_entry_that_is_out_of_date_is_named(small: Path) -> None:
    for text in ("gone", "n"):
        with pytest.raises(ValueError, match=f"limited.py: found .* times, not once: '{text}'"):
            list(tried(small, [without(text, "")], workers=1))


def test_a_test_that_fails_or_is_skipped_as_it_is_notices_nothing(small: Path) -> None:
    test = small / "test_limited.py"
    test.write_text("def test_limit():\n    assert False\n")
    with pytest.raises(ValueError, match="test_limit fails though nothing was taken away"):
        sound(small, [without("n", "")], workers=0)
    test.write_text("import pytest\n\n\ndef test_limit():\n    pytest.skip('no server')\n")
    with pytest.raises(ValueError, match="no server"):
        sound(small, [without("n", "")], workers=0)


def test_nothing_is_left_behind_where_it_is_ended(tmp_path: Path) -> None:
    """Neither its copies of the repository, nor the tests that run in them."""
    command = [sys.executable, "-m", "tests.mutations", "--workers", "1", "gate/clock.py"]
    environment = {**os.environ, "TMPDIR": str(tmp_path)}
    with subprocess.Popen(command, cwd=ROOT, env=environment, stderr=subprocess.PIPE) as running:
        until = time.monotonic() + 60
        while not list(tmp_path.glob("*/said")) and time.monotonic() < until:
            time.sleep(0.05)
        assert list(tmp_path.iterdir())
        running.terminate()
        _, said = running.communicate(timeout=60)
    assert (running.returncode, list(tmp_path.iterdir())) == (130, []), said


def test_words_that_name_no_mechanism_are_wrong_usage(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as ended:
        main(["no such words"])
    assert ended.value.code == 2
    assert "no mechanism has 'no such words'" in capsys.readouterr().err
