"""Which certificate each server of a machine shows. Sent over SSH, and run by the machine's own
Python as root; needs nothing but the standard library.

argv: the places, "address:port". Prints JSON by place: {"certificate": PEM}, even if the
certificate has expired, or {"complaint": why there is none}.
"""

from __future__ import annotations

import json
import socket
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

OWN = Path("/etc/standfast/identity/root/identity.pem")
PATIENCE = 5.0  # seconds for an answer


def shown(place: str, own: Path = OWN, patience: float = PATIENCE) -> dict[str, str]:
    """What one server shows."""
    host, _, port = place.rpartition(":")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # No verification: the certificate is only read, and no data is sent to the server.
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    try:
        if own.exists():  # a server logs clients that have no certificate
            context.load_cert_chain(own)
        with (
            socket.create_connection((host, int(port)), patience) as plain,
            context.wrap_socket(plain) as secured,
        ):
            certificate = secured.getpeercert(binary_form=True)
    except OSError as error:
        return {"complaint": error.strerror or str(error)}
    return {"certificate": ssl.DER_cert_to_PEM_cert(certificate or b"")}


def main(places: list[str]) -> None:
    """Ask all servers at once, and print their certificates."""
    with ThreadPoolExecutor(max_workers=max(1, len(places))) as pool:
        print(json.dumps(dict(zip(places, pool.map(shown, places), strict=True))))


if __name__ == "__main__":
    main(sys.argv[1:])
