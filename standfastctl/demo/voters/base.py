"""What a drill asks of the voters, whichever service they run."""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import Any, ClassVar

lazy from confluent_kafka.admin import AdminClient

from standfast.common.servers import questions
from standfastctl.cluster.model import Cluster
from standfastctl.demo import hosts
from standfastctl.demo.wait import LONG, NotYet, wait_until

PATIENCE = 1.0  # seconds for one voter's answer
TRIES = 4  # comparisons of the voters' content before a difference counts


@dataclass(frozen=True)
class Vote:
    """What a voter says of itself. `role` is "leader", "follower", or "" if it serves nobody.
    `committed` grows with each commit within an `epoch`.
    """

    role: str = ""
    epoch: int = 0
    committed: int = 0


@dataclass(frozen=True)
class Registered:
    """The metadata at one moment. `isr` has each partition ("trades/0") as {"leader", "isr",
    "version"}; `settings` each topic's own. `controller` is a node id.
    """

    brokers: list[int]
    controller: int | None
    last_stand: bool
    isr: dict[str, dict[str, Any]]
    settings: dict[str, dict[str, str]]


class Voters(ABC):
    """A cluster's voters. Every request has a timeout, and raises OSError."""

    controlling: ClassVar[str]  # the service of which one process is Kafka's controller
    leading: ClassVar[str]  # the aim of a fault that means the voters' leader
    session: ClassVar[tuple[str, str]]  # the service and the setting that end a silent broker

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    @abstractmethod
    def vote(self, address: str, timeout: float) -> Vote:
        """Ask the voter at "host:port"."""

    @abstractmethod
    def controller(self, admin: AdminClient) -> str:
        """Return the machine of Kafka's controller; "" if there is none."""

    @abstractmethod
    def last_stand(self) -> bool:
        """Whether the guardians' record says that one broker takes writes alone."""

    @abstractmethod
    def registered(self) -> Registered:
        """Read the committed metadata, no older than this call. For one thread, until `close`."""

    @abstractmethod
    def unregister(self, host: str) -> None:
        """Take the registration of a host's broker away, and leave its process alone."""

    @abstractmethod
    def compare(self) -> tuple[dict[str, str], list[str]]:
        """Return a digest of what each voter holds, and a sentence for each difference."""

    @abstractmethod
    def close(self) -> None:
        """End the connection that `registered` keeps."""

    def votes(self) -> dict[str, Vote]:
        """Ask all voters at once. Those that do not answer are left out."""
        return questions.each(self.vote, self.cluster.voter_addresses, PATIENCE)

    def leader(self) -> str:
        """Return the machine whose voter leads the newest epoch; "" if none says so."""
        epochs = {name: of.epoch for name, of in self.votes().items() if of.role == "leader"}
        return max(epochs, key=epochs.__getitem__, default="")

    def serve(self, seconds: float = LONG) -> str:
        """Wait until one voter leads and all others follow; return its machine. Raises Overdue."""

        def look() -> str:
            roles = {name: vote.role for name, vote in self.votes().items()}
            if idle := [name for name in self.cluster.voters if not roles.get(name)]:
                raise NotYet(f"not those of {', '.join(idle)}")
            leaders = [name for name, role in roles.items() if role != "follower"]
            return leaders[0] if len(leaders) == 1 else ""

        return wait_until(look, seconds, "every voter to serve", every=0.5)

    def lead_on_a_host(self) -> None:
        """If a witness leads, stop the witnesses' voters until a host does. Raises Overdue."""
        cluster, unit = self.cluster, self.cluster.quorum.unit
        if self.serve() in cluster.hosts:
            return
        try:
            hosts.everywhere(cluster, cluster.witnesses, f"systemctl stop {unit}", 90)
            wait_until(lambda: self.leader() in cluster.hosts, LONG, "a host to lead", every=0.3)
        finally:
            hosts.everywhere(cluster, cluster.witnesses, f"systemctl start {unit}", 90)
        self.serve()
