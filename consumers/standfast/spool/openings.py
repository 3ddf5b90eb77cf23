"""Which feed id each number of a spool has. Pure.

A spool cannot tell whether it is a copy, whose next numbers the original has used already. So each
opening gives its new records an id of their own. The first has the spool's id; a later one has
that, a dot and 64 random bits.
"""

from __future__ import annotations

import secrets
from bisect import bisect_right
from operator import itemgetter
from typing import TYPE_CHECKING

from standfast.ranges import Ranges

if TYPE_CHECKING:
    from collections.abc import Mapping

Openings = tuple[tuple[int, str], ...]  # the first number and the id of each, in order
ID_BYTES = 8
KEPT = 100  # so many openings are remembered, and all from the oldest waiting record on


def opened(known: Openings, spool: str, first: int, oldest_waiting: int) -> Openings:
    """Return `known` with a new opening, whose numbers begin at `first`."""
    new = f"{spool}.{secrets.token_hex(ID_BYTES)}" if known else spool
    every = (*(one for one in known if one[0] < first), (first, new))
    return every[max(0, min(len(every) - KEPT, _place(every, oldest_waiting))) :]


def id_of(known: Openings, spool: str, number: int) -> str:
    """Return the id of a record, or the spool's if its opening is no longer remembered."""
    return known[place][1] if (place := _place(known, number)) >= 0 else spool


def own(known: Openings, spool: str, by_id: Mapping[str, Ranges]) -> Ranges:
    """Return the numbers in `by_id` that stand under the id that this spool gave them, and not
    under a copy's. Before the remembered openings, any id of the spool counts.
    """
    place = {feed: n for n, (_, feed) in enumerate(known)}
    edges = [0, *(first for first, _ in known), 2**63]
    found: list[tuple[int, int]] = []
    for feed, numbers in by_id.items():
        if spool in (feed, feed.rpartition(".")[0]):
            n = place.get(feed, -1) + 1
            found += numbers & Ranges([(edges[n], edges[n + 1] - 1)])
    return Ranges(found)


def _place(known: Openings, number: int) -> int:
    return bisect_right(known, number, key=itemgetter(0)) - 1
