"""`fab identity`, without a cluster."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest

from standfastctl import connect
from standfastctl.cluster.security.identities import OWN, SERVERS
from standfastctl.tasks.identity import identity
from tests.unit.inventory_base import PLAIN, loaded


def test_a_feed_gets_a_folder_that_lets_it_connect(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    cluster = loaded(tmp_path, "security: {authority: authority}")
    monkeypatch.setattr(connect, "begin", lambda _: cluster)
    monkeypatch.setattr(identity.look, "ask_machines", lambda _: SimpleNamespace(machines={}))
    with pytest.raises(SystemExit):
        identity.main("feed")
    assert not (tmp_path / "authority").exists()
    identity.authority.of(cluster)
    assert identity.main("feed") == 0
    said = capsys.readouterr()
    assert {p.name for p in Path(said.out.strip()).iterdir()} == {OWN, SERVERS}
    assert "set STANDFAST_IDENTITY to it" in said.err


@pytest.mark.parametrize(
    ("patch", "name", "says"),
    [
        ("security: {authority: authority}", "fed", "identity fed: no such application; did you m"),
        (
            "applications: {old: {reads: [trades], password_file: secret}}",
            "old",
            "authority/cluster.crt alone",
        ),
        (PLAIN, "feed", "identity: test has no `security`: anybody may connect"),
    ],
)
def test_nobody_else_gets_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str],
    patch: str, name: str, says: str,
) -> None:  # fmt: skip
    monkeypatch.setattr(connect, "begin", lambda _: loaded(tmp_path, patch))
    with pytest.raises(SystemExit) as ended:
        identity.main(name)
    assert ended.value.code == 2
    assert says in capsys.readouterr().err
