"""A machine that takes the connection and never says a word: one sentence, and nothing besides."""

from __future__ import annotations

import logging
import socket
from dataclasses import replace
from pathlib import Path

import pytest

from standfast import deadlines
from standfastctl import connect
from tests.unit import verify_base
from tests.unit.ssh_base import acting_on


def test_a_machine_that_hangs_is_one_sentence_without_a_traceback(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    lab, config = verify_base.lab(), tmp_path / "config"
    monkeypatch.setattr(logging.getLogger(), "handlers", [])  # pytest's own: there is none here
    with socket.create_server(("127.0.0.1", 0)) as server:
        config.write_text(f"Host hangs\n  HostName 127.0.0.1\n  Port {server.getsockname()[1]}\n")
        known = tmp_path / "known_hosts"
        known.touch()
        cluster = replace(
            lab,
            ssh=replace(lab.ssh, config=config, known_hosts=known),
            hosts={},
            witnesses={"hangs": replace(lab.witnesses["witness1"], name="hangs")},
            databases={},
        )
        with acting_on(cluster):
            monkeypatch.setattr(deadlines, "ANSWER", 0.3)
            with pytest.raises(OSError, match=r"hangs: .*SSH: .*(banner|timed out)") as error:
                connect.run(cluster, "hangs", "true", 1)
    assert "\n" not in str(error.value)
    assert capfd.readouterr() == ("", "")
