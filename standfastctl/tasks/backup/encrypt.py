"""Encrypt a backup for a recipient. The recipient's secret key is not needed here."""

from __future__ import annotations

import subprocess

from standfastctl.errors import ToolError

SECONDS = 300.0  # for gpg to find a key, and to encrypt
AGE = ("age1", "ssh-")  # the prefixes of age's recipients


def program(recipient: str) -> str:
    """Return the program for this kind of recipient: "age" or "gpg"."""
    return "age" if recipient.startswith(AGE) else "gpg"


def encrypted(content: bytes, recipient: str) -> bytes:
    """Encrypt `content` for the recipient. Raises OSError with the remedy."""
    name = program(recipient)
    command = {
        "age": ["age", "--encrypt", "--recipient", recipient],
        # Whoever names a recipient trusts the key.
        "gpg": ["gpg", "--batch", "--quiet", "--trust-model", "always",
                "--encrypt", "--recipient", recipient],
    }[name]  # fmt: skip
    try:
        done = subprocess.run(command, input=content, capture_output=True, timeout=SECONDS)
    except FileNotFoundError:
        raise ToolError(f"{name} is not installed here: apt-get install {name}") from None
    except subprocess.TimeoutExpired:
        raise ToolError(f"{name} did not end within {SECONDS:.0f} s") from None
    if done.returncode or not done.stdout:
        said = " ".join(done.stderr.decode("utf-8", "replace").split())
        keys = "an age1… or ssh-… key is age's; gpg has to know any other: gpg --import"
        raise ToolError(f"{name} does not encrypt for {recipient!r}: {said}; {keys}")
    return done.stdout
