"""What the collectors' own audits have found: records that a sink lacks, and waiting dead letters.

standfast.common.servers.proofs describes the commits that this reads.
"""

from __future__ import annotations

import json
from collections.abc import Collection

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot


def missing(cluster: Cluster, name: str, seen: Snapshot) -> dict[str, dict[tuple[str, int], int]]:
    """Return how many records each partition of a collector's sink is known to lack, by the host
    of a SQLite file, or under "" for a sink of all hosts.
    """
    topics, apart = cluster.collectors[name].topics, cluster.in_parts(name)
    return {
        host if apart else "": found
        for host, group in cluster.groups_of(name).items()
        if (found := _counts(seen, group, topics, "missing"))
    }


def dead_letters(cluster: Cluster, name: str, seen: Snapshot) -> int:
    """Return how many dead letters of a consumer wait. Each SQLite file notes the same ones."""
    if name not in cluster.collectors:
        return 0
    letters, groups = [cluster.collectors[name].dead_letter], set(cluster.groups_of(name).values())
    return max((n for of in groups for n in _counts(seen, of, letters, "dead").values()), default=0)


def _counts(
    seen: Snapshot, group: str, topics: Collection[str], key: str
) -> dict[tuple[str, int], int]:
    found = {}
    for place, (_, metadata) in seen.offsets.commits.get(f"{group}+audit", {}).items():
        try:
            if place[0] in topics and (count := int(json.loads(metadata)[key])):
                found[place] = count
        except ValueError, TypeError, KeyError:
            continue  # somebody else committed it
    return found
