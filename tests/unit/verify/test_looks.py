"""`verify` waits for a preferred leader that is about to be elected, and for no other."""

from unittest.mock import Mock

import pytest

from standfastctl.verify import looks

BACK, BEHIND, LED = (2, [1, 2], [2, 1]), (2, [1, 2], [2]), (1, [1, 2], [1, 2])


@pytest.mark.parametrize(
    ("states", "leader", "asked"),
    [([BACK, BACK, LED], 1, 3), ([BACK] * 9, 2, 5), ([BEHIND], 2, 1), ([(-1, [1], [1])], -1, 1)],
)
def test_only_a_preferred_leader_in_sync_is_waited_for(monkeypatch, states, leader, asked):
    answers = [{"topics": {"t": {"partitions": [p], "settings": {}, "own": {}}}} for p in states]
    monkeypatch.setattr(looks.ask, "topics", topics := Mock(side_effect=answers))
    monkeypatch.setattr(looks, "turns", lambda *_: range(5))
    (found,) = looks.settled_topics(None).topics["t"].partitions
    assert (found.leader, topics.call_count) == (leader, asked)
