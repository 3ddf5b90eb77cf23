"""Note which partitions are stuck before a roll begins, so that no step is blamed for them."""

from __future__ import annotations

from collections.abc import Iterable

from standfast.common.formats import few
from standfastctl.cluster.model import AIDES
from standfastctl.cluster.roll.due import Due
from standfastctl.cluster.roll.progress import judged
from standfastctl.queries.stalled import groups, stalled
from standfastctl.tasks.roll.step import Stepper


def note_stuck(stepper: Stepper, steps: Iterable[Due]) -> bool:
    """Tell the stepper and the operator what is stuck. Return whether that took a wait."""
    cluster = stepper.cluster
    if all(step.service in (*AIDES, *cluster.quorums) for step in steps):
        return False  # their gates do not judge consumers
    seen = [one for one in groups(cluster).groups.items() if one[0] not in stepper.history.paused]
    behind = [(name, at) for name, of in seen if judged(cluster, name, of) for at in of.behind]
    found = stalled(cluster, behind)
    stepper.history.stuck = frozenset((name, at.topic, at.partition) for name, at in found)
    for consumer in dict(found):
        where = few((at for name, at in found if name == consumer), 3, "; ")
        said = f"{consumer} is already stuck at {where}: the health checks ignore that"
        stepper.view.say(said, "yellow")
    return bool(behind)
