"""A spool's state as a test wants it, and the metrics that a relay writes of it."""

from __future__ import annotations

import time
from types import SimpleNamespace

from standfast.ranges import Ranges


def state(age=None, fill=0.01, topic="trades", **ranges):
    """Ten records, all acknowledged, but for those in `ranges`: waiting=[(8, 10)]."""
    kinds = ("waiting", "set_aside", "damaged", "dismissed")
    of = {kind: Ranges(ranges.get(kind, ())) for kind in kinds}
    spooled = Ranges([(1, 10)])
    return SimpleNamespace(
        feed="app1-0a", topic=topic, in_use=True, spooled=spooled, **of,
        acknowledged=spooled - of["waiting"] - of["set_aside"] - of["damaged"],
        oldest_at=None if age is None else int((time.time() - age) * 1000),
        bytes=int(fill * 10**9), max_bytes=10**9,
    )  # fmt: skip
