"""One event is one line, whoever supplied its text."""

import pytest

from standfast import supervision
from standfast.supervision import Watchdog


@pytest.mark.parametrize(
    "between", ["\n", "\r", "\0", "\u2028", "\x1b[1E", "😀" * 12_288], ids=range(6)
)
def test_foreign_text_cannot_begin_a_second_journal_line(
    between: str, capsys: pytest.CaptureFixture[str]
) -> None:
    supervision.say(f"trade 1{between}<2>alarm disk: made up")
    said = capsys.readouterr().err
    assert said.startswith("<6>trade 1") and said.endswith("\n")
    assert said[:-1].isprintable()
    assert len(said.encode()) < 48 * 1024  # journald's LineMax


def test_a_status_cannot_hold_a_second_notice(monkeypatch: pytest.MonkeyPatch) -> None:
    sent: list[str] = []
    monkeypatch.setattr(supervision, "notify", sent.append)
    Watchdog().progress(lambda: "Zürich\nWATCHDOG=trigger")
    assert sent == ["WATCHDOG=1\nSTATUS=Zürich\\nWATCHDOG=trigger"]
