"""A cluster at a glance: what could not be seen is no number."""

from __future__ import annotations

from typing import Any

from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.status.overview import lag, last_roll, overview
from tests.unit import snapshots_base as captured
from tests.unit import verify_base
from tests.unit.snapshots_base import LAB


def test_the_overview_counts_leaders_and_replicas() -> None:
    found = overview(LAB, captured.seen("broker-missing"))
    hosts = found.hosts
    assert [hosts[n].registered for n in LAB.hosts] == [True, False, True]
    assert sum(hosts[n].leads or 0 for n in LAB.hosts) == 24
    assert (hosts["kafka2"].in_sync, hosts["kafka2"].hosted, hosts["kafka2"].leads) == (0, 24, 0)
    assert (hosts["kafka1"].in_sync, hosts["kafka1"].hosted) == (24, 24)
    assert sum(bool(h.controller) for h in hosts.values()) == 1
    assert [h.zookeeper for h in hosts.values()].count("leader") == 1
    assert hosts["kafka2"].processes["kafka"].uptime is None
    assert (hosts["kafka1"].processes["kafka"].uptime or 0) > 0


def test_what_could_not_be_seen_is_none_and_no_number() -> None:
    hosts = overview(LAB, captured.seen("all-down")).hosts
    assert hosts["kafka1"].unasked
    assert hosts["kafka1"].registered is hosts["kafka1"].leads is hosts["kafka1"].in_sync is None
    assert hosts["kafka1"].disk is None
    assert lag(LAB, "collector", captured.seen("all-down")).records is None


def test_a_lag_is_counted_in_records_and_seconds() -> None:
    found = lag(LAB, "collector", captured.seen("consumer-down"))
    assert found.records == 12
    assert found.seconds is not None
    assert 0 < found.seconds < 10
    read = lag(LAB, "archive", captured.seen("consumer-down"))
    assert (read.records, read.seconds, read.partitions) == (0, 0.0, 0)


def test_a_lag_of_which_a_partition_has_no_end_says_so() -> None:
    answers = captured.answers("healthy")
    del answers["ends"]["ends"]["trades"]["5"]
    assert lag(LAB, "collector", snapshot(answers)).partitions == 1
    answers = captured.answers("consumer-down")
    answers["groups"]["collector"]["waiting"] = None  # nothing of it could be fetched
    assert lag(LAB, "collector", snapshot(answers)).seconds is None


def disk_of(**changes: int) -> Any:
    answers = captured.answers("healthy")
    answers["machines"]["kafka1"]["disks"][DATA].update(changes)
    return overview(LAB, snapshot(answers)).hosts["kafka1"].disk


def test_days_left_are_counted_at_the_greater_of_what_is_promised_and_what_came() -> None:
    gb = 10**9
    quiet = disk_of(size=4 * gb, free=3 * gb, used=0, recent=0)
    assert (quiet.bytes_per_day, quiet.rate, quiet.days_left) == (50_000_000, "promised", None)
    busy = disk_of(size=4 * gb, free=2 * gb, used=gb, recent=gb)
    assert (busy.bytes_per_day, busy.rate, busy.days_left) == (gb, "written in the last day", 2.0)
    small = disk_of(size=4 * gb, free=100_000_000, used=0, recent=0)
    assert small.days_left == 2.0


def entry(roll: str, at: float, event: str, **more: str) -> dict[str, Any]:
    return {"roll": roll, "at": at, "event": event, "sentence": event, "by": "ops@there", **more}


def rolls(*journals: list[dict[str, Any]]) -> Any:
    return last_roll([verify_base.machine(journal=tuple(journal)) for journal in journals])


def test_the_last_roll_is_the_newest_of_all_hosts_journals() -> None:
    assert rolls([], []) is None
    first = [entry("a", 1, "begin"), entry("a", 2, "end")]
    found = rolls(first, [*first, entry("b", 3, "begin"), entry("b", 5, "stopped")])
    assert (found.roll, found.event, found.over, found.by) == ("b", "stopped", True, "ops@there")
    # A host that was away when it ended has no end of it.
    away = rolls([entry("a", 1, "begin"), entry("a", 9, "end")], [entry("a", 1, "begin")])
    assert (away.event, away.over) == ("end", True)
    going = rolls([entry("b", 3, "begin"), entry("b", 4, "step")])
    assert (going.event, going.over) == ("step", False)
    assert rolls([{"event": "end"}, {"at": "7", "roll": "x"}]) is None
