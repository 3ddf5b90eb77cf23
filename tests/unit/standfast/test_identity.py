"""Who a program is, and which servers it believes."""

from __future__ import annotations

import os
import pwd
import ssl
from dataclasses import replace
from pathlib import Path

import pytest

from standfast import clients
from standfast.errors import UserError
from standfastctl.cluster.model import Cluster, Security
from standfastctl.cluster.security.identities import OWN, SERVERS, Identity, operator
from standfastctl.connect import authority
from tests.unit.inventory_base import loaded
from tests.unit.verify_base import server

HERE = Identity("a", "a", "test", "", "127.0.0.1")


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    """Its operator runs the test."""
    found = loaded(tmp_path, "security: {authority: authority}")
    monkeypatch.setenv(clients.IDENTITY, str(authority.operator(found)))
    return found


def answer(cluster: Cluster, folder: Path, identity: Identity) -> bytes:
    """What a server with this identity answers."""
    authority.write(folder, authority.of(cluster).files(identity))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / OWN)
    context.load_verify_locations(folder / SERVERS)
    with server(context) as address, clients.connection(address, 5) as sock:
        sock.sendall(b"who?")
        return sock.recv(10)


def test_a_server_of_the_cluster_is_believed(cluster: Cluster, tmp_path: Path) -> None:
    assert answer(cluster, tmp_path / "own", HERE) == b"who?"


def test_a_server_with_the_certificate_of_another_address_is_not(
    cluster: Cluster, tmp_path: Path
) -> None:
    with pytest.raises(ssl.SSLCertVerificationError, match="IP address mismatch"):
        answer(cluster, tmp_path / "own", replace(HERE, address="127.0.0.2"))


def test_a_server_of_another_authority_is_not(cluster: Cluster, tmp_path: Path) -> None:
    other = replace(cluster, security=Security(tmp_path / "other"))
    with pytest.raises(ssl.SSLCertVerificationError, match="certificate verify failed"):
        answer(other, tmp_path / "own", HERE)


def test_a_certificate_that_is_for_clients_alone_is_no_servers(
    cluster: Cluster, tmp_path: Path
) -> None:
    with pytest.raises(ssl.SSLCertVerificationError, match="certificate purpose"):
        answer(cluster, tmp_path / "own", operator(cluster))


def test_a_renewal_between_reading_the_certificate_and_its_key_is_no_error(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    own, load = authority.operator(cluster) / OWN, ssl.SSLContext.load_cert_chain
    renewed = tmp_path / "renewed"
    authority.write(renewed, authority.of(cluster).files(operator(cluster)))

    def torn(context: ssl.SSLContext, file: Path) -> None:
        if file != own or not (renewed / OWN).exists():
            return load(context, file)
        old = own.rename(tmp_path / "old.pem")
        return load(context, old, (renewed / OWN).rename(own))

    monkeypatch.setattr(ssl.SSLContext, "load_cert_chain", torn)
    assert answer(cluster, tmp_path / "own", HERE) == b"who?"
    assert (tmp_path / "old.pem").exists()


def test_a_program_is_who_the_environment_says_or_else_its_user(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(clients, "IDENTITIES", tmp_path)
    monkeypatch.delenv(clients.IDENTITY, raising=False)
    assert clients.identity() is None
    mine = tmp_path / pwd.getpwuid(os.geteuid()).pw_name
    mine.mkdir()
    assert clients.identity() == mine
    monkeypatch.setenv(clients.IDENTITY, "/elsewhere")
    assert clients.identity() == Path("/elsewhere")
    monkeypatch.setenv(clients.IDENTITY, "")
    assert clients.identity() is None


def test_a_folder_without_an_identity_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(clients.IDENTITY, "/nowhere")
    with pytest.raises(UserError, match="/nowhere: holds no identity that can be used"):
        clients.connection("127.0.0.1:1", 1)
