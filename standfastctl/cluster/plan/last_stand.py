"""Why nothing is deployed, planned or rolled during a last stand."""

from __future__ import annotations

import time

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.plan.refused import Refusal
from standfastctl.cluster.recovery.under_way import inside, last_stand, narrowed, survivor
from standfastctl.cluster.words import listed

LAST_STAND, ENSEMBLE = "last stand", "ensemble"
STANDS = (LAST_STAND, ENSEMBLE)  # the `what` of these refusals
WHY = (
    "new records are on one disk only, and the guardian controls the topics' min.insync.replicas "
    "and flush.messages until every partition has its replicas in sync"
)
INSTEAD = "bring the other hosts back first, or replace them: standfastctl status shows how"
NARROWED = (
    "{}'s ensemble is narrowed, and a voter started with the inventory's voter list could form a "
    "second one"
)
REJOIN = (
    "bring the others back first, with standfastctl rejoin or standfastctl replace: standfastctl "
    "status shows which"
)


def refusals(cluster: Cluster, seen: Snapshot) -> list[Refusal]:
    """Return the refusals that a last stand or a narrowed ensemble causes; otherwise []."""
    found = []
    if stand := last_stand(seen):
        now = f"{survivor(cluster, stand)} since {_clock(stand.since)}"
        found.append(Refusal((), LAST_STAND, now, "over", WHY, INSTEAD))
    if of := narrowed(seen.machines.values()):
        now = f"{listed(inside(cluster, of))} since {_clock(of.since)}"
        why = NARROWED.format(cluster.quorum.title)
        found.append(Refusal((), ENSEMBLE, now, "whole", why, REJOIN))
    return found


def _clock(at: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(at))
