"""What the guardian, the broker's start gate, `deregister` and `rescue` need of the quorum."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal, Protocol

if TYPE_CHECKING:
    from pathlib import Path

    from standfastd.on_disk.stamp import Stamp
    from standfastd.servers.registered import State

PATIENCE = 2.0  # seconds for one answer to a guardian
ALONE = {"min.insync.replicas": "1", "flush.messages": "1"}  # a topic in a last stand

Settings = Mapping[str, str]
Change = Mapping[str, str | None]  # of a topic's own settings; None: not set
Do = Literal["nothing", "lower", "hold", "restore", "elect"]


class Unknown(OSError):
    """The quorum could not be read or changed just now. The message is one sentence."""


@dataclass(frozen=True)
class Topic:
    """A topic: its `own` settings, and for each partition the broker ids of the in-sync replicas
    and of all replicas. `postponed`: lowering it now would stand in the way of an election.
    """

    own: Settings
    isr: Sequence[tuple[int, ...]]
    replicas: Sequence[tuple[int, ...]]
    postponed: bool = False


@dataclass(frozen=True)
class Record:
    """What guardians found before they lowered anything: whose copy stood alone first (broker id),
    since when (Unix seconds), and what was set on each topic itself.
    """

    survivor: int
    since: float
    topics: Mapping[str, Change]

    def dump(self) -> bytes:
        """Return the record as JSON."""
        content = {"survivor": self.survivor, "since": self.since, "topics": self.topics}
        return json.dumps(content, sort_keys=True).encode()

    @classmethod
    def load(cls, data: bytes) -> Record:
        """Parse what `dump` returned. Raises ValueError if `data` is no record."""
        try:
            content = json.loads(data)
            topics = {str(t): dict(own) for t, own in content["topics"].items()}
            return cls(int(content["survivor"]), float(content["since"]), topics)
        except (KeyError, TypeError, AttributeError) as error:
            raise ValueError(f"not a guardian's record ({error!r})") from error


@dataclass(frozen=True)
class Sight:
    """One look at brokers by their ids.

    `registered`: those with a session. `silent`: for each broker that is neither registered nor
    answers, the seconds for which every look has shown that; a single missing broker is neither
    asked nor listed. `met`: the brokers that have answered since this one started. `record`: of a
    last stand. `topics`: every topic; read only while there is a record or a dead broker.
    `quiet`: the registered brokers that the quorum has not heard from lately, if it can tell.
    """

    registered: frozenset[int]
    silent: Mapping[int, float] = field(default_factory=dict)
    met: frozenset[int] = frozenset()
    record: Record | None = None
    topics: Mapping[str, Topic] = field(default_factory=dict)
    quiet: frozenset[int] = frozenset()


@dataclass(frozen=True)
class Action:
    """What to do, and why in a sentence.

    `topics`: the settings to set on each topic. `record`: what must be stored before the first
    topic is lowered, or after the last is restored (None: nothing). `alone`: the broker of each
    lowered partition that has one live copy. `waiting`: while `alone` has entries, the partitions
    that nobody can lead; afterwards, the partitions that lack in-sync replicas.
    """

    do: Do
    why: str
    topics: Mapping[str, Change] = field(default_factory=dict)
    record: Record | None = None
    alone: Mapping[str, int] = field(default_factory=dict)
    waiting: tuple[str, ...] = ()


@dataclass(frozen=True)
class Seen:
    """What the gate reads. By partition: its state, whether its topic is compacted, and whether
    each record is flushed. By broker id: the registered address, and the damaged partitions that
    its gate `told` of. `cluster` is Kafka's cluster id, "" if no broker ever started.

    `controlled`: Kafka's controller runs without brokers. It then takes a broker out of the ISRs on
    request, and shrinks them whether this one starts or not. `offset`: that of its metadata log.
    `topic_ids`: by partition, where Kafka discards a replica that does not name its topic's id.
    `stamps`: by broker id, the latest stamp of its disk.
    """

    states: dict[str, State] = field(default_factory=dict)
    compacted: dict[str, bool] = field(default_factory=dict)
    flushed: dict[str, bool] = field(default_factory=dict)
    brokers: dict[int, str] = field(default_factory=dict)
    told: dict[int, frozenset[str]] = field(default_factory=dict)
    cluster: str = ""
    controlled: bool = False
    offset: int = 0
    topic_ids: dict[str, str] = field(default_factory=dict)
    stamps: dict[int, Stamp] = field(default_factory=dict)


@dataclass(frozen=True)
class Local:
    """A guardian's own broker: its "host:port", its data directory, and its defaults for a topic.
    `home` is the guardian's state directory.
    """

    broker_id: int
    address: str
    data: Path
    home: Path
    min_isr: int
    flush: bool


class Quorum(Protocol):
    """One client of the quorum, for one thread. Every call is bounded in time. Unless it says
    otherwise it raises Unknown; a change may have been made all the same.
    """

    title: str  # its name in a sentence

    def close(self) -> None:
        """End the connection. What `tell` published ends with it."""

    def look(self) -> Sight:
        """Return the registered brokers and the guardians' record, as of now, without topics."""

    def whole(self, seen: Sight) -> Sight:
        """Return `seen` with every topic, and with the record that belongs to them."""

    def apply(self, action: Action) -> None:
        """Make an action's changes. No topic is ever lowered without its entry in the record."""

    def fence_early(self, broker: int, lasting: bool) -> bool:
        """After a look, end the session of a quiet broker whose machine is silent, if the silence
        is `lasting` or a mistake would cost only a change of leaders. Returns whether it did.
        """

    def elect(self) -> Action | None:
        """After a look, take the next step of electing the guardian's own broker where Kafka waits
        for a dead one in vain. Returns the elections that have succeeded, by partition in `topics`.
        """

    def partitions(self, flush: bool) -> Seen:
        """Return every partition's state as of now. `flush` is the default for a topic."""

    def cut(self, me: int, name: str, state: State, to: Collection[int]) -> bool:
        """Cut a partition's ISR down to `to` for the gate of broker `me`. Returns False if the
        partition or its brokers changed since `state` was read.
        """

    def tell(self, me: int, damaged: Collection[str]) -> None:
        """Tell the other brokers' gates which partitions are damaged here."""

    def stamps(self) -> dict[int, Stamp]:
        """Return the stamp of each broker's disk, as of now."""

    def put_stamp(self, me: int, stamp: Stamp) -> None:
        """Store the stamp that broker `me` has on its disk already."""

    def copy(self) -> Mapping[str, bytes]:
        """Return by name the files of a broker's copy of the metadata as of now, if it has one."""

    def make_room(self, me: int, address: str, intact: bool) -> str:
        """Remove an old registration that would delay the start of broker `me` at "host:port".
        `intact`: the gate found no damage. Returns a sentence for the journal, or "". After Unknown
        the broker must not start.
        """

    def deregister(
        self, broker: int, address: str, began: float, deadline: float
    ) -> tuple[bool, str]:
        """End the session of the broker that died at "host:port" before `began` (Unix seconds),
        unless something listens there. Tries until `deadline` (monotonic), and raises nothing.
        Returns whether it has no session now, and a sentence for the journal.
        """

    def choose(self, topic: str, number: int, broker: int, held: bool) -> int | None:
        """Name the replica on `broker` as the next leader of a leaderless partition. `held`: the
        broker's gate holds it back, and shall let it lead with what is intact.

        Returns None, or the broker because of which nothing was changed: a better one that is back,
        or `broker` itself if it is gone.
        """


def changed(own: Settings, change: Change) -> dict[str, str]:
    """A topic's own settings after a change."""
    return {k: v for k, v in {**own, **change}.items() if v is not None}
