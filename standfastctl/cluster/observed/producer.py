"""What was seen of a producer's machine, parsed from the answer of queries/relay.py."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.cluster.observed.snapshot import MISSHAPEN, NONSENSE, Answer, machine


@dataclass(frozen=True)
class SpoolSeen:
    """A spool. Counts are of records; `set_aside` and `damaged` leave out those that were
    dismissed. `seconds` is the age of the oldest record that waits, by its machine's clock.
    """

    feed: str
    acknowledged: int
    waiting: int
    seconds: float
    bytes: int
    max_bytes: int
    fill: float
    set_aside: int
    damaged: int


@dataclass(frozen=True)
class ProducerSeen:
    """`unasked` says why the machine could not be read; then nothing else is known. `refusal` says
    why its relay takes no records. `spools` and `unread` (why one could not be read) are by topic.
    `free` is the space left for the spools, in bytes. `machine` is there if it was asked for.
    """

    unasked: str = ""
    refusal: str = ""
    spools: Mapping[str, SpoolSeen] = field(default_factory=dict)
    unread: Mapping[str, str] = field(default_factory=dict)
    free: int | None = None
    machine: MachineSeen | None = None


def producer(answer: Answer) -> ProducerSeen:
    """Parse a producer's answer. One that makes no sense becomes `unasked`; nothing is raised."""
    try:
        if "complaint" in answer:
            return ProducerSeen(str(answer["complaint"]))
        every = answer["spools"].items()
        return ProducerSeen(
            refusal=str(answer["refusal"]),
            spools={t: _spool(of, answer["at"]) for t, of in every if "complaint" not in of},
            unread={topic: str(of["complaint"]) for topic, of in every if "complaint" in of},
            free=None if answer["free"] is None else int(answer["free"]),
            machine=machine(answer["machine"]) if "machine" in answer else None,
        )
    except OSError as error:
        return ProducerSeen(str(error))
    except (*MISSHAPEN, ZeroDivisionError) as error:
        return ProducerSeen(f"{NONSENSE} ({type(error).__name__}: {error})")


def _spool(state: Answer, now: float) -> SpoolSeen:
    oldest = state["oldest_at"]
    return SpoolSeen(
        str(state["feed"]),
        _count(state["acknowledged"]),
        _count(state["waiting"]),
        0.0 if oldest is None else max(0.0, now - oldest / 1000),
        int(state["bytes"]),
        int(state["max_bytes"]),
        state["bytes"] / state["max_bytes"],
        _count(state["set_aside"], state["dismissed"]),
        _count(state["damaged"], state["dismissed"]),
    )


def _count(ranges: Iterable[Sequence[int]], without: Sequence[Sequence[int]] = ()) -> int:
    """How many numbers are in `ranges` and not in `without`; both are closed and disjoint."""
    return sum(
        last - first + 1 - sum(max(0, min(last, b) - max(first, a) + 1) for a, b in without)
        for first, last in ranges
    )
