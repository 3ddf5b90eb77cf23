"""The unit tests of one mechanism, run in a copy of the repository that lacks it."""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from tests.mutations.mechanisms import Mechanism

LEFT_OUT = shutil.ignore_patterns(".*", "build", "journal")
# A test that hangs without its mechanism has noticed; so a minute is enough for one.
OPTIONS = "-q -ra -x --tb=no -p no:cacheprovider -p pytest_timeout --timeout 60"
TIMED_OUT = " (timed out)"  # which a busy machine can cause as well
ALL = 900.0  # seconds for all tests of a mechanism
FAILED = re.compile(r"^(?:FAILED|ERROR) (?:\S*/)?([^\s/]+::.+?)(?: - .*)?$", re.MULTILINE)
SKIPPED = re.compile(r"^SKIPPED .*", re.MULTILINE)
TIDY = 15.0  # seconds for tests that are interrupted to take away what they made


class Trial:
    """Tests that run, from when this is made; `end` has to be called, and leaves nothing behind."""

    def __init__(self, root: Path, tests: Sequence[str], without: Mechanism | None = None) -> None:
        """`tests`: files of the repository at `root`, or more of pytest's arguments. Raises
        ValueError where the mechanism is not there.
        """
        self.without = without
        self._folder = Path(tempfile.mkdtemp(prefix="standfast-without-"))
        self._tests: subprocess.Popen[bytes] | None = None
        self._until = time.monotonic() + ALL
        try:
            self._start(root, tests)
        except BaseException:
            self.end()
            raise

    def _start(self, root: Path, tests: Sequence[str]) -> None:
        copy, scratch = self._folder / "repository", self._folder / "tmp"
        shutil.copytree(root, copy, ignore=LEFT_OUT, symlinks=True)
        if any("servers/security" in name for name in tests):  # they run Kafka and ZooKeeper
            shutil.copytree(root / "build/dist", copy / "build/dist")
        scratch.mkdir()
        for folder in (self._folder, scratch):
            folder.chmod(0o755)  # the tests' PostgreSQL runs as another user
        if self.without is not None:
            self.without.take_away(copy)
        with (self._folder / "said").open("wb") as said:
            self._tests = subprocess.Popen(
                [sys.executable, "-m", "pytest", *OPTIONS.split(), *tests],
                cwd=copy,
                env={
                    **os.environ,
                    "PYTHONPATH": f"{copy}:{copy / 'consumers'}",
                    "CI": "true",  # Hypothesis then tries the same cases as in `make test`
                    "PYTHONDONTWRITEBYTECODE": "1",
                    "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",  # they take longer than most tests
                    "TMPDIR": str(scratch),
                },
                stdout=said,
                stderr=subprocess.STDOUT,
                start_new_session=True,  # a terminal's Ctrl-C is for this program, which ends them
            )

    def over(self) -> bool:
        """Whether the tests have ended, or take too long."""
        assert self._tests is not None
        return self._tests.poll() is not None or time.monotonic() > self._until

    def failed(self) -> str:
        """The first test that failed, "" where all passed. Raises ValueError where it cannot be
        told.
        """
        assert self._tests is not None
        said = (self._folder / "said").read_text(encoding="utf-8", errors="replace")
        if found := FAILED.search(said):
            return found[1] + (TIMED_OUT if " - Failed: Timeout" in found[0] else "")
        skipped = SKIPPED.search(said)
        if self._tests.returncode == 0 and not skipped:
            return ""
        last = skipped[0] if skipped else (said.strip().splitlines() or ["nothing was said"])[-1]
        what = f"{self.without.file}: without {self.without.text!r} " if self.without else ""
        raise ValueError(f"{what}the tests ended with {self._tests.returncode}: {last}")

    def end(self) -> None:
        """End the tests where they run, and remove the copy."""
        if self._tests is not None and self._tests.poll() is None:
            self._tests.send_signal(signal.SIGINT)
            with suppress(subprocess.TimeoutExpired):
                self._tests.wait(TIDY)
        if self._tests is not None:
            with suppress(ProcessLookupError):
                os.killpg(self._tests.pid, signal.SIGKILL)  # what they left, and what hangs
            self._tests.wait()
        shutil.rmtree(self._folder, ignore_errors=True)
