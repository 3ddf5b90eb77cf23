"""`standfastctl verify`: every check, then one table.

Exit 0: all is well, 1: something is not, 2: wrong usage.
"""

from __future__ import annotations

import argparse
import os
import shlex
import sys
import time
from collections.abc import Sequence

import pytest

from standfastctl import connect, request
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.status.explain import open_ports, serves, unreached
from standfastctl.errors import UsageError, ending
from standfastctl.paths import HOME, PROJECT
from standfastctl.queries import ask
from standfastctl.verify import own
from standfastctl.verify.outcome import UNSETTABLE, last_line
from standfastctl.verify.table import FAILED, PASSED, SKIPPED, UNSET, Result, show

HERE = HOME / "tests" / "verify"


class Collected:
    """A pytest plugin: takes the place of pytest's own report."""

    def __init__(self) -> None:
        self.results: list[Result] = []
        self.broken: list[str] = []

    @pytest.hookimpl(trylast=True)
    def pytest_configure(self, config: pytest.Config) -> None:
        """pytest's own words are for developers."""
        config.pluginmanager.unregister(name="terminalreporter")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """One result a check: its call, or what kept it from being called."""
        if report.when == "call" or not report.passed:
            place = next(value for name, value in report.user_properties if name == "check")
            self.results.append(Result(*place, *outcome(report)))  # type: ignore[call-arg]

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        """A file of checks that cannot be read is said, never passed over."""
        if not report.passed:
            skipped = isinstance(report.longrepr, tuple)
            why = report.longrepr[2] if skipped else last_line(report.longreprtext)
            self.broken.append(f"{report.nodeid}: {why.removeprefix('E ').strip()}")

    def pytest_internalerror(self, excrepr: object) -> bool:
        """As above."""
        self.broken.append(last_line(str(excrepr)))
        return True


def outcome(report: pytest.TestReport) -> tuple[str, str]:
    """How a check ended, and what it says."""
    if report.passed:
        return PASSED, ""
    if report.skipped and isinstance(report.longrepr, tuple):
        text = report.longrepr[2].removeprefix("Skipped: ")
        return (UNSET if text.startswith(UNSETTABLE) else SKIPPED), text
    crash = getattr(report.longrepr, "reprcrash", None)
    text = crash.message if crash else report.longreprtext
    if text.startswith("Failed: "):  # what pytest.fail was given
        return FAILED, text.removeprefix("Failed: ")
    return FAILED, f"the check itself failed\n  found     {text.strip().splitlines()[0]}"


def shut_out(cluster: Cluster, results: Sequence[Result]) -> str:
    """Return cause and remedy if only the hosts reach the servers, as behind a bastion; else "".
    The failed checks blame the servers then.
    """
    if {one.outcome for one in results if one.group == "brokers"} != {FAILED}:
        return ""
    parts = ("machines", "voters", "brokers")
    seen = snapshot(ask.everything(cluster, dict.fromkeys(cluster.present, ()), parts, disks=False))
    if not (seen.by and serves(seen)):
        return ""
    return f"{unreached(cluster)}, though {seen.by} gets answers; next: {open_ports(cluster)}"


def main(argv: Sequence[str] | None = None) -> int:
    """Verify the cluster that INVENTORY names. Returns the exit code."""
    parser = argparse.ArgumentParser(
        prog="python -m standfastctl.verify",
        description="Check everything on INVENTORY; safe on production at any time.",
    )
    parser.add_argument("-k", metavar="WORDS", default="", help="only what matches, as pytest's -k")
    parser.add_argument(
        "--json", action="store_true", help="print a JSON list in place of the table"
    )
    parser.add_argument("--request", type=request.receive, help=argparse.SUPPRESS)  # of `replace`
    args = parser.parse_args(argv)
    with ending("verify"):
        return run(args.k, args.json)


def run(words: str = "", as_json: bool = False) -> int:
    """Run the checks that match `words`, print the results, and return the exit code."""
    cluster = connect.begin("verify")
    began, collected = time.monotonic(), Collected()
    # No pytest.ini, conftest.py or PYTEST_ADDOPTS of the project's other tests may change a result.
    for name in ("PYTEST_ADDOPTS", "PYTEST_PLUGINS"):
        os.environ.pop(name, None)
    config = ["-c", os.devnull, f"--rootdir={PROJECT}", f"--confcutdir={cluster.path.parent}"]
    config += ["-o", f"pythonpath={shlex.join([str(HOME), str(PROJECT)])}"]
    config += ["--import-mode=importlib", "-p", "no:cacheprovider", "--tb=short"]
    # testinfra's own `host` is this controller. A file of yours that is broken ends no other check.
    config += ["-p", "no:pytest11.testinfra", "--continue-on-collection-errors"]
    selected = ["-k", words] if words else []
    folders = [str(folder) for folder in (HERE, *own.folders()) if folder.is_dir()]
    collected.broken += own.missing()
    try:
        code = pytest.main([*config, *selected, *folders], plugins=[collected, own])
    except KeyboardInterrupt:
        code = pytest.ExitCode.INTERRUPTED
    seconds = time.monotonic() - began
    if code == pytest.ExitCode.INTERRUPTED and not collected.broken:
        print("standfast: verify: interrupted; nothing was changed", file=sys.stderr, flush=True)
        os._exit(130)  # what is still being asked would be waited for
    for line in collected.broken:
        print(f"standfast: verify: {line}", file=sys.stderr)
    if code == pytest.ExitCode.NO_TESTS_COLLECTED and not collected.broken:
        raise UsageError(f"-k {words!r} matches no check")
    if not collected.results:
        return 2
    try:
        show(collected.results, cluster, seconds, as_json)
    except BrokenPipeError:  # `make verify | head`
        sys.stdout = None
    if cause := shut_out(cluster, collected.results):
        print(f"standfast: verify: {cause}", file=sys.stderr)
    wrong = collected.broken or any(r.outcome == FAILED for r in collected.results)
    if wrong and cluster.without:  # as a variable, it also suits commands without that option
        same = f"{connect.WITHOUT}={','.join(sorted(cluster.without))}"
        print(f"standfast: put {same} before any command suggested above", file=sys.stderr)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
