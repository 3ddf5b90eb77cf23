"""The notes of `status` on records that stay beyond their retention. Pure."""

from __future__ import annotations

from standfastctl.cluster.model import OFFSITE, Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.status.explain import Cause
from standfastctl.cluster.status.retention import Hold, retention_view

SILENT_SECONDS = 1800.0  # a takeover in a large cluster may take half of this
LASTED_SECONDS = 60.0  # as for the alarm records-held


def notes(cluster: Cluster, seen: Snapshot) -> list[Cause]:
    """Note who holds records beyond their retention, and a retention that does not run."""
    if not (report := retention_view(cluster, seen)):
        return []
    logs = f"journalctl -u standfast-probe on {report.host}"
    if (silent := seen.at - report.at) > SILENT_SECONDS:
        what = f"no host has run retention for {silent / 60:,.0f} min, so the disks only fill"
        return [Cause(what, logs, "full")]
    days = "" if report.disk_days is None else f"; a disk is full in {report.disk_days:.1f} days"
    found = [
        Cause(
            f"{hold.holder} keeps {hold.records:,} records of {hold.topics} "
            f"({show_size(hold.bytes)}) beyond their retention, for {hold.seconds / 60:,.0f} min "
            f"now: it {hold.why}{days}",
            f"standfastctl consumer resume {hold.holder}"
            if hold.holder in seen.paused
            else _step(cluster, hold),
            "full",
        )
        for hold in report.holds
        if hold.seconds >= LASTED_SECONDS
    ]
    trouble = f"retention cannot delete: {report.trouble}"
    return [*found, Cause(trouble, logs, "full")] if report.trouble else found


def _step(cluster: Cluster, hold: Hold) -> str:
    name, consumer = hold.holder, cluster.consumers.get(hold.holder)
    if name == OFFSITE and cluster.offsite:
        return f"standfastctl logs {OFFSITE}"
    letters = [own.dead_letter for n, own in cluster.collectors.items() if n == name]
    if consumer and {*consumer.topics, *letters} & {*hold.topics.replace(",", "").split()}:
        if "dead letters" in hold.why:
            return f"standfastctl refill --collector {name} --dead-letters, or with --dismiss"
        return f"standfastctl logs {name}"
    return f"start it; if it is gone for good: standfastctl release {name}"
