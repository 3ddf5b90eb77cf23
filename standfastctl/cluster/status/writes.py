"""Find which partitions take writes now, and describe the others in a sentence."""

from __future__ import annotations

from standfastctl.cluster.health.servers import INTERNAL_MIN_ISR
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot, TopicSeen
from standfastctl.cluster.settings.values import topic_values
from standfastctl.cluster.words import Places, listed, places


class Writes:
    """Which partitions take writes, and on which brokers.

    `known` says whether a broker reported the partitions, and `all` counts them. Four kinds take
    no write now: `leaderless`, `silent` (their leader does not answer), `short` (too few in-sync
    replicas) and `unfetched` (by an in-sync follower, on the hosts in `stuck`). The partitions in
    `never` have fewer replicas than their min ISR.

    `lowered` lists the topics whose min ISR is too low, and `single` their partitions with one live
    replica. `live` has the ids of the live brokers. `alone` names the host of the only live broker,
    and is otherwise "".
    """

    def __init__(self, cluster: Cluster, seen: Snapshot) -> None:
        self.known = not seen.topics.complaint and bool(seen.topics.topics)
        hosts = [n for n in cluster.hosts if lives(cluster, seen, n)]
        self.live = {cluster.hosts[n].broker_id for n in hosts}
        self.alone = hosts[0] if len(hosts) == 1 else ""
        self.answering = {
            h.broker_id for n, h in cluster.hosts.items() if not seen.broker(n).complaint
        }
        self.leaderless: Places = {}
        self.silent: Places = {}
        self.short: Places = {}
        self.unfetched: Places = {}
        self.stuck: set[str] = set()
        self._reported = {
            (of.broker_id, replica): name
            for name, of in cluster.hosts.items()
            if name in seen.machines
            for replica in seen.machines[name].unfetched
        }
        self.never: Places = {}
        self.lowered: list[str] = []
        self.single: Places = {}
        self.all = sum(len(t.partitions) for t in seen.topics.topics.values())
        # The guardians' note also names topics that the inventory does not.
        stands = [seen.registry.last_stand, *(m.last_stand for m in seen.machines.values())]
        noted = {topic for stand in stands if stand for topic in stand.topics}
        for topic in seen.topics.topics.values():
            self._look_at(topic, expected_min_isr(cluster, topic.name), topic.name in noted)

    def _look_at(self, topic: TopicSeen, expected: int | None, noted: bool) -> None:
        least = (expected or 1) if topic.min_isr is None else topic.min_isr
        lowered = least < (expected or 1) or (noted and least == 1)
        if lowered:
            self.lowered.append(topic.name)
        for number, p in enumerate(topic.partitions):
            if lowered and len(self.live.intersection(p.replicas)) == 1 < len(p.replicas):
                self.single.setdefault(topic.name, []).append(number)
            if p.leader not in self.live:
                self.leaderless.setdefault(topic.name, []).append(number)
            elif p.leader not in self.answering:
                # The leader is still registered: its session has not expired, or it hangs.
                self.silent.setdefault(topic.name, []).append(number)
            elif len(p.replicas) < least:
                self.never.setdefault(topic.name, []).append(number)
            elif len(p.isr) < least:
                self.short.setdefault(topic.name, []).append(number)
            elif stuck := self._reported.keys() & {(n, f"{topic.name}-{number}") for n in p.isr}:
                self.unfetched.setdefault(topic.name, []).append(number)
                self.stuck.update(self._reported[replica] for replica in stuck)

    @property
    def stand(self) -> str:
        """Who takes writes with no second copy, as a sentence; "" where it is no last stand."""
        if self.alone and self.lowered:
            return f"{self.alone} accepts all writes alone, with no second replica"
        lone = f"only one replica is left of {places(self.single)}, and accepts writes alone"
        return lone if self.single else ""

    @property
    def stopped(self) -> str:
        """Which partitions take no write now, as a sentence; "" where all do."""
        kinds = {
            "without a leader": self.leaderless,
            "led by an unreachable broker": self.silent,
            "under min ISR": self.short,
            "waiting for a stuck follower": self.unfetched,
        }
        found = {why: there for why, there in kinds.items() if there}
        if not found:
            return ""
        if sum(len(numbers) for there in found.values() for numbers in there.values()) == self.all:
            return f"all writes fail: all {self.all} partitions are {' or '.join(found)}"
        shown = [f"{places(there)} ({why})" for why, there in found.items()]
        return f"writes fail on {listed(shown)}"


def lives(cluster: Cluster, seen: Snapshot, name: str) -> bool:
    """Whether a host's broker is registered or, if the voters cannot be asked, answers."""
    if not seen.registry.complaint:
        return cluster.hosts[name].broker_id in seen.registry.brokers
    return not seen.broker(name).complaint


def expected_min_isr(cluster: Cluster, topic: str) -> int | None:
    """Return the min ISR that a topic should have; None if it is neither declared nor internal."""
    if declared := cluster.all_topics.get(topic):
        return int(topic_values(cluster, declared)["min.insync.replicas"])
    return INTERNAL_MIN_ISR if topic.startswith("__") else None
