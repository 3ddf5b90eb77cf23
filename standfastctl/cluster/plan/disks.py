"""Which cluster id a KRaft cluster's new disks get, and whether its quorum may begin. Pure.

`seen` has the nodes that were asked. Any other node is down, and may hold anything.
"""

from __future__ import annotations

import base64
import uuid
from collections.abc import Mapping
from dataclasses import dataclass

from standfastctl.cluster.files.layout import DATA, METADATA
from standfastctl.cluster.model import Cluster, Phase
from standfastctl.cluster.words import listed

STATUS = "standfastctl status shows the command that recovers them"


@dataclass(frozen=True)
class Disks:
    """`controller` and `broker` are the cluster ids that a machine's disks are formatted for, or
    "". `has_log`: its controller holds metadata. `has_kafka`: its broker's directory is not empty.
    """

    controller: str = ""
    broker: str = ""
    has_log: bool = False
    has_kafka: bool = False


def new_id() -> str:
    """A random cluster id in Kafka's form, without a dash: tools would take it for an option."""
    while "-" in (found := base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")):
        pass
    return found


def may_begin(cluster: Cluster, seen: Mapping[str, Disks]) -> bool:
    """Whether controllers may be formatted without asking the others: only if every node was
    asked, and none holds metadata or a broker's data.

    Raises ValueError if a majority of the voters is empty in a cluster that has begun. They could
    elect a leader with an empty log, and the brokers would put all their replicas aside.
    """
    down = [name for name in cluster.nodes if name not in seen]
    logs = [name for name, one in seen.items() if one.has_log]
    copies = cluster.phase == Phase.CONTROLLERS  # this quorum will get its topics from ZooKeeper
    brokers = [name for name, one in seen.items() if one.has_kafka and not copies]
    if not (down or logs or brokers):
        return True
    empty = [name for name in cluster.voters if name in seen and name not in logs]
    if 2 * len(empty) < len(cluster.voters):
        return False
    if not (down or brokers) and all(seen[name].controller for name in empty):
        return False  # a first deploy that ended during the first election
    if logs:
        raise ValueError(
            f"the controllers of {listed(empty)} hold no metadata, unlike {listed(logs)}: a "
            f"leader can be elected safely only by a majority that holds it; {STATUS}"
        )
    if down:
        raise ValueError(
            f"no reachable controller holds metadata, and {listed(down)} may hold the cluster's "
            "data: deploy with every machine up. If they are lost, standfastctl status shows how "
            "to recover"
        )
    raise ValueError(
        f"no controller holds metadata, but Kafka has data on {listed(brokers)}: an empty quorum "
        "would know none of its topics. standfastctl restore recovers them; only if you no longer "
        f"need the records, move {DATA} away on every host"
    )


def cluster_id(cluster: Cluster, seen: Mapping[str, Disks], new: str = "") -> str:
    """Return the id that the disks hold, or else `new`. Raises ValueError if they hold several, or
    if there is none at all.
    """
    held: dict[str, list[str]] = {}
    for name, one in seen.items():
        if one.controller and name in cluster.voters:
            held.setdefault(one.controller, []).append(f"{name}:{METADATA}")
        if one.broker and name in cluster.hosts:
            held.setdefault(one.broker, []).append(f"{name}:{DATA}")
    if len(held) > 1:
        each = "; ".join(f"{one} on {listed(places)}" for one, places in held.items())
        raise ValueError(
            f"the disks are formatted for different clusters ({each}): move away the directories "
            "that belong to another cluster"
        )
    if not (found := next(iter(held), new)):
        raise ValueError(f"no reachable machine has the cluster id; {STATUS}")
    return found
