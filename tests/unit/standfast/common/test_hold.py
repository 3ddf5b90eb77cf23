"""A consumer's process reads only while Kafka says that it may."""

import pytest

from standfast.common.program import hold
from standfast.supervision import Stop, turns

PAUSED, REJECTED = {"paused_by": "ops"}, {"rejected": ["abc"]}


@pytest.fixture
def answers(monkeypatch, tmp_path):
    """Kafka's next answers."""
    left = []

    def read(*_):
        if isinstance(answer := left.pop(0), OSError):
            raise answer
        return answer

    monkeypatch.setattr(hold.controls, "read", read)
    for name in ("RETRY_SECONDS", "POLL_SECONDS", "WATCH_SECONDS"):
        monkeypatch.setattr(hold, name, 0.001)
    (tmp_path / hold.VERSION).write_text("version=abc\ntopics=trades\n")
    return left


@pytest.mark.parametrize("first", [PAUSED, REJECTED, OSError("no coordinator")])
def test_it_waits_and_stays_active_for_systemd(answers, tmp_path, monkeypatch, first):
    monkeypatch.setattr(hold, "notify", (told := []).append)
    answers += [first, first, {"rejected": ["other"]}]
    hold.Hold("billing", [], tmp_path).wait()
    assert answers == []
    assert told[0].startswith("READY=1\nWATCHDOG=1\nSTATUS=on hold") and told[-1].endswith(
        "STATUS="
    )


def test_outside_a_set_kafka_is_not_asked(answers, tmp_path):
    hold.Hold("billing", [], tmp_path / "elsewhere").wait()


def test_a_collector_that_the_command_did_not_reach_stops_by_itself(answers, tmp_path):
    answers += [{}, OSError("cut off"), PAUSED]
    hold.Hold("billing", [], tmp_path).watch(stop := Stop())
    assert any(stop for _ in turns(30, 0.01))
    assert answers == [] and not stop.failed
