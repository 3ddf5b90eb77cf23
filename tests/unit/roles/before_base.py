"""Run the checks that precede a deploy."""

from types import SimpleNamespace

import pytest

from roles import before
from standfastctl.cluster.observed.seen import MachineSeen
from tests.unit import snapshots_base as captured
from tests.unit import verify_base


def refuse(
    monkeypatch: pytest.MonkeyPatch, name: str, topics: str = "[]", **others: MachineSeen
) -> None:
    """What the first host decides for all, of a cluster in a captured state, some machines of it
    in another one.
    """
    machines = {**captured.seen(name).machines, **others}
    monkeypatch.setattr(before, "_is_first", lambda: True)
    monkeypatch.setattr(before, "_machines", lambda: machines)
    monkeypatch.setattr(before, "cluster", verify_base.lab)
    monkeypatch.setattr(before, "inventory", SimpleNamespace(get_group=lambda _: ["kafka1"]))
    monkeypatch.setattr(before, "differences", lambda _: topics)
    sets = {n: {s.service: s for s in verify_base.sets(n)} for n in machines}
    monkeypatch.setattr(before.roles, "rendered", sets.__getitem__)
    before._refuse.cache_clear()
    before.refuse()
