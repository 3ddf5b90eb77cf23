"""Voters as a last stand and a rejoin see them."""

from dataclasses import replace
from typing import Any

from standfastctl.cluster.observed.seen import Narrowed
from standfastctl.cluster.recovery.ensemble import (
    Sight,
)

NAMES = ("kafka1", "kafka2", "kafka3", "witness1", "witness2")  # voters 1 to 5
EPOCH, ZXID = 3, 0x3_0000_0010
RECORD = Narrowed((2,), 1_700_000_000.0, "ops@desk", EPOCH, ZXID)
AWAY = Sight(complaint="no response on any port")
Seen = dict[str, Sight]


def there(**more: Any) -> Sight:
    """A machine that can be looked at: its voter has data, and serves nobody."""
    sight: dict[str, Any] = {
        "holds": True, "epoch": EPOCH, "zxid": ZXID, "logged": ZXID, "answers": frozenset({2181}),
    }  # fmt: skip
    return Sight(**{**sight, **more})


def world(**of: Sight) -> Seen:
    """All five voters; those that are not named are away."""
    return {**dict.fromkeys(NAMES, AWAY), **of}


def inside(*numbers: int, **of: Sight) -> Seen:
    """A narrowed ensemble of these voters, which serves; the first leads. The rest is away."""
    record = replace(RECORD, voters=numbers)
    serve = {
        NAMES[n - 1]: there(
            record=record, mode="leader" if n == numbers[0] else "follower",
            members=frozenset(numbers), epoch=EPOCH + 1, zxid=ZXID + 500, logged=ZXID + 500,
        )
        for n in numbers
    }  # fmt: skip
    return world(**{**serve, **of})
