"""How a topic says that Standfast deletes its records, and not Kafka's clock. Pure.

Its `retention.ms` is raised by HOLD, which Kafka never reaches. So the real retention stays in the
cluster's metadata, and every host, backup and off-site copy has the same.
"""

from __future__ import annotations

from collections.abc import Mapping

from standfast.common.servers.proofs import SUFFIX

HOLD = 10**17  # three million years, or 100 PB
UNSET = 2 * HOLD  # in a restored topic: it had no such limit
LIMITS = ("retention.ms", "retention.bytes")
OFFSITE = "offsite"  # the shipper's name in standfast.common.servers.proofs
AGES_GROUP = "standfast+ages"  # its commits say how old each partition's records are
REPORT_GROUP = "standfast+retention"  # its one commit has the report of the last turn


def is_bookkeeping(group: str) -> bool:
    """Whether Standfast keeps notes or proofs in this group, which reads nothing."""
    return group in (AGES_GROUP, REPORT_GROUP) or group.endswith((SUFFIX, "+dismissed", "+control"))


def retention_seconds(settings: Mapping[str, str]) -> float | None:
    """Return the retention that Standfast applies to a topic with these effective settings; None
    where it deletes nothing.
    """
    limit = int(settings["retention.ms"])
    ours = HOLD <= limit < UNSET and "delete" in settings["cleanup.policy"]
    return (limit - HOLD) / 1000 if ours else None


def held(settings: Mapping[str, str]) -> dict[str, str]:
    """Return a topic's own settings with each limit that it has raised by HOLD. Such a topic also
    gets a `retention.bytes`, which tells it from one that the inventory has dropped.
    """
    own = released(settings)
    limits = {name: int(own[name]) for name in LIMITS if name in own}
    raised = {name: str(of + HOLD) for name, of in limits.items() if 0 <= of < HOLD}
    return {"retention.bytes": str(UNSET), **own, **raised} if raised else own


def released(settings: Mapping[str, str]) -> dict[str, str]:
    """Return a topic's own settings without the hold."""
    own = dict(settings)
    for name in LIMITS:
        if own.get(name, "").isdecimal() and HOLD <= (limit := int(own[name])) <= UNSET:
            own[name] = str(limit - HOLD)
            if limit == UNSET:
                del own[name]
    return own
