"""The verification notices an open door."""

from __future__ import annotations

import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from standfastctl.cluster.security.identities import OWN, SERVERS, Identity
from standfastctl.connect import authority
from standfastctl.verify import strangers
from standfastctl.verify.strangers import SRVR, heard, let_in
from tests.unit.inventory_base import loaded


@contextmanager
def server(context: ssl.SSLContext | None) -> Iterator[str]:
    """Answers everybody whom its TLS lets in; without TLS everybody."""
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def serve() -> None:
            with suppress(OSError):
                while True:
                    sock, _ = listener.accept()
                    with suppress(OSError), sock:
                        one = context.wrap_socket(sock, server_side=True) if context else sock
                        one.sendall(one.recv(100))

        threading.Thread(target=serve, daemon=True).start()
        yield f"127.0.0.1:{listener.getsockname()[1]}"
        listener.shutdown(socket.SHUT_RDWR)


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
