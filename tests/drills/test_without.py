"""A machine is down for days: what can be changed meanwhile is, and the rest when it is back."""

from __future__ import annotations

from pathlib import Path

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.drills.fab import fab, roll
from standfastctl.drills.power import boot
from standfastctl.lab.machine import Lab
from tests.drills.test_roll import LITTLE, RESTARTS, flowing, staged, went_well
from tests.lab.conftest import inventory_with, made_live, of_voters

pytestmark = [pytest.mark.drill, pytest.mark.usefixtures("deployed")]


def test_a_change_goes_on_without_a_dead_machine_and_reaches_it_when_it_is_back(
    cluster: Cluster, lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    made_live(cluster)
    voter = cluster.quorum.service
    changed = inventory_with(
        cluster,
        tmp_path,
        kafka__settings=RESTARTS,
        topics__trades__settings={"index.interval.bytes": 8192},
        **of_voters(cluster, heap="144M"),
    )
    away = list(cluster.hosts)[1]
    others = [name for name in cluster.voters if name != away]
    with flowing(cluster, "without", LITTLE) as stream:
        assert f"{away} can be reached" in fab(changed, "roll", f"--without={away}").text
        lab.kill(away)
        try:
            with monkeypatch.context() as said:
                said.setenv(connect.WITHOUT, away)
                staged(changed)
                assert fab(changed, "plan").code == 2
                done = roll(changed)
            assert done.code == 1, done.text
            assert "has to wait: partitions would have fewer copies" in " ".join(done.text.split())
            assert [n for n in others if f"{voter} on {n}: healthy" not in done.text] == []
            assert "kafka on " not in done.text.partition(" to do, ")[2].partition("done: ")[0]
        finally:
            boot(lab, [away], print)
        stream.whole()
        assert f"{voter} on {away}" in fab(changed, "status").text
        staged(changed)
        assert f"{voter} on {away}: healthy" in went_well(roll(changed)).text
    assert "nothing to roll" in went_well(roll(changed)).text
