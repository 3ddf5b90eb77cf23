"""Split a reassignment into steps, and find the reasons to refuse it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from standfastctl.cluster.health.machines import nearly_full
from standfastctl.cluster.reassignment.spread import Copies, Move
from standfastctl.cluster.sizes import show_size

BYTES = 10**10  # bytes in a step, unless it has only one partition
# Partitions in a step, however small: a broker takes the new leader epochs of all in one request,
# and their records wait meanwhile.
AT_ONCE = 16
STEP = 5.0  # seconds that a step takes beside its copying: gate, throttles, the controller's work


def step(moves: Iterable[Move]) -> list[Move]:
    """Return the next step's moves: small ones first, and changes of preferred leader last."""
    return next(_steps(moves), [])


def _steps(moves: Iterable[Move]) -> Iterator[list[Move]]:
    found: list[Move] = []
    for move in sorted(moves, key=lambda m: (not m.filled, m.size)):
        if found and (len(found) == AT_ONCE or sum(m.size for m in found) + move.size > BYTES):
            yield found
            found = []
        found.append(move)
    if found:
        yield found


def duration(moves: Iterable[Move], rate: int) -> float:
    """Estimate the seconds that the moves take. A step lasts as long as its busiest broker needs
    to fetch, or as a leader to send, at `rate` bytes a second.
    """
    seconds = 0.0
    for some in _steps(moves):
        sent = Counter[int]()
        for move in some:
            sent[move.of.replicas[0]] += move.size
        seconds += STEP + max([*coming(some).values(), *sent.values()]) / rate
    return seconds


def copied(
    moves: Iterable[Move], alive: Collection[int]
) -> dict[str, dict[int, tuple[list[int], list[int]]]]:
    """Return (live source brokers, target brokers) by topic and partition."""
    found: dict[str, dict[int, tuple[list[int], list[int]]]] = {}
    for move in moves:
        if move.filled:
            sides = ([b for b in move.of.replicas if b in alive], move.filled)
            found.setdefault(move.of.topic, {})[move.of.number] = sides
    return found


def too_few(partitions: Iterable[Copies], brokers: int) -> str:
    """Return a sentence on a topic with more replicas than `brokers`; "" if there is none."""
    most = max(partitions, key=lambda of: len(of.replicas), default=None)
    if most is None or len(most.replicas) <= brokers:
        return ""
    return f"{most.topic} has {len(most.replicas)} replicas, and {brokers} brokers would be left"


def coming(moves: Iterable[Move]) -> Counter[int]:
    """The bytes that the moves copy to each broker, by its id."""
    found = Counter[int]()
    for move in moves:
        found.update(dict.fromkeys(move.filled, move.of.size))
    return found


def too_full(moves: Sequence[Move], disks: Mapping[int, tuple[int, int]]) -> dict[int, str]:
    """Return, by broker, why its disk would not hold the moves with a tenth left free. `disks` has
    each broker's size and free space, in bytes.
    """
    found = {}
    for broker, more in coming(moves).items():
        size, free = disks.get(broker, (0, 0))
        if nearly_full(free - more, size) or not size:
            found[broker] = (
                f"{show_size(more)} would arrive, {show_size(free)} of {show_size(size)} are "
                "free, and 10% must stay free"
            )
    return found
