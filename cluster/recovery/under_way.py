"""Whether a last stand is going on: nothing is deployed, planned or rolled meanwhile.

There are two kinds: one broker takes writes alone (the guardians' record says so), or an operator
narrowed ZooKeeper's ensemble (its machines have a record of it). By hand, both begin together, and
the second ends last.
"""

from __future__ import annotations

from collections.abc import Iterable

from cluster.model import Cluster
from cluster.observed.seen import LastStand, MachineSeen, Narrowed, Snapshot


def last_stand(seen: Snapshot) -> LastStand | None:
    """The last stand that is going on: by ZooKeeper's word, or without that by the guardians'."""
    if not seen.registry.complaint:
        return seen.registry.last_stand
    return next((m.last_stand for m in seen.machines.values() if m.last_stand), None)


def narrowed(machines: Iterable[MachineSeen]) -> Narrowed | None:
    """The ensemble that an operator narrowed."""
    return latest(machine.ensemble for machine in machines)


def latest(records: Iterable[Narrowed | None]) -> Narrowed | None:
    """The record that was written last. While a machine returns, the records of one last stand
    differ: then the widest is the last.
    """
    there = [record for record in records if record]
    return max(there, key=lambda n: (n.since, len(n.voters)), default=None)


def inside(cluster: Cluster, of: Narrowed) -> list[str]:
    """The machines of a narrowed ensemble, by name."""
    return [name for name, v in cluster.voters.items() if v.zookeeper_id in of.voters]


def survivor(cluster: Cluster, stand: LastStand) -> str:
    """The host that stands, or stood, alone."""
    named = (name for name, host in cluster.hosts.items() if host.broker_id == stand.broker)
    return next(named, f"broker {stand.broker}")
