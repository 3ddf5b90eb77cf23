"""A spool's state as a test wants it, and a producer's answer with it."""

from __future__ import annotations

import time

from standfast.ranges import Ranges
from standfast.spool.state import SpoolState


def state(age=None, fill=0.01, topic="trades", **ranges):
    """Ten records, all acknowledged, but for those in `ranges`: waiting=[(8, 10)]."""
    kinds = ("waiting", "set_aside", "damaged", "dismissed")
    of = {kind: Ranges(ranges.get(kind, ())) for kind in kinds}
    spooled = Ranges([(1, 10)])
    return SpoolState(
        feed="app1-0a", topic=topic, in_use=True, spooled=spooled, **of,
        acknowledged=spooled - of["waiting"] - of["set_aside"] - of["damaged"],
        oldest_at=None if age is None else int((time.time() - age) * 1000),
        bytes=int(fill * 10**9), max_bytes=10**9,
    )  # fmt: skip


def answer(spool=None, **changes):
    """What queries/relay.py prints of a relay that runs, with this spool."""
    spools = {"trades": (spool or state()).as_json()}
    return {"at": time.time(), "refusal": "", "free": 10**10, "spools": spools, **changes}
