"""What holds for every unit test."""

import gc

import pytest

from standfast import clients

# Python would search all modules and collected tests for garbage again and again, and find none.
gc.set_threshold(50_000)


def pytest_collection_finish() -> None:
    """What is there by now stays until the end."""
    gc.freeze()


@pytest.fixture(autouse=True)
def _nobody(monkeypatch: pytest.MonkeyPatch) -> None:
    """No test is the operator of a cluster with TLS because one before it was."""
    monkeypatch.delenv(clients.IDENTITY, raising=False)
