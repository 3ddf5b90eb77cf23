"""What systemd is told, and the count of starts that survives a crash."""

import socket
from pathlib import Path
from types import SimpleNamespace

import pytest

from standfast import supervision
from standfast.supervision import Sparing, Starts, Watchdog, notify


def test_systemd_is_told_through_its_socket(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        monkeypatch.chdir(tmp_path)  # its whole path may be too long for a socket
        systemd.bind("notify")
        systemd.settimeout(1)
        monkeypatch.setenv("NOTIFY_SOCKET", "notify")
        watchdog = Watchdog()
        watchdog.ready()
        watchdog.ready()
        watchdog.progress(lambda: "3 new")
        watchdog.progress(lambda: "not within the same second")
        assert [systemd.recv(100), systemd.recv(100)] == [b"READY=1", b"WATCHDOG=1\nSTATUS=3 new"]
        systemd.settimeout(0.05)
        with pytest.raises(TimeoutError):
            systemd.recv(100)


def test_without_systemd_nothing_happens(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("NOTIFY_SOCKET", raising=False)
    assert notify("READY=1") is False
    monkeypatch.setenv("NOTIFY_SOCKET", "/nowhere")
    assert notify("READY=1") is False


def test_starts_are_counted_until_there_is_progress(tmp_path: Path) -> None:
    path = tmp_path / "starts.json"
    assert [Starts(path).begin() for _ in range(4)] == [0, 1, 2, 3]
    starts = Starts(path)
    starts.begin()
    starts.progress()
    assert Starts(path).begin() == 0


@pytest.mark.parametrize("content", ["", "{", "[]", '{"starts_without_progress": "x"}'])
def test_a_damaged_count_is_no_reason_not_to_start(tmp_path: Path, content: str) -> None:
    path = tmp_path / "starts.json"
    path.write_text(content)
    assert Starts(path).begin() == 0


def test_what_repeats_is_said_once_and_a_change_at_once() -> None:
    sparing = Sparing(30.0)
    assert sparing.now("sink", "down")
    assert not sparing.now("sink", "down")
    assert sparing.now("sink", "full")
    sparing.over("sink")
    assert sparing.now("sink", "full")


@pytest.mark.parametrize(("seconds", "times"), [(-1, [0]), (0, [0]), (5, [0, 2, 4, 6])])
def test_a_wait_has_a_turn_at_once_and_one_after_its_deadline(
    seconds: float, times: list[float], monkeypatch: pytest.MonkeyPatch
) -> None:
    slept: list[float] = []
    clock = SimpleNamespace(monotonic=lambda: sum(slept), sleep=slept.append)
    monkeypatch.setattr(supervision, "time", clock)
    assert [sum(slept) for _ in supervision.turns(seconds, every=2)] == times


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
