"""The hosts file's text as a cluster needs it."""

from __future__ import annotations

import re
from collections.abc import Mapping

BEGIN = "# Standfast: the cluster's machines"
END = "# Standfast: end"
REPLACED = "# Standfast replaced: "  # then the line as it was, which `destroy` puts back


def with_machines(text: str, addresses: Mapping[str, str]) -> str:
    """Return `text` with one block that names every machine, in place of any older block.

    The machines' names are removed from all other lines, which would win over the block; other
    names stay. Debian maps a host's own names to 127.0.1.1, so a server that looks itself up would
    bind where no other host reaches it. Those names therefore get the host's address.
    """
    lines = re.sub(rf"{BEGIN}\n.*?{END}\n", "", text, flags=re.DOTALL).splitlines()
    kept = [_changed(line, addresses) for line in lines]
    own = [f"{address} {name}" for name, address in addresses.items()]
    return "\n".join([*kept, BEGIN, *own, END]) + "\n"


def _changed(line: str, addresses: Mapping[str, str]) -> str:
    """A line without the machines' names, and with its first form as a comment if that differs."""
    now, _, was = line.partition(REPLACED)
    new = _without(now, addresses)
    return line if new == now else f"{new} {REPLACED}{was or line}".lstrip()


def _without(line: str, addresses: Mapping[str, str]) -> str:
    """A line without the machines' names; "" where nothing is left of it."""
    entry, sign, comment = line.partition("#")
    address, *names = entry.split() or [""]
    left = [name for name in names if name not in addresses]
    if address == "127.0.1.1":
        short = [name.split(".")[0] for name in names]
        address = next((addresses[name] for name in (*names, *short) if name in addresses), "")
    elif left == names:
        return line
    return " ".join([address, *left, sign + comment]).rstrip() if address and left else ""
