"""Replace one machine's key in the text of a known_hosts file. Pure."""

from __future__ import annotations

import base64
import hashlib
import hmac
from collections.abc import Collection


def renewed(text: str, names: Collection[str], line: str) -> str:
    """Return the file's text with `line` as the machine's key. Old entries for its `names` are
    removed. Other names on such a line keep their key, and lines with a marker stay unchanged.
    """
    kept = []
    for old in text.splitlines():
        field, space, rest = old.partition(" ")
        if not rest or old.startswith(("#", "@")):
            kept.append(old)
            continue
        others = [name for name in field.split(",") if not any(_is(name, n) for n in names)]
        if others:
            kept.append(f"{','.join(others)}{space}{rest}")
    return "\n".join([*kept, line]) + "\n"


def fingerprint(key: str) -> str:
    """Return the fingerprint that ssh shows (SHA256:…) for a key given as "type base64"."""
    digest = hashlib.sha256(base64.b64decode(key.split()[1])).digest()
    return "SHA256:" + base64.b64encode(digest).decode().rstrip("=")


def _is(written: str, name: str) -> bool:
    """Whether the entry `written` is `name`. An entry may be hashed: |1|salt|digest."""
    if not written.startswith("|1|"):
        return written.lower() == name.lower()
    salt, _, digest = written.removeprefix("|1|").partition("|")
    made = hmac.new(base64.b64decode(salt), name.lower().encode(), hashlib.sha1).digest()
    return hmac.compare_digest(base64.b64encode(made).decode(), digest)
