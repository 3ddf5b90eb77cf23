"""Place replicas and preferred leaders evenly on the brokers, moving the fewest bytes.

Even means that the brokers' numbers of replicas differ by one at most, for each topic and for all
topics together; so do their numbers of preferred leaders. Racks come first: if there are enough, a
rack holds one replica of a partition, which may leave the brokers of a small rack with more. Among
all such spreads, the one nearest to the present one wins.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from standfastctl.cluster.reassignment.flow import Arc, Network

END = "all copies"


@dataclass(frozen=True)
class Copies:
    """A partition: the brokers that hold it, the preferred leader first, and one copy's bytes."""

    topic: str
    number: int
    replicas: tuple[int, ...]
    size: int = 0


@dataclass(frozen=True)
class Move:
    """A partition, and the brokers that are to hold it, the preferred leader first."""

    of: Copies
    to: tuple[int, ...]

    @property
    def filled(self) -> list[int]:
        """The brokers that get a new replica."""
        return [broker for broker in self.to if broker not in self.of.replicas]

    @property
    def size(self) -> int:
        """The bytes to be copied."""
        return self.of.size * len(self.filled)


def spread(partitions: Iterable[Copies], racks: Mapping[int, str]) -> list[Move]:
    """The moves to an even spread over the brokers of `racks`, each with its rack ("": none).
    Raises ValueError where a partition has more copies than there are brokers.
    """
    return _moves(list(partitions), racks, stay=False)


def drain(partitions: Iterable[Copies], racks: Mapping[int, str]) -> list[Move]:
    """Return the moves that empty all brokers but those of `racks`. Replicas already on those
    brokers stay. Raises ValueError as spread does.
    """
    return _moves(list(partitions), racks, stay=True)


def in_turn(
    partitions: Iterable[Copies], brokers: Sequence[int], dead: Collection[int] = ()
) -> list[Move]:
    """Return the moves after which the i-th broker leads partition i, and the next brokers follow.
    `verify` needs this layout for the canary's topic. `dead` brokers are skipped.
    """
    found = []
    for of in partitions:
        first = of.number % len(brokers)
        order = (*brokers[first:], *brokers[:first])
        to = tuple(broker for broker in order if broker not in dead)[: len(of.replicas)]
        if to != of.replicas:
            found.append(Move(of, to))
    return found


def _moves(partitions: Sequence[Copies], racks: Mapping[int, str], stay: bool) -> list[Move]:
    items = []
    # Each move costs 1, and all moves together cost less than one byte. So an empty replica is not
    # moved for nothing, and fewer bytes always beat fewer moves.
    byte = 1 + sum(len(of.replicas) for of in partitions)
    for of in partitions:
        here = frozenset(of.replicas) & racks.keys()
        settled = here if stay else frozenset[int]()
        costs = {b: 0 if b in here else of.size * byte + 1 for b in racks if b not in settled}
        items.append(_Item(of.topic, len(of.replicas) - len(settled), costs, settled))
    held = _placed(items, racks)
    leaders = _placed(
        [
            _Item(of.topic, 1, {b: int(b != of.replicas[0]) for b in sorted(brokers)})
            for of, brokers in zip(partitions, held, strict=True)
        ],
        racks,
    )
    found = []
    for of, brokers, (leader,) in zip(partitions, held, leaders, strict=True):
        rest = [b for b in (*of.replicas, *sorted(brokers - set(of.replicas))) if b in brokers]
        to = (leader, *(b for b in rest if b != leader))
        if to != of.replicas:
            found.append(Move(of, to))
    return found


@dataclass(frozen=True)
class _Item:
    """`count` replicas of one partition, to be placed cheaply on different brokers. The replicas on
    the `settled` brokers stay, and count towards the spread.
    """

    topic: str
    count: int
    costs: Mapping[int, int]
    settled: frozenset[int] = field(default_factory=frozenset)


def _placed(items: Sequence[_Item], racks: Mapping[int, str]) -> list[set[int]]:
    """Return each item's brokers. Flow goes from the item through a rack, the topic's share of a
    broker, and that broker. Crowding at each of these costs more than all later ones together.
    """
    count = sum(item.count + len(item.settled) for item in items)
    by_topic, settled = Counter[str](), Counter[object]()
    for item in items:
        by_topic[item.topic] += item.count + len(item.settled)
        settled.update([*item.settled, *((item.topic, broker) for broker in item.settled)])
    uneven = 1 + sum(item.count * max(item.costs.values(), default=0) for item in items)
    uneven_topic = uneven * (1 + count**2)
    crowded_rack = uneven_topic * (1 + count**2)

    net, share = Network(), count // len(racks)
    of_broker = {b: net.arc((END, b), END, count, 0, uneven, share - settled[b]) for b in racks}
    of_topic = {
        (topic, b): net.arc(
            (topic, b), (END, b), n, 0, uneven_topic, n // len(racks) - settled[topic, b]
        )
        for topic, n in by_topic.items()
        for b in racks
    }
    ways: list[dict[int, list[Arc]]] = []
    for number, item in enumerate(items):
        rack = {b: (number, racks[b] or b) for b in racks}
        inside = Counter(rack[b] for b in item.settled)
        of_rack = {
            r: net.arc(number, r, item.count, 0, crowded_rack, 1 - inside[r])
            for r in dict.fromkeys(rack.values())
        }
        ways.append(
            {
                b: [
                    net.arc(rack[b], (item.topic, b), 1, cost, spare=1),
                    of_rack[rack[b]],
                    of_topic[item.topic, b],
                    of_broker[b],
                ]
                for b, cost in item.costs.items()
            }
        )
    left = [_kept(item, way) for item, way in zip(items, ways, strict=True)]
    for number, units in enumerate(left):
        for _ in range(units):
            net.send(number, END)
    return [
        {*item.settled, *(b for b, (cell, *_) in way.items() if cell.flow)}
        for item, way in zip(items, ways, strict=True)
    ]


def _kept(item: _Item, way: Mapping[int, Sequence[Arc]]) -> int:
    """Send the units that cost nothing and crowd no arc. Return how many units are left."""
    left = item.count
    for broker, arcs in way.items():
        if left and not item.costs[broker] and all(arc.flow < arc.spare for arc in arcs):
            left -= 1
            for arc in arcs:
                arc.flow += 1
    return left
