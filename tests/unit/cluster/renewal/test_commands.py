"""The commands that give a machine its identities, run by a shell."""

from __future__ import annotations

import grp
import os
import subprocess
from datetime import UTC, datetime
from pathlib import Path

import pytest

from standfastctl.cluster.files.layout import IDENTITIES
from standfastctl.cluster.renewal import commands
from standfastctl.cluster.renewal.certificates import beside, wrong
from standfastctl.cluster.security.identities import CLIENTS, OWN, SERVERS, Identity
from standfastctl.connect import authority
from standfastctl.queries import look
from tests.unit.inventory_base import loaded

ME = grp.getgrgid(os.getegid()).gr_name
BOTH = [
    Identity("kafka", "kafka", "test", ME, "10.0.0.11"),
    Identity("root", "operator", "test", ME),
]


def run(command: str, folder: Path) -> str:
    """What a command prints on a machine whose identities lie in `folder`."""
    command = command.replace(IDENTITIES, str(folder)).replace("-o root ", "")
    done = subprocess.run(["sh", "-c", command], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_a_machine_gets_its_identities_and_a_look_finds_them_good(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    signs = authority.of(loaded(tmp_path, "security: {authority: authority}"))
    folder = tmp_path / "identity"
    for _ in range(2):  # renewed as well
        asked = commands.requests(run(commands.ask(BOTH), folder))
        assert len(asked) == 2
        pairs = zip(BOTH, asked, strict=True)
        run(
            commands.put(
                [(i, signs.signed(i, a), beside(i, signs.certificates)) for i, a in pairs]
            ),
            folder,
        )
    monkeypatch.setattr(look, "IDENTITIES", folder)
    seen = look.identities()
    assert {name: set(files) for name, files in seen.items()} == {
        "kafka": {OWN, SERVERS, CLIENTS},
        "root": {OWN, SERVERS},
    }
    assert "PRIVATE" not in str(seen)
    for identity in BOTH:
        assert wrong(identity, seen[identity.name], signs.certificates, datetime.now(UTC)) == ""
    own = folder / "kafka" / OWN
    assert own.stat().st_mode & 0o777 == 0o640
    assert own.parent.stat().st_mode & 0o777 == 0o750
    assert own.read_text().startswith("-----BEGIN PRIVATE KEY-----")  # Java reads no other kind
    assert sorted(p.name for p in own.parent.iterdir()) == sorted((OWN, SERVERS, CLIENTS))
    key = subprocess.run(["openssl", "pkey", "-pubout", "-in", own], capture_output=True).stdout
    public = ["openssl", "x509", "-noout", "-pubkey", "-in", own]
    assert key == subprocess.run(public, capture_output=True).stdout
