"""Everything that is seen of a cluster, asked once a session, of all at once."""

from __future__ import annotations

from concurrent.futures import Future, ThreadPoolExecutor, wait

from standfast.supervision import turns
from standfastctl.cluster.files.render import Artifacts, FileSet, file_sets
from standfastctl.cluster.model import Cluster, Machine
from standfastctl.cluster.observed import snapshot
from standfastctl.cluster.observed.seen import (
    BrokerSeen,
    ClockSeen,
    Control,
    MachineSeen,
    Registry,
    TopicsSeen,
    VoterSeen,
)
from standfastctl.errors import Unreachable
from standfastctl.queries import ask
from standfastctl.verify import canary, machines
from standfastctl.verify.canary import Flight
from standfastctl.verify.outcome import unasked

HAND_BACK_SECONDS = 30.0  # a probe elects its broker within 15 s of its return to the ISRs


class Looks:
    """What was seen, by machine. What a machine could not be asked ends the check that wants it."""

    def __init__(self, cluster: Cluster, artifacts: Artifacts) -> None:
        self.cluster = cluster
        self.artifacts = artifacts
        self._sets = {n: file_sets(cluster, v, artifacts) for n, v in cluster.managed.items()}
        many = 2 * len(cluster.machines) + 4
        self._pool = ThreadPoolExecutor(max_workers=many)
        start, there = self._pool.submit, cluster.there
        # The canary first: it needs the longest, and the others' answers do not wait for it.
        self._controls = start(ask.controls, cluster)
        self._topics = start(settled_topics, cluster)
        self._canary = start(self._fly)
        self._machines = {n: start(self._look, v) for n, v in there(cluster.managed).items()}
        # A producer's clock is its owner's to keep.
        ours = {n: m for n, m in there(cluster.machines).items() if n not in cluster.producers}
        self._clocks = {n: start(self._clock, m) for n, m in ours.items()}
        self._servers = start(ask.everything, cluster, {}, ("voters", "brokers"))
        self._registry = start(lambda: snapshot.registry(ask.registry(cluster)))

    def sets(self, name: str) -> list[FileSet]:
        """The sets as rendered for a host or a witness."""
        return self._sets[name]

    def machine(self, name: str) -> MachineSeen:
        """What was seen of a host or a witness."""
        return _answer(self._machines[name], name)

    def clocks(self, name: str) -> dict[str, ClockSeen]:
        """The clocks of all machines that answer; `name` must."""
        own = _answer(self._clocks[name], name)
        others = {n: f.result() for n, f in self._clocks.items() if f.exception() is None}
        return {**others, name: own}

    def voters(self) -> dict[str, VoterSeen]:
        """What each voter says of itself."""
        return dict(snapshot.snapshot(self._servers.result()).voters)

    def broker(self, name: str) -> BrokerSeen:
        """What the broker on a host answers itself."""
        return snapshot.snapshot(self._servers.result()).brokers[name]

    def registry(self) -> Registry:
        """What the voters hold of Kafka."""
        return self._registry.result()

    def topics(self) -> TopicsSeen:
        """Every topic of the cluster."""
        return self._topics.result()

    def controls(self) -> dict[str, Control]:
        """Whether each consumer is paused or rolled back."""
        return self._controls.result()

    def paused(self) -> list[str]:
        """The consumers that are paused."""
        return [name for name, control in self.controls().items() if control.paused_by]

    def canary(self) -> Flight:
        """What became of this session's canary."""
        return self._canary.result()

    def close(self) -> None:
        """Let go of whatever is still being asked."""
        self._pool.shutdown(wait=False, cancel_futures=True)

    def _fly(self) -> Flight:
        wait([self._topics])  # each broker must lead its partition of the canary's topic
        return canary.fly(self.cluster, self.artifacts, self.paused())

    def _look(self, machine: Machine) -> MachineSeen:
        paths = machines.archives(self.cluster, machine, self.artifacts)
        owners = machines.owners(self.cluster, machine)
        return machines.look(self.cluster, machine, self._sets[machine.name], paths, owners)

    def _clock(self, machine: Machine) -> ClockSeen:
        # After the machine was looked at: the connection stands, and it is not busy with that.
        if look := self._machines.get(machine.name):
            error = look.exception()
            if isinstance(error, Unreachable):
                raise error
        return machines.clock(self.cluster, machine)


def settled_topics(cluster: Cluster) -> TopicsSeen:
    """Return the topics, after waiting for the preferred leaders that are in sync and about to be
    elected. `status` says `full` before that.
    """
    for _ in turns(HAND_BACK_SECONDS, 1):
        # Not by `everything`: it gives all questions about the topics together the time for one.
        seen = snapshot.topics(ask.topics(cluster))
        every = (one for topic in seen.topics.values() for one in topic.partitions if one.replicas)
        if not any(p.leader not in (p.replicas[0], -1) and p.replicas[0] in p.isr for p in every):
            break
    return seen


def _answer[T](future: Future[T], name: str) -> T:
    try:
        return future.result()
    except OSError as error:
        unasked(name, error)
