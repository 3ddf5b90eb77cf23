"""The verification notices an open door."""

from __future__ import annotations

import socket
import ssl
from dataclasses import replace
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.security.identities import OWN, SERVERS, Identity
from standfastctl.connect import authority
from standfastctl.verify import __main__ as verify
from standfastctl.verify import strangers
from standfastctl.verify.strangers import SRVR, heard, let_in
from standfastctl.verify.table import FAILED, PASSED, Result
from tests.unit import snapshots_base as captured
from tests.unit.inventory_base import loaded
from tests.unit.verify_base import lab, server


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A server's identity."""
    signs = authority.of(loaded(tmp_path, "security: {authority: authority}"))
    authority.write(tmp_path / "own", signs.files(Identity("a", "a", "test", "", "127.0.0.1")))
    return tmp_path / "own"


def test_a_server_without_tls_lets_everybody_in() -> None:
    with server(None) as address:
        assert let_in(address, SRVR, None)


def test_a_server_that_asks_for_no_certificate_lets_everybody_in(folder: Path) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / OWN)
    with server(context) as address:
        assert let_in(address, SRVR, folder / SERVERS)
        assert not let_in(address, SRVR, None)
        context.load_verify_locations(folder / SERVERS)
        context.verify_mode = ssl.CERT_REQUIRED
        assert not let_in(address, SRVR, folder / SERVERS)


def test_a_voter_that_waits_for_more_hears_strangers(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch, socket.create_server(("127.0.0.1", 0)) as waits:
        patch.setattr(strangers, "WAITS", 0.05)
        address = f"127.0.0.1:{waits.getsockname()[1]}"
        assert heard(address, None)
    assert not heard(address, None), "nobody is there"
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / OWN)
    context.load_verify_locations(folder / SERVERS)
    context.verify_mode = ssl.CERT_REQUIRED
    with server(context) as address:
        assert not heard(address, folder / SERVERS)
        assert not heard(address, None)


def cause(monkeypatch, outcomes, **changes):
    seen = replace(snapshot(captured.answers("healthy")), **changes)
    monkeypatch.setattr(verify.ask, "everything", MagicMock())
    monkeypatch.setattr(verify, "snapshot", lambda _: seen)
    return verify.shut_out(lab(), [Result("brokers", "answers", "kafka1", one) for one in outcomes])


def test_the_ports_are_named_if_only_a_host_gets_answers(monkeypatch):
    assert "next: open ports 9092 and 2181" in cause(monkeypatch, [FAILED], by="kafka1")
    assert not cause(monkeypatch, [FAILED])
    assert not cause(monkeypatch, [FAILED], by="kafka1", voters={}, brokers={})


@pytest.mark.parametrize("outcomes", [[], [PASSED], [FAILED, PASSED]])
def test_nobody_is_asked_again_unless_every_check_of_the_brokers_failed(monkeypatch, outcomes):
    assert not cause(monkeypatch, outcomes, by="kafka1")
    verify.ask.everything.assert_not_called()
