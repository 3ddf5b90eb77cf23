"""When certificates expire, read with the standard library alone; and the feed's warning."""

from __future__ import annotations

import re
import ssl
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from standfast import clients

PEM = re.compile(r"-+BEGIN CERTIFICATE-+[^-]+-+END CERTIFICATE-+")
# X.509's Validity in DER: two times, each a UTCTime or a GeneralizedTime. The group is notAfter.
VALIDITY = re.compile(rb"\x30[\x1e\x20\x22](?:(?:\x17\x0d|\x18\x0f)(\d{12,14})Z){2}")
DAY, SOON = 86_400, 30  # seconds; days


def earliest(paths: Iterable[Path]) -> float | None:
    """The first expiry (Unix seconds) among the readable certificates in these files, or None."""
    found = []
    for path in paths:
        with suppress(OSError, ValueError):
            for pem in PEM.findall(path.read_text("ascii", "replace")):
                if (at := not_after(ssl.PEM_cert_to_DER_cert(pem))) is not None:
                    found.append(at)
    return min(found, default=None)


def not_after(certificate: bytes) -> float | None:
    """The expiry (Unix seconds) of a certificate in DER, or None. Raises ValueError."""
    if not (valid := VALIDITY.search(certificate)):
        return None
    at = valid[1].decode()
    at = at if len(at) == 14 else ("20" if at < "50" else "19") + at
    return datetime.strptime(f"{at}Z", "%Y%m%d%H%M%S%z").timestamp()


class Expiry:
    """The expiry of the identity that a client starts with: librdkafka reads its files once.

    `at` is in Unix seconds, and None without an identity.
    """

    def __init__(self, bootstrap: Sequence[str]) -> None:
        self._folder = folder = clients.identity(",".join(bootstrap))
        self.at = earliest([folder / clients.OWN, folder / clients.SERVERS]) if folder else None
        self._next = 0.0

    def warn(self) -> None:
        """Log a warning, once a day, from SOON days before the expiry."""
        if self.at is None or (now := time.time()) < max(self._next, self.at - SOON * DAY):
            return
        self._next = now + DAY
        clients.log("feed").warning(
            "certificates in %s are valid until %s: "
            "install the folder of `standfastctl identity`, and "
            "restart", self._folder, time.strftime("%F %R UTC", time.gmtime(self.at)),
        )  # fmt: skip
