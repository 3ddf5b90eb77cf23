"""What holds for every test."""

import pytest


def required_mode(item: pytest.Item) -> str | None:
    """The metadata mode that a test is marked for, if it is another than INVENTORY's."""
    for mark in item.iter_markers("metadata"):
        from standfastctl import connect

        if connect.cluster().metadata not in mark.args:
            return mark.args[0]
    return None


def pytest_runtest_setup(item: pytest.Item) -> None:
    if mode := required_mode(item):
        pytest.skip(f"only with `metadata: {mode}`")
