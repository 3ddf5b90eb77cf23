"""A partition's state, and which of its replicas hold every acknowledged record. Pure."""

from __future__ import annotations

from typing import NamedTuple

NO_LEADER = -1


class Partition(NamedTuple):
    """`leader` is NO_LEADER if there is none. For `eligible` see `with_eligible`."""

    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    leader: int
    leader_epoch: int = 0
    adding: tuple[int, ...] = ()
    removing: tuple[int, ...] = ()
    eligible: tuple[int, ...] = ()
    eligible_since: int = 0
    partition_epoch: int = 0


def with_eligible(before: Partition | None, now: Partition, min_isr: int, offset: int) -> Partition:
    """Return `now` with the replicas that hold every acknowledged record, after the record at
    `offset` changed the partition or its `min_isr`.

    The high watermark stands still below min ISR, so a replica that leaves such an ISR misses
    nothing. The set starts again from the ISR whenever records can be acknowledged, and when a
    replica outside it leads: that was a rescue, and what the others hold will be cut off.
    """
    led = now.leader != NO_LEADER
    acknowledges = led and len(now.isr) >= min(min_isr, len(now.replicas))
    if before is None or acknowledges or (led and now.leader not in before.eligible):
        return now._replace(eligible=tuple(sorted(now.isr)), eligible_since=offset)
    return now._replace(eligible=tuple(sorted({*before.eligible, *now.isr} & {*now.replicas})))
