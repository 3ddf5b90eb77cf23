"""What status advises while a disk fills."""

from dataclasses import replace

import pytest

from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.observed.seen import GrowthSeen
from standfastctl.cluster.roll import gates
from standfastctl.cluster.settings import disk
from standfastctl.cluster.status import room
from standfastctl.cluster.status.room import HOLD
from standfastd.probe.growth import PLANNED_FREE
from standfastd.servers import hold
from tests.unit import snapshots_base as captured
from tests.unit.cluster.plan.plan_base import LAB

FLOOD, CALM = GrowthSeen("it is full in 3 min", "trades"), GrowthSeen()


def judged(free, used, growth, grants=frozenset()):
    """kafka2 has these shares of its disk free, and used by Kafka within the last day."""
    seen = captured.seen("disk-full")
    here = (machine := seen.machines["kafka2"]).disks[DATA]
    free, used = int(free * here.size), int(used * here.size)
    disks = {DATA: replace(here, free=free, used=used, recent=used)}
    machines = {**seen.machines, "kafka2": replace(machine, disks=disks, growth=growth)}
    topics = replace(seen.topics, grants=frozenset(grants))
    return captured.judged(replace(seen, machines=machines, topics=topics))


@pytest.mark.parametrize(
    ("free", "used", "growth", "state", "step"),
    [
        (0.4, 0.5, FLOOD, "degraded", "slow the producers of trades down"),
        (0.15, 0.01, FLOOD, "degraded", "standfastctl prune --records=trades;"),
        (0.0, 0.8, None, "degraded", "standfastctl prune --records=all;"),
        (0.0, 0.1, CALM, "degraded", "on kafka2: du "),
        (0.23, 0.6, CALM, "full", "standfastctl plan"),  # after a prune
    ],
)
def test_the_next_step(free, used, growth, state, step):
    found = judged(free, used, growth)
    assert (found.state, found.next[: len(step)]) == (state, step)
    assert ("full in 3 min; the topic trades grows most" in found.line) is (growth is FLOOD)


def test_a_full_disk_has_no_forecast():
    assert "0 B of" in (line := judged(0.0, 0.8, FLOOD).line) and "full in" not in line


def test_a_hold_is_an_outage_and_an_administrators_own_denial_is_not_it():
    found = judged(0.04, 0.8, FLOOD, HOLD)
    assert found.headline.startswith("down: producers are held back")
    assert found.next.startswith("standfastctl prune --records=trades")
    assert judged(0.23, 0.6, CALM, HOLD).next.startswith("standfastctl status --watch")
    assert judged(0.23, 0.6, CALM, {("User:*", "topic", "*", "not write")}).state == "full"


def test_the_hosts_draw_the_same_lines():
    assert {who for who, *_ in HOLD} == {hold.MARK, hold.EVERYBODY}
    assert (disk.LEAST_FREE, pytest.approx(1 - disk.USABLE)) == (hold.LEAST_FREE, PLANNED_FREE)


def test_a_disk_without_inodes_is_named_and_closes_the_gates():
    seen = captured.seen("disk-full")
    kafka2 = seen.machines["kafka2"]
    here = kafka2.disks[DATA]
    here = replace(here, free=here.size, used=0, recent=0, inodes=1000, free_inodes=0)
    seen = replace(seen, machines={**seen.machines, "kafka2": replace(kafka2, disks={DATA: here})})
    assert "0 of 1000 inodes left" in room._disk(LAB, "kafka2", seen.machines["kafka2"]).what
    assert "inodes" in str(gates.disks(LAB, seen, ["kafka2"]))
