"""A company's own authorities: a root, two below it, and a command that signs. All by openssl."""

from __future__ import annotations

import subprocess
from pathlib import Path

MAKE = """
new() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 999 "$@"; }
new -subj /CN=root -keyout root.key -out root.crt
for name in cluster applications; do
  new -subj "/CN=company $name" -CA root.crt -CAkey root.key -keyout $name.key -out $name.crt \\
    -addext keyUsage=critical,keyCertSign
  cat $name.crt root.crt > "$0/$name.crt"
done
"""
SIGN = (
    'openssl x509 -req -copy_extensions copy -days "$STANDFAST_DAYS" -extfile "$0/extensions"'
    ' -CA "$STANDFAST_ISSUER" -CAkey "$0/$STANDFAST_AUTHORITY.key" "$@" 2>/dev/null'
)


def company(own: Path, folder: Path) -> tuple[str, ...]:
    """Put their certificates into `folder`; the keys stay in `own`. Returns the command."""
    for place in (own, folder):
        place.mkdir(parents=True)
    (own / "extensions").write_text("extendedKeyUsage=serverAuth,clientAuth\n")
    subprocess.run(["sh", "-ec", MAKE, folder], cwd=own, check=True, capture_output=True)
    return ("sh", "-c", SIGN, str(own))
