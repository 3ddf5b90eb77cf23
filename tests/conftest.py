"""What holds for every test."""

import pytest


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Skip a test that is marked for another metadata mode than INVENTORY's."""
    for mark in item.iter_markers("metadata"):
        from standfastctl import connect

        if connect.cluster().metadata not in mark.args:
            pytest.skip(f"only with `metadata: {mark.args[0]}`")
