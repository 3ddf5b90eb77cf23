"""Decide whether an identity's certificate must be renewed."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from standfastctl.cluster.networking import is_address
from standfastctl.cluster.security.identities import APPLICATIONS, CLUSTER, OWN, Identity

LIFE = timedelta(days=365)
LEFT = LIFE / 3  # a deploy renews a certificate with less time left
AUTHORITIES = (CLUSTER, APPLICATIONS)
NEXT = "next"  # the folder of the authorities that take over, inside that of the old ones
LOST = "lost"  # the folder with the certificates of authorities whose keys are lost
PEM = re.compile(r"-+BEGIN CERTIFICATE-+[^-]+-+END CERTIFICATE-+\n")


def authorities(folder: Path) -> dict[str, str]:
    """Return the signing authorities' certificates, as PEM by name. During a succession the one
    that does not sign is trusted too, under a name such as "other cluster". The servers keep their
    certificates of a lost authority, such as "lost cluster-1", until it is retired. Raises OSError.
    """
    found = {}
    both = (folder, folder / NEXT) if (folder / NEXT / "believed").exists() else (folder,)
    for name in AUTHORITIES:
        for place in both:
            text = (place / f"{name}.crt").read_text("ascii", "ignore").strip()
            found[name if place == signing(folder, name) else f"other {name}"] = f"{text}\n"
        kept = name == CLUSTER and not (folder / LOST / f"{name}.signs").exists()
        for file in sorted(folder.glob(f"{LOST}/{name}-*.crt")):
            found[f"{LOST if kept else 'other'} {file.stem}"] = file.read_text("ascii", "ignore")
    return found


def signing(folder: Path, name: str) -> Path:
    """The folder with the key and certificate that sign as this authority now."""
    return folder / NEXT if (folder / NEXT / f"{name}.signs").exists() else folder


def due(
    wanted: Iterable[Identity],
    there: Mapping[str, Mapping[str, str]],
    authorities: Mapping[str, str],
    now: datetime,
) -> dict[Identity, str]:
    """Return the identities that a machine lacks or must renew, each with the reason. `there` has
    the files of its present identities, by name.
    """
    judged = {one: wrong(one, there.get(one.name, {}), authorities, now) for one in wanted}
    return {one: why for one, why in judged.items() if why}


def wrong(
    identity: Identity, files: Mapping[str, str], authorities: Mapping[str, str], now: datetime
) -> str:
    """Why an identity has to be made anew, "" where it need not. `files` are those of its folder,
    without the key; `authorities` are the certificates of the authorities by name.
    """
    if not files.get(OWN):
        return "is missing"
    if (found := loaded(files[OWN])) is None:
        return "cannot be read"
    may = (identity.authority, f"{LOST} {identity.authority}")
    if not any(signed_by(found, pem) for name, pem in authorities.items() if name.startswith(may)):
        return "is signed by another authority"
    if found.subject.rfc4514_string() != identity.subject:
        return f"is that of {found.subject.rfc4514_string()}, should be {identity.subject}"
    if why := misnamed(identity, found):
        return why
    if found.not_valid_after_utc - now < LEFT:
        return f"expires on {found.not_valid_after_utc:%Y-%m-%d}"
    if any(files.get(name) != text for name, text in beside(identity, authorities).items()):
        return "trusts other authorities"
    return ""


def misnamed(identity: Identity, found: x509.Certificate) -> str:
    """How a certificate's addresses and DNS names differ from an identity's; "" if they fit."""
    held, wanted = alt_names(found), identity.alt_names
    lacking = {identity.address, *(identity.names or ())} - {"", *held}
    extra = set(held) - {*wanted, identity.common}  # some authorities repeat the CN as a name
    if identity.names is None:
        extra = set(filter(is_address, extra))
    if lacking or extra:
        return f"is for {', '.join(held) or 'no address'}, should be {', '.join(wanted)}"
    return ""


def ended(there: Mapping[str, Mapping[str, str]], now: datetime) -> list[str]:
    """Return a machine's identities whose certificates have expired; `there` is as for `due`.
    Unreadable certificates are not listed: a deploy renews them.
    """
    found = {name: loaded(files.get(OWN, "")) for name, files in there.items()}
    return [name for name, own in found.items() if own and own.not_valid_after_utc <= now]


def foreign(files: Mapping[str, str], authorities: Mapping[str, str]) -> bool:
    """Whether an identity has a readable certificate that none of the authorities signed."""
    found = loaded(files.get(OWN, ""))
    return found is not None and not any(signed_by(found, one) for one in authorities.values())


def loaded(pem: str) -> x509.Certificate | None:
    """The first certificate in a PEM text; None where it has none that can be read."""
    try:
        return x509.load_pem_x509_certificate(pem.encode())
    except ValueError:
        return None


def key_id(pem: str) -> str:
    """Identify the key of the first certificate in a PEM text; "" if there is none."""
    if (found := loaded(pem)) is None:
        return ""
    key = found.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return hashlib.sha256(key).hexdigest()[:32]


def expires_first(pem: str) -> x509.Certificate | None:
    """The certificate in a chain that expires first; None if it has none that can be read."""
    chain = filter(None, map(loaded, PEM.findall(f"{pem}\n")))
    return min(chain, key=lambda one: one.not_valid_after_utc, default=None)


def rootless(pem: str) -> bool:
    """Whether a chain fails to lead to a self-signed root, without which librdkafka refuses it."""
    chain = {text: own for text in PEM.findall(f"{pem}\n") if (own := loaded(text))}
    reached = list(chain)[:1]
    for text in reached:
        if signed_by(chain[text], text):
            return False
        reached += [by for by in chain if by not in reached and signed_by(chain[text], by)]
    return True


def beside(identity: Identity, authorities: Mapping[str, str]) -> dict[str, str]:
    """Return the trust files beside an identity's key, by name.

    A company's authority comes with its chain. Clients get the whole chain, since librdkafka wants
    a root. Servers get only the first certificate, or they would admit all that the root signs.
    """

    def of(name: str) -> Iterable[str]:
        for text in sorted({pem for role, pem in authorities.items() if name in role}):
            yield from PEM.findall(text)[: 1 if identity.address else None]

    return {
        file: "".join(pem for name in names for pem in of(name))
        for file, names in identity.believed.items()
    }


def signed_by(found: x509.Certificate, authority: str) -> bool:
    """Whether `authority` (its certificate as PEM) signed the certificate `found`."""
    try:
        found.verify_directly_issued_by(x509.load_pem_x509_certificate(authority.encode()))
    except ValueError, TypeError, InvalidSignature:
        return False
    return True


def alt_names(found: x509.Certificate) -> list[str]:
    """The addresses and the DNS names that a certificate is for."""
    try:
        names = found.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return []
    kinds = (x509.IPAddress, x509.DNSName)
    return [str(one.value).lower() for one in names if isinstance(one, kinds)]
