"""Find the sets and archives that a machine no longer needs.

Each service keeps its running, staged, current and good sets, and the newest of its other sets; a
consumer also its previous one. An archive stays as long as a kept set names it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from standfastctl.cluster.files.layout import SETS

MORE = 1  # sets of each service that are kept beside those that it uses


def stale(left: Mapping[str, Any]) -> list[str]:
    """Return the folders to remove. `left` is the output of tasks/roll/left.py: the sets in use by
    service, all sets with their times and archives, all archives, and the linked archives.
    """
    used = {(service, name) for service, names in left["used"].items() for name in names}
    kept, gone = [], []
    others: dict[str, int] = {}
    for one in sorted(left["sets"], key=lambda s: -s["at"]):
        service, name = one["service"], one["name"]
        if (service, name) not in used:
            others[service] = others.get(service, 0) + 1
        if (service, name) in used or others[service] <= MORE:
            kept.append(one)
        else:
            gone.append(f"{SETS}/{service}/{name}")
    # If a set in use is gone from the disk, its archives are unknown: keep every archive.
    if used - {(one["service"], one["name"]) for one in kept}:
        return gone
    named = {path for one in kept for path in one["archives"]} | set(left["linked"])
    return gone + [path for path in left["archives"] if path not in named]
