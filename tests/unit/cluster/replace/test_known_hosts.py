"""Of a known_hosts one machine's key is renewed, and nobody else's."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from standfastctl.cluster.replace.known_hosts import fingerprint, renewed
from tests.unit.ssh_base import make_key

NEW = "10.0.0.12 ssh-ed25519 NEW"


# Lines about others: they stay.
OTHERS = (
    "10.0.0.11 ssh-ed25519 A\n10.0.0.13 ssh-ed25519 C\n",
    "10.0.0.120 ssh-ed25519 B\n[10.0.0.12]:2222 ssh-ed25519 D\n",
    "# 10.0.0.12 x y\n\n@cert-authority 10.0.0.12 ssh-ed25519 CA\n",
)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("", ""),
        ("10.0.0.12 ssh-ed25519 OLD\n", ""),
        ("10.0.0.12 ssh-rsa OLD\n10.0.0.12 ssh-ed25519 OLD comment\n", ""),
        ("kafka2,10.0.0.12 ssh-ed25519 OLD\n", ""),
        ("kafka1,10.0.0.12 ssh-ed25519 SHARED\n", "kafka1 ssh-ed25519 SHARED\n"),
        *((line, line) for line in OTHERS),
    ],
)
def test_its_names_get_the_new_key(before: str, after: str) -> None:
    assert renewed(before, {"kafka2", "10.0.0.12"}, NEW) == f"{after}{NEW}\n"


def test_hashed_names_are_found_and_fingerprints_are_those_of_ssh_keygen(tmp_path: Path) -> None:
    keys = [make_key(tmp_path / name) for name in ("one", "two", "new")]
    file = tmp_path / "known_hosts"
    file.write_text(f"10.0.0.11 {keys[0]}\n10.0.0.12 {keys[1]}\n")
    subprocess.run(["ssh-keygen", "-q", "-H", "-f", file], check=True, capture_output=True)
    hashed = file.read_text().splitlines()
    after = renewed(file.read_text(), {"10.0.0.12"}, f"10.0.0.12 {keys[2]}")
    assert after.splitlines() == [hashed[0], f"10.0.0.12 {keys[2]}"]
    shown = subprocess.run(
        ["ssh-keygen", "-lf", tmp_path / "new.pub"], check=True, capture_output=True, text=True
    ).stdout
    assert fingerprint(keys[2]) in shown
