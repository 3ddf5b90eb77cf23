"""The folder of an application on another machine: its identity, and all that is made from it.

Settings and PKCS12 stores hold copies of the key and the certificates. So every command that
changes an application's identity does it here.
"""

from __future__ import annotations

import os
import secrets
import sys
from collections.abc import Mapping
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import pkcs12

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.renewal.certificates import beside
from standfastctl.cluster.security.identities import MONITORING, OWN, application
from standfastctl.connect import authority
from standfastctl.errors import RefusedError
from standfastctl.tasks.identity import settings

KEYSTORE, TRUSTSTORE = "keystore.p12", "truststore.p12"
PASSWORD = "pkcs12.password"  # of both stores; while this file exists, they are kept up to date


def write(cluster: Cluster, name: str, renew: bool = False, stores: bool = False) -> Path:
    """Bring an application's folder up to date, and return it. Its certificate is renewed if that
    is due, or with `renew`. `stores` adds PKCS12 stores for good. Raises OSError.
    """
    signs, identity = authority.load(cluster), application(cluster, name)
    folder = signs.folder_of(name)
    client = settings.client(cluster, name)  # an unreadable password changes nothing
    if client.password:
        authority.write(folder, beside(identity, signs.certificates))
        _withdraw_key(name, folder)
    elif renew:
        authority.write(folder, signs.files(identity))
    else:
        signs.kept(identity)
    if stores and not (folder / PASSWORD).exists():
        authority.write(folder, {PASSWORD: f"{secrets.token_hex(16)}\n"})
    # An earlier release's folder may be read-only. Without settings it has none that are stale.
    if os.access(folder, os.W_OK) or (folder / settings.JAVA).exists():
        authority.write(folder, _changes(cluster, client, folder))
    return folder


def stale(cluster: Cluster, name: str) -> list[str]:
    """Return the files that no longer fit an application's identity, as after an interrupted
    renewal, or the inventory. Raises OSError.
    """
    folder = authority.load(cluster).folder_of(name)
    changes = _changes(cluster, settings.client(cluster, name), folder)
    return [file for file in changes if (folder / file).exists()]


def _withdraw_key(name: str, folder: Path) -> None:
    """Delete the key of an application that has moved to a password: it is a second login."""
    if (folder / OWN).exists():
        (folder / KEYSTORE).unlink(missing_ok=True)
        (folder / OWN).unlink()
        print(
            f"standfast: {name} has a password now, so its key was deleted from {folder}. "
            "Copies of the key keep their ACLs until you remove those: standfastctl plan says how",
            file=sys.stderr,
        )


def _changes(cluster: Cluster, client: settings.Client, folder: Path) -> dict[str, str | bytes]:
    """The settings and stores that a folder lacks, or has with other content."""
    names = [*application(cluster, client.name).believed, *([OWN] * (folder / OWN).exists())]
    pems = {name: (folder / name).read_text("ascii", "ignore") for name in names}
    texts = {} if client.name == MONITORING else settings.files(client, pems)
    found: dict[str, str | bytes] = {
        name: text for name, text in texts.items() if _read(folder / name) != text.encode()
    }
    if (folder / PASSWORD).exists():
        try:
            found |= _stores(client.name, folder, pems)
        except (TypeError, ValueError) as error:
            what = f"{folder}: no PKCS12 store can be made of its files ({error})"
            raise RefusedError(what, f"standfastctl renew --identity={client.name}") from None
    return found


def _stores(alias: str, folder: Path, pems: Mapping[str, str]) -> dict[str, bytes]:
    """The stores that are missing or outdated. They are salted, so their contents are compared."""
    password = _read(folder / PASSWORD).strip()
    if not (password.isascii() and password.decode().isprintable() and password):
        raise RefusedError(
            f"{folder / PASSWORD} must hold one line of ASCII, as Java takes no other password",
            f"correct it, or delete it and run standfastctl identity {alias} --pkcs12",
        )
    encrypted, found = serialization.BestAvailableEncryption(password), {}
    trust = "".join(text for name, text in pems.items() if name != OWN)
    trusted = list(dict.fromkeys(x509.load_pem_x509_certificates(trust.encode())))
    if _certificates(folder / TRUSTSTORE, password) != set(trusted):
        named = [pkcs12.PKCS12Certificate(one, b"ca-%d" % n) for n, one in enumerate(trusted)]
        # Java ignores a certificate that lacks the attribute which this function sets.
        found[TRUSTSTORE] = pkcs12.serialize_java_truststore(named, encrypted)
    if OWN in pems:
        own = x509.load_pem_x509_certificate(pems[OWN].encode())
        if _certificates(folder / KEYSTORE, password) != {own}:
            key = serialization.load_pem_private_key(pems[OWN].encode(), None)
            assert isinstance(key, ec.EllipticCurvePrivateKey)
            made = pkcs12.serialize_key_and_certificates(alias.encode(), key, own, None, encrypted)
            found[KEYSTORE] = made
    return found


def _certificates(store: Path, password: bytes) -> set[x509.Certificate]:
    """The certificates in a store; none if it cannot be opened."""
    try:
        _, own, others = pkcs12.load_key_and_certificates(_read(store), password)
    except ValueError:
        return set()
    return {own, *others} if own else set(others)


def _read(file: Path) -> bytes:
    return file.read_bytes() if file.exists() else b""
