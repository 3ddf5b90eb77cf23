"""Whether the consumers make progress after a step of a roll, and what is not the step's fault."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from standfast.common.formats import few
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster, Script
from standfastctl.cluster.observed.seen import GroupSeen, Position, Snapshot
from standfastctl.cluster.roll.due import Due
from standfastctl.cluster.words import listed


@dataclass
class History:
    """What a roll remembers. `stuck` has (consumer, topic, partition) of all that was stuck before
    its first step, and `done` (host, service) of its finished steps. The `paused` consumers make no
    progress.
    """

    stuck: frozenset[tuple[str, str, int]] = frozenset()
    done: set[tuple[str, str]] = field(default_factory=set)
    paused: frozenset[str] = frozenset()

    def excuses(self, cluster: Cluster, step: Due, consumer: str, at: Position) -> bool:
        """Whether a partition may be stuck without failing the step."""
        host = at.host if step.service == consumer else ""
        if host == step.host and step.kind == "confirm" and step.fingerprint != step.good:
            return False  # an interrupted roll started this version, which may be the cause
        if host != step.host and host in cluster.hosts and (host, consumer) not in self.done:
            return True  # that host still runs the old version
        # Whatever the offset: a partition that is fixed may move to a host with the old version.
        return (consumer, at.topic, at.partition) in self.stuck


def progress(
    cluster: Cluster, seen: Snapshot, began: Snapshot, step: Due, history: History
) -> list[Finding]:
    """Return a finding for each consumer that is stuck since `began`, or cannot be judged. A
    consumer's step judges that consumer, and a broker's all of them.
    """
    found = []
    for name in [step.service] if step.service in cluster.consumers else cluster.consumers:
        if name in history.paused:
            continue
        now, where = seen.group(name), f"standfastctl logs {name}"
        if now.complaint:
            found.append(Finding(name, "its group's committed offsets", now.complaint, where))
            continue
        topics = cluster.consumers[name].topics
        if unknown := [t for t in topics if not (began.ends.get(t) and seen.ends.get(t))]:
            why = f"none for {listed(unknown)}"
            found.append(Finding(name, "the end offsets of its topics", why, where))
            continue
        if not judged(cluster, name, now):
            continue
        unmoved = _unmoved(began, began.group(name), now, topics)
        if stuck := [at for at in unmoved if not history.excuses(cluster, step, name, at)]:
            shown = f"stuck at {few(stuck, 3, '; ')}"
            found.append(Finding(name, "a consumer that makes progress", shown, where))
    return found


def judged(cluster: Cluster, name: str, group: GroupSeen) -> bool:
    """Whether a consumer's offsets show its progress: a script may keep them outside Kafka."""
    return group.commits or not isinstance(cluster.consumers[name], Script)


def _unmoved(
    began: Snapshot, then: GroupSeen, now: GroupSeen, topics: Iterable[str]
) -> list[Position]:
    """Return the partitions that neither moved, reached their old end, nor met a transaction."""
    hosts = {(at.topic, at.partition): at.host for at in now.behind}
    return [
        Position(topic, partition, offset, hosts.get((topic, partition), ""))
        for topic in topics
        for partition, end in began.ends[topic].items()
        if partition not in now.held.get(topic, {})
        and (offset := now.offset(topic, partition)) < end
        # A lower offset is progress too: a host with a new file reads from the log's start.
        and offset in (0, then.offset(topic, partition))
    ]


def measured(seen: Snapshot | None) -> int:
    """Count the partitions whose end and group offsets are known. A leaderless one has neither."""
    if seen is None or any(group.complaint for group in seen.groups.values()):
        return 0
    return sum(map(len, seen.ends.values()))
