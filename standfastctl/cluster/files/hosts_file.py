"""The hosts file's text as a cluster needs it."""

from __future__ import annotations

import re
from collections.abc import Mapping

BEGIN = "# Standfast: the cluster's machines"
END = "# Standfast: end"


def with_machines(text: str, addresses: Mapping[str, str]) -> str:
    """Return `text` with one block that names every machine, in place of any older block.

    The machines' names are removed from all other lines, which would win over the block; other
    names stay. Debian maps a host's own names to 127.0.1.1, so a server that looks itself up would
    bind where no other host reaches it. Those names therefore get the host's address.
    """
    lines = re.sub(rf"{BEGIN}\n.*?{END}\n", "", text, flags=re.DOTALL).splitlines()
    kept = [one for line in lines if (one := _without(line, addresses)) is not None]
    own = [f"{address} {name}" for name, address in addresses.items()]
    return "\n".join([*kept, BEGIN, *own, END]) + "\n"


def _without(line: str, addresses: Mapping[str, str]) -> str | None:
    """A line without the machines' names; None where nothing is left of it."""
    entry, sign, comment = line.partition("#")
    address, *names = entry.split() or [""]
    left = [name for name in names if name not in addresses]
    if address == "127.0.1.1":
        short = [name.split(".")[0] for name in names]
        address = next((addresses[name] for name in (*names, *short) if name in addresses), "")
    elif left == names:
        return line
    return " ".join([address, *left, sign + comment]).rstrip() if address and left else None
