"""What a drill asks of the voters, whichever service they run."""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from standfast.servers import questions
from standfastctl.cluster.model import Cluster

if TYPE_CHECKING:
    from confluent_kafka.admin import AdminClient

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
    def registered(self) -> Registered:
        """Read the committed metadata, no older than this call. For one thread, until `close`."""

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

    def idle(self) -> list[str]:
        """Return the machines whose voter does not answer, or serves nobody."""
        votes = self.votes()
        return [name for name in self.cluster.voters if not votes.get(name, Vote()).role]
