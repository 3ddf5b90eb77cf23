"""Clocks jump 15 and 60 days ahead, and back; then the active controller dies."""

from __future__ import annotations

from pathlib import Path

import pytest

from drills import faults
from drills.faults.clocks import log_starts
from drills.lab import clock
from drills.plan import Planned
from standfastctl.cluster.model import Cluster
from standfastctl.lab.machine import Lab
from tests.drills.common import loaded, nothing_is_lost, staged
from tests.drills.own_topic import committed, lost, send, topic
from tests.lab.common import inventory_with, until

pytestmark = pytest.mark.lab("bare", kraft="long")
# Kafka looks for expired offsets every ten minutes, and a jump is shorter.
OFTEN = {"offsets.retention.check.interval.ms": "10000"}
IDLE_GROUPS = [f"idle-{number}" for number in range(9)]  # some for each coordinator
FORTNIGHT_MS = str(14 * clock.DAY_SECONDS * 1000)


def test_no_record_and_no_offset_is_lost_and_the_control_loses_records(
    cluster: Cluster, lab: Lab, tmp_path: Path
) -> None:
    for host in cluster.nodes:
        clock.install(lab.plan, host)
    inventory = inventory_with(cluster, tmp_path, kafka__settings=OFTEN)
    staged(inventory)
    # The idle groups read a topic of their own: they would hold the load's records.
    with (
        topic(cluster, "control", 3, retention_ms=FORTNIGHT_MS) as control,
        topic(cluster, "idle", 3) as idle,
        loaded(cluster, lab, tmp_path) as it,
    ):
        unguarded, resting = (send(cluster, tmp_path / name, name, 600) for name in (control, idle))
        for group in IDLE_GROUPS:
            committed(cluster, group, idle, commit=7)
        it.stream.healthy()
        for kind, targets in (
            ("clock 15 days ahead", tuple(cluster.hosts)[:1]),
            ("all clocks 60 days ahead", tuple(cluster.nodes)),
        ):
            faults.strike(it, Planned(kind, targets))
            gone = sum(log_starts(cluster, control).values())
            print(f"{kind}: the control has lost {gone} of {unguarded.acknowledged} records")
            assert gone, "Kafka's own retention deleted nothing: the brokers saw no jump"
            offsets = {group: committed(cluster, group, idle) for group in IDLE_GROUPS}
            assert offsets == dict.fromkeys(IDLE_GROUPS, 7)
        # Followers may have stopped fetching its partitions, which were idle.
        send(cluster, tmp_path / "afterwards", control, 600)
        it.in_sync()
        # The controllers have seen a later time, and by themselves would not elect for 60 days.
        # Writes need that election only if a broker dies too.
        active = it.voters.serve()
        dying = (active,) if active in cluster.hosts else (active, min(cluster.hosts))
        faults.strike(it, Planned("silent death", dying))
        until(cluster, "full")
        print(f"{nothing_is_lost(it).acknowledged} records were acknowledged")
        assert lost(it.stream.topic, it.stream) == []
        assert lost(idle, resting) == []
        assert lost(control, unguarded), "the drills' own judge does not see it"
