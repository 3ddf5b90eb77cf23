"""The file in which a host's guardian names the dead hosts to the consumers beside it: those whose
broker has no session, and whose machine is silent.
"""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from standfast.common.metrics.text import write

if TYPE_CHECKING:
    from collections.abc import Iterable

FILE = Path("/run/standfast/guardian/dead-hosts")
LAST_STAND = FILE.with_name("last-stand.json")  # exists while min ISR is lowered


def publish(brokers: Iterable[str]) -> bool:
    """Replace the list of brokers ("host:port"), and return whether it was written.
    Does nothing outside a systemd unit.
    """
    if home := os.environ.get("RUNTIME_DIRECTORY"):
        return write(Path(home, FILE.name), "\n".join(brokers))
    return False


def read() -> set[str]:
    """Return the brokers; none while no guardian runs."""
    with suppress(OSError):
        return set(FILE.read_text().split())
    return set()
