"""Encrypt a backup for a recipient. The recipient's secret key is not needed here."""

from __future__ import annotations

import re
import subprocess

from standfastctl.errors import ToolError

SECONDS = 300.0  # for gpg to find a key, and to encrypt
AGE = ("age1", "ssh-")  # the prefixes of age's recipients
# Only the local keyring counts, and whoever names a key trusts it.
GPG = ("gpg", "--batch", "--quiet", "--no-auto-key-locate", "--disable-dirmngr",
       "--trust-model", "always")  # fmt: skip
KEY_ID = re.compile(r"(?:0x)?([0-9a-f]{8,64})(!?)")  # with "!": this very subkey
USER_ID = re.compile(r"(.*?)(?: \(.*\))? ?<(.*)>")
IMPORT = "age1… and ssh-… keys use age; any other must be in gpg's keyring: gpg --import"


def program(recipient: str) -> str:
    """Return the program for this kind of recipient: "age" or "gpg"."""
    return "age" if recipient.startswith(AGE) else "gpg"


def key_of(recipient: str) -> str:
    """Return age's recipient, or the fingerprint of the one usable key in gpg's keyring that has
    exactly this address, name, user id or key id. gpg itself would take the first key that contains
    the text. Raises OSError with the remedy.
    """
    if program(recipient) == "age":
        return recipient
    done = _run(
        [*GPG, "--with-colons", "--with-subkey-fingerprint", "--list-keys", "--", recipient]
    )
    keys = re.split(rb"(?m)^(?=pub:)", done.stdout)[1:]
    found = [key for listing in keys if (key := _matching(listing, recipient))]
    if len(found) > 1:
        raise ToolError(f"gpg has several keys for {recipient!r}: name one of {', '.join(found)}")
    if not found:
        what = f"gpg has no valid key for exactly {recipient!r}"
        if keys:
            raise ToolError(f"{what}: give a whole address or a fingerprint of gpg --list-keys")
        raise ToolError(f"{what}: {_said(done)}; {IMPORT}")
    return found[0]


def encrypted(content: bytes, recipient: str) -> bytes:
    """Encrypt `content` for the recipient. Raises OSError with the remedy."""
    name = program(recipient)
    start = GPG if name == "gpg" else (name,)
    done = _run([*start, "--encrypt", "--recipient", key_of(recipient)], content)
    if done.returncode or not done.stdout:
        raise ToolError(f"{name} cannot encrypt for {recipient!r}: {_said(done)}; {IMPORT}")
    return done.stdout


def _matching(listing: bytes, recipient: str) -> str:
    """Return the fingerprint of a key if it can encrypt and is the recipient's, or else "".
    `listing` is its part of --with-colons, which GnuPG's doc/DETAILS describes.
    """
    rows = [line.split(b":") for line in listing.splitlines()]
    if b"E" not in rows[0][11] or b"D" in rows[0][11]:  # expired, revoked, for signing, or disabled
        return ""
    fingerprints = [row[9].decode() for row in rows if row[0] == b"fpr"]
    wanted = recipient.casefold().strip()
    if number := KEY_ID.fullmatch(wanted.replace(" ", "")):
        for one in fingerprints:
            if one.lower().endswith(number[1]):
                return f"{one}!" if number[2] else fingerprints[0]
    for row in rows:
        if row[0] == b"uid" and row[1] not in (b"r", b"e"):
            plain = re.sub(rb"\\x(..)", lambda code: bytes.fromhex(code[1].decode()), row[9])
            whole = plain.decode("utf-8", "replace").casefold()
            name, address = parts.groups() if (parts := USER_ID.fullmatch(whole)) else ("", whole)
            # A stranger's key may have the wanted address as its name.
            if wanted in (whole, f"={whole}", address, f"<{address}>", "@" not in name and name):
                return fingerprints[0]
    return ""


def _run(command: list[str], content: bytes = b"") -> subprocess.CompletedProcess[bytes]:
    name = command[0]
    try:
        return subprocess.run(command, input=content, capture_output=True, timeout=SECONDS)
    except FileNotFoundError:
        raise ToolError(f"{name} is not installed here: apt-get install {name}") from None
    except subprocess.TimeoutExpired:
        raise ToolError(f"{name} did not finish within {SECONDS:.0f} s") from None


def _said(done: subprocess.CompletedProcess[bytes]) -> str:
    return " ".join(done.stderr.decode("utf-8", "replace").split())
