"""The alarms' metrics."""

from types import SimpleNamespace

from standfast.supervision import HOUR, Sparing
from standfastd.alert.alert import Alert


def test_they_are_written_again_only_after_a_failed_write(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    file, book = tmp_path / "metrics/alarms.prom", SimpleNamespace(causes={})
    alert = SimpleNamespace(_tries={}, _relay=None, book=book, _saying=Sparing(HOUR))
    file.mkdir(parents=True)
    Alert._publish(alert)
    file.rmdir()
    Alert._publish(alert)
    assert "alarms_untold" in file.read_text()
    file.unlink()
    Alert._publish(alert)
    assert not file.exists()
