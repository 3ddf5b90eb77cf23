"""A foreign member of a collector's group raises an alarm."""

import pytest

from standfast.collector.collect import strangers
from standfast.common.servers.members import Member


@pytest.mark.parametrize("instance", ["", "other-kafka1"])
def test_a_stranger_is_an_alarm_and_its_leaving_is_told(
    instance: str, capsys: pytest.CaptureFixture[str]
) -> None:
    told = strangers.Strangers("c", "c")
    ours, other = Member("c-kafka1", "a", "10.0.0.1"), Member(instance, "b", "10.0.0.9")
    for found in ([ours], [ours, other], [ours, other], [ours], [ours]):
        told.look(found)
    said = [line.partition(">")[2].split(":")[0] for line in capsys.readouterr().err.splitlines()]
    assert said == ["alarm stranger-c", "over stranger-c"]
