"""What a deploy refuses before it changes anything on any host."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from pyinfra.api.exceptions import DeployError

from roles import before
from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.tasks.deploy import PART, Part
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


def test_a_healthy_cluster_is_deployed(monkeypatch: pytest.MonkeyPatch) -> None:
    refuse(monkeypatch, "healthy")


@pytest.mark.parametrize(
    ("name", "says"),
    [("last-stand", "one disk holds the only copy"), ("narrowed", "could make a second one")],
)
def test_nothing_is_deployed_in_a_last_stand(
    name: str, says: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(DeployError, match="refused, and no host was changed") as refused:
        refuse(monkeypatch, name)
    assert says in str(refused.value)


@pytest.mark.parametrize("name", ["last-stand", "narrowed"])
def test_a_replacements_deploy_runs_in_a_last_stand(name, monkeypatch):
    monkeypatch.setenv(PART, Part.SERVICES)
    refuse(monkeypatch, name)


def test_nothing_is_deployed_over_what_others_run(monkeypatch: pytest.MonkeyPatch) -> None:
    """Units of our names on a machine that never had a set of ours."""
    made_by_hand = verify_base.machine("kafka2", sets={}, links={})
    with pytest.raises(DeployError, match=r"kafka2: kafka\.service: somebody else's"):
        refuse(monkeypatch, "healthy", kafka2=made_by_hand)
