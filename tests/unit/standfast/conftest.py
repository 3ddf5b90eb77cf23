"""What all tests of the hosts' package share."""

import pytest

from standfast.feed import sender


@pytest.fixture(autouse=True)
def no_topic_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    """librdkafka's own broker knows no topic's settings: the question would time out."""
    monkeypatch.setattr(sender, "topic_limit", lambda *_: None)
