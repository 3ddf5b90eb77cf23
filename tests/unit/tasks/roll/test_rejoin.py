"""A restarted broker gets its leaderships back once it is in sync, and not before."""

from standfast.common.servers.questions import Partition
from standfastctl.tasks.roll import rejoin
from tests.unit.snapshots_base import LAB


def test_it_is_seen_to_leave_then_to_catch_up_and_is_elected_once(monkeypatch):
    states = [(1, (1, 2)), (2, (1, 2)), (2, (2,)), (2, (2,)), (2, (2, 1)), (2, (2, 1)), (1, (2, 1))]
    elected = []

    def partitions(*_):
        leader, isr = states.pop(0)
        return {"dead-letter-3": Partition(leader, (1, 2), isr)}

    monkeypatch.setattr(rejoin, "PAUSE", 0.0)
    monkeypatch.setattr(rejoin.questions, "kafka_metadata", lambda *_: None)
    monkeypatch.setattr(rejoin.questions, "kafka_partitions", partitions)
    monkeypatch.setattr(rejoin, "elect", lambda _, of: elected.append((of, len(states))))
    assert rejoin.rejoined(LAB, "kafka1", 60, stopping=True)
    assert (elected, states) == ([([("dead-letter", 3)], 2)], [])
