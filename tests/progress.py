"""The pytest plugin of `make test-long`: records results by code and lab, and resumes from them.

A drill (tests/tiers.py) is selected, repeated and counted only as a whole.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import subprocess
import time
import uuid
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

import pytest

from tests import tiers

NOT_RUN = {"outcome": "not run", "run": "", "why": ""}


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("long", "make test-long").addoption
    add("--long-mode", help="record and resume under this name, such as the inventory's path")
    add("--long-only", default="", help="only drills with one of these words in a test's id")
    add("--long-until", type=float, default="inf", help="begin no drill after this Unix time")
    add("--long-again", action="store_true", help="also run what has passed")
    add("--long-report", action="store_true", help="run nothing; exit with 1 if a drill is missing")


def pytest_configure(config: pytest.Config) -> None:
    if config.option.long_mode:
        config.pluginmanager.register(Progress(config))


def code(root: Path) -> str:
    """A digest of HEAD without the docs, followed by "+" if the tree has other code than HEAD."""

    def git(*words: str) -> list[str]:
        said = subprocess.check_output(["git", *words], cwd=root, text=True, timeout=60)
        return said.splitlines()

    files = [line for line in git("ls-tree", "-r", "HEAD") if not re.search(r"\tdocs/|\.md$", line)]
    changed = git("status", "--porcelain", "-unormal", "--", ".", ":!docs", ":!*.md")
    return hashlib.sha256("\n".join(files).encode()).hexdigest()[:12] + "+" * bool(changed)


def seed() -> int:
    """SEED, or a number that the committed code gives."""
    return int(os.environ.get("SEED") or int(code(Path(__file__).parents[1])[:6], 16))


class Progress:
    def __init__(self, config: pytest.Config) -> None:
        self.option, self.root = config.option, config.rootpath
        self.file = self.root / "build" / "test-long.jsonl"
        self.code, self.run = code(self.root), uuid.uuid4().hex[:8]
        self.drills: list[list[pytest.Item]] = []
        self.firsts: set[pytest.Item] = set()
        self.reports: dict[str, list[pytest.TestReport]] = defaultdict(list)
        self.out_of_time, self.exit = False, 0
        self.latest: dict[tuple[str, str], dict] = {}  # by mode and test
        if self.file.exists() and not self.code.endswith("+"):
            for line in self.file.read_text().splitlines():
                with suppress(json.JSONDecodeError):  # torn by a crash
                    row = json.loads(line)
                    if row.get("code") == self.code:
                        self.latest[row["mode"], row["test"]] = row

    def states(self, drill: list[pytest.Item]) -> list[str]:
        """Each test's latest outcome. Passes count only if one run completed the drill."""
        rows = [self.latest.get((self.option.long_mode, item.nodeid), NOT_RUN) for item in drill]
        states = [row["outcome"] for row in rows]
        if "failed" in states or len({row["run"] for row in rows}) > 1:
            return ["unfinished" if state == "passed" else state for state in states]
        return states

    @pytest.hookimpl(trylast=True)  # after -m
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list) -> None:
        self.drills = tiers.drills(items)
        words, keep = self.option.long_only.split() or [""], set()
        for drill in self.drills:
            chosen = any(word in item.nodeid for word in words for item in drill)
            passed = "passed" in self.states(drill)
            if chosen and (self.option.long_again or not passed):
                keep.update(drill)
                self.firsts.add(drill[0])
        config.hook.pytest_deselected(items=[item for item in items if item not in keep])
        items[:] = [item for item in items if item in keep]

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> None:
        if not self.option.long_report:
            return
        count, say = defaultdict(int), session.config.get_terminal_writer().line
        for drill in self.drills:
            for item, state in zip(drill, self.states(drill), strict=True):
                count[state] += 1
                if state != "passed":
                    why = self.latest.get((self.option.long_mode, item.nodeid), NOT_RUN)["why"]
                    say(f"{state:10} {item.nodeid} {why}".rstrip())
        total, passed = sum(count.values()), count.pop("passed", 0)
        rest = "".join(f", {number} {state}" for state, number in count.items())
        say(f"{self.option.long_mode} at {self.code}: {passed} of {total} passed{rest}")
        self.exit = int(not total or passed < total)
        session.items.clear()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> bool | None:
        """True keeps pytest from running the test."""
        self.out_of_time |= item in self.firsts and time.time() > self.option.long_until
        return self.out_of_time or None

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not self.drills:  # xdist's controller collects nothing: its workers record
            return
        reports = self.reports[report.nodeid]
        reports.append(report)
        if report.when != "teardown":
            return
        if not self.code.endswith("+") and code(self.root) != self.code:
            self.code += "+"  # for the rest of the run: changed code may have been imported
        outcome = min((one.outcome for one in reports), key=["failed", "skipped", "passed"].index)
        row = {
            "test": report.nodeid,
            "code": self.code,
            "mode": self.option.long_mode,
            "outcome": outcome,
            "why": "".join(one.longrepr[2] for one in reports if isinstance(one.longrepr, tuple)),
            "seconds": round(sum(one.duration for one in reports), 1),
            "time": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
            "run": self.run,
        }
        self.file.parent.mkdir(exist_ok=True)
        with self.file.open("ab", buffering=0) as file:
            file.write(f"\n{json.dumps(row)}".encode())  # the newline first: it ends a torn line
            os.fsync(file.fileno())

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if session.exitstatus in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
            session.exitstatus = self.exit

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if self.code.endswith("+"):
            terminalreporter.line("no result counts while the code has changes: commit them")
        if self.out_of_time:
            terminalreporter.line("the time is up: run it again to resume")
