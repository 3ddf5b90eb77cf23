"""What holds for every test: which of the lab's run (tests/tiers.py), and that CI skips none."""

import os
from pathlib import Path

import pytest

from tests import tiers

pytest.register_assert_rewrite("tests.lab.common", "tests.drills.common", "tests.drills.migrations")
VERIFY = Path(__file__).resolve().parent / "verify"  # the product's checks: they may skip


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("lab").addoption
    add("--tier", choices=tiers.TIERS, default=None, help="only this tier, on a new lab")
    add("--program", help="the standfastctl that the lab's tests run, if not this checkout's")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if not (of_lab := [item for item in items if tiers.is_lab(item)]):
        return
    from standfastctl import connect
    from tests.lab.states import States

    cluster = connect.cluster()
    if not cluster.is_lab:
        raise pytest.UsageError("INVENTORY must name a lab: these tests break what they run on")
    chosen = tiers.select(of_lab, config.option.tier, cluster.metadata, cluster.path.name)
    if not (chosen or config.option.tier):
        raise pytest.UsageError(f"{cluster.path.name} is no lab for these: python -m tests.tiers")
    config.hook.pytest_deselected(items=[item for item in of_lab if item not in chosen])
    items[:] = [item for item in items if not tiers.is_lab(item)] + chosen
    if not (config.option.collectonly or config.option.setupplan):
        config.pluginmanager.register(States(config))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item):
    report = yield
    ours = item.path.is_relative_to(VERIFY.parent) and not item.path.is_relative_to(VERIFY)
    if ours and report.skipped and os.environ.get("CI") == "true":
        report.outcome = "failed"
        report.longrepr = f"with CI=true no test is skipped: {report.longreprtext}"
    return report
