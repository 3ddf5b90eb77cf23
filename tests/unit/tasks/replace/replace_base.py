"""What `replace` sees of a cluster, one snapshot after another."""

import dataclasses

import pytest

from standfastctl.cluster.observed.seen import BARE
from standfastctl.tasks.replace.replace import Replacement
from tests.unit.snapshots_base import seen


def looks(monkeypatch: pytest.MonkeyPatch, state: str, *bare: str, **kafka2: bool) -> None:
    """Let every look show that state, with these machines bare, or with kafka2 changed."""
    found = seen(state)
    machines = dict(found.machines)
    if kafka2:
        machines["kafka2"] = dataclasses.replace(machines["kafka2"], **kafka2)
    unasked = {**found.unasked, **dict.fromkeys(bare, BARE)}
    found = dataclasses.replace(found, machines=machines, unasked=unasked)
    monkeypatch.setattr(Replacement, "look", lambda _: found)
