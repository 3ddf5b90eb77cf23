"""What a start gate tells of a server that it holds."""

from pathlib import Path

import pytest

from standfast.host.gate import held


def test_an_alarm_is_told_though_nothing_can_be_written(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    held.tell(tmp_path / "away", "gate-kafka", "broker 1 must not start")
    held.over(tmp_path / "away", "gate-kafka", "broker 1 starts")
    said = capsys.readouterr().err
    assert "alarm gate-kafka: broker 1 must not start" in said
    assert "over" not in said
