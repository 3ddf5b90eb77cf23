"""Settings that were not read are told as that, and not as settings that are missing."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from standfastctl.cluster.observed.seen import TopicsSeen
from tests.verify.test_topics import with_settings


def test_settings_that_were_not_read_fail_with_the_reason() -> None:
    with pytest.raises(pytest.fail.Exception, match="no broker says"):
        with_settings(SimpleNamespace(topics=lambda: TopicsSeen(unset="no broker says")))
    assert with_settings(SimpleNamespace(topics=TopicsSeen)) == TopicsSeen()
