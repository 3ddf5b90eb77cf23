"""After healing: do the three copies of each partition, and the voters' trees, hold the same?

Only topics without compaction are compared. Each broker cleans a compacted topic
(__consumer_offsets) in its own time: its copies differ in their batches, and not in what they say.
Each also empties the SQLite sinks' copy topics by its own clock, so only what is left is compared.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from standfast.records import COPY_TOPICS
from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.model import Cluster
from standfastctl.demo.digests import Copies, digests
from standfastctl.demo.voters import voters_of
from standfastctl.queries import ask

TRIES = 4


def compare(cluster: Cluster) -> dict[str, Any]:
    """Compare the replicas and the voters' trees. Raises OSError if a host cannot be asked.

    Returns {"partitions": {partition: {host: {first, end, digest, damage}}}, "differences":
    [sentence], "skipped": {topic: why}, "trees": {voter: digest}, "tree_differences": [sentence]}.
    """
    topics, skipped = _topics(cluster)
    wanted: dict[str, tuple[int, int | None]] = dict.fromkeys(topics, (0, None))
    for _ in range(TRIES):
        copies = digests(cluster, cluster.hosts, DATA, wanted)
        found = differences(copies, topics)
        if not found:
            break
        # Retention may have deleted on one host first, and a follower's last batch be on its way.
        wanted = {name: common(copies[name].values()) for name in topics}
        time.sleep(3)
    found += beginnings(copies)
    trees, unlike = voters_of(cluster).compare()
    return {
        "partitions": copies,
        "differences": found,
        "skipped": skipped,
        "trees": trees,
        "tree_differences": unlike,
    }


def common(copies: Any) -> tuple[int, int | None]:
    """The offsets that all copies should hold: from the latest beginning to the earliest end."""
    there = [copy for copy in copies if copy["first"] is not None]
    if not there:
        return 0, None
    return max(copy["first"] for copy in there), min(copy["end"] for copy in there)


def differences(copies: Copies, replicas: Mapping[str, int]) -> list[str]:
    """Return a sentence for each difference. `replicas`: each partition's number of copies."""
    found = []
    for name, of in copies.items():
        there = {host: copy for host, copy in of.items() if copy["first"] is not None}
        found += [f"{name} on {host}: {c['damage']}" for host, c in of.items() if c["damage"]]
        if there and len(there) != replicas[name] and not name.startswith(COPY_TOPICS):
            found.append(f"{name}: {len(there)} of {replicas[name]} copies hold records")
        for what in ("end", "digest"):
            values = {host: copy[what] for host, copy in there.items()}
            if len(set(values.values())) > 1:
                said = ", ".join(f"{host} {str(v)[:12]}" for host, v in sorted(values.items()))
                found.append(f"{name}: the copies differ in their {what}: {said}")
                break
    return found


def beginnings(copies: Copies) -> list[str]:
    """Report copies that begin at different offsets, which `common` leaves out of the comparison.

    Retention causes this until its next check on each host; a lost head causes it for ever.
    """
    found = []
    for name, of in copies.items():
        first = {host: copy["first"] for host, copy in of.items() if copy["first"] is not None}
        if len(set(first.values())) > 1 and not name.startswith(COPY_TOPICS):
            said = ", ".join(f"{host} {offset}" for host, offset in sorted(first.items()))
            found.append(f"{name}: the copies begin at different offsets: {said}")
    return found


def _topics(cluster: Cluster) -> tuple[dict[str, int], dict[str, str]]:
    """The partitions to compare, each with how many copies it has; and what is not compared."""
    answer = ask.topics(cluster)
    if "complaint" in answer or answer["unset"]:
        raise OSError(f"the topics: {answer.get('complaint') or answer['unset']}")
    wanted, skipped = {}, {}
    for name, topic in answer["topics"].items():
        if "compact" in topic["settings"].get("cleanup.policy", ""):
            skipped[name] = "compacted: each broker cleans it in its own time"
            continue
        for number, (_, replicas, _) in enumerate(topic["partitions"]):
            wanted[f"{name}-{number}"] = len(replicas)
    return wanted, skipped
