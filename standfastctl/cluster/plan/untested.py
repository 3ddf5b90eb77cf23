"""Warnings of a Kafka that is newer than this release of Standfast. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.observed import in_use
from standfastctl.cluster.observed.seen import Registry
from standfastctl.cluster.settings.protocol import SHIPPED
from standfastctl.cluster.words import listed


def notes(sets: Mapping[str, Sequence[FileSet]], registry: Registry) -> list[str]:
    """Return a warning of a newer archive, and one of metadata records that Standfast skips."""
    kafkas = (in_use.kafka(one.files) for of in sets.values() for one in of)
    version = next((kafka.version for kafka in kafkas if kafka), "")
    numbers, found = tuple(map(int, re.findall(r"\d+", version)[:3])), []
    if numbers and numbers > (ours := SHIPPED.get(numbers[0], numbers)):
        tested = ".".join(map(str, ours))
        found.append(
            f"warning: Kafka {version} is newer than {tested}, with which the gates and guardians "
            "were tested, and its archive may have an older Netty, lz4 or snappy than "
            f"Standfast's: set build/dist/kafka-{tested}.tar as kafka.archive, or upgrade "
            "Standfast"
        )
    if registry.unknown:
        found.append(
            f"warning: the metadata log has records of type {listed(map(str, registry.unknown))}, "
            "which the gates and guardians do not know and skip: upgrade Standfast"
        )
    return found
