"""The lab's fixtures. states.py has brought the lab into each test's starting state."""

from __future__ import annotations

import json
import signal
from pathlib import Path

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.lab.machine import Lab
from tests.lab.aftermath import pytest_runtest_makereport, pytest_runtest_setup
from tests.lab.common import Figure, figures, measured

__all__ = ["pytest_runtest_makereport", "pytest_runtest_setup"]
FIGURES = connect.ROOT / "build" / "figures.json"


@pytest.fixture(scope="session")
def cluster() -> Cluster:
    """The lab's cluster."""
    # Started in the background all this ignores Ctrl-C, and so would the commands that are tested.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    return connect.begin("testing")


@pytest.fixture(scope="session")
def lab(cluster: Cluster) -> Lab:
    return Lab.load(cluster.path)


@pytest.fixture(scope="session")
def figure() -> Figure:
    return measured


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if figures:
        FIGURES.write_text(json.dumps(figures, indent=2) + "\n")
        terminalreporter.section("measured")
        for what, seconds in figures.items():
            terminalreporter.write_line(f"{what:75} {seconds}")
        missed = sum("MISSED" in seconds for seconds in figures.values())
        targets = sum("(target" in seconds for seconds in figures.values())
        load = Path("/proc/loadavg").read_text().split()[2]
        terminalreporter.write_line(f"{missed} of {targets} targets missed; load {load}")
        figures.clear()  # both folders' conftest have this hook
