"""Write an audit's results to the machines, as metrics."""

from __future__ import annotations

import shlex
import sys
import time
from collections.abc import Iterator, Mapping

from standfast.collector.audit.together import Audit
from standfast.common.metrics.text import Sample, sample, text
from standfastctl import tasks
from standfastctl.cluster.files.layout import METRICS
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.roll.commands import sh
from standfastctl.tasks.audit.spools import Spools

FINDINGS = ("log", "missing", "changed", "stray", "gone", "dead")


def note(
    cluster: Cluster,
    audits: Mapping[str, Audit],
    whole: bool,
    lost: int = 0,
    spools: Spools | None = None,
) -> None:
    """Write each collector's audit as metrics on every machine that answers. `whole` says that no
    time range was given. An audit of a time range, of some of a collector's topics, or without one
    of their producers is written only if it found a fault, since it says nothing of the rest.
    `lost` counts the records that are in a ledger and not in the log.
    """
    commands, spools = [], spools or Spools()
    for name, audit in audits.items():
        topics = set(cluster.collectors[name].topics)
        left_out = any(topics & {*cluster.producers[one].topics} for one in spools.left_out)
        every = {p.topic for p in audit.partitions} >= topics and not left_out
        counts = {
            "lost": lost,
            "missing since the spool": spools.count("missing", name),
            "damaged in a spool": spools.count("damaged", name),
        }
        unread = any(topics & {*of} for of in spools.unread.values())
        good = audit.good and not (unread or any(counts.values()))
        if (whole and every) or not good:
            path, content = (
                f"{METRICS}/audit-{name}.prom",
                text(_samples(name, audit, good, counts)),
            )
            commands += [f"printf %s {shlex.quote(content)} > {path}.new", f"mv {path}.new {path}"]
    if commands:
        command = sh(f"mkdir -p {METRICS}", *commands)
        noted, _ = tasks.split(tasks.run_on(cluster, cluster.present, command))
        if not noted:
            print("standfast: audit: no machine could note it for the metrics", file=sys.stderr)


def _samples(name: str, audit: Audit, good: bool, counts: Mapping[str, int]) -> Iterator[Sample]:
    yield sample("audit_timestamp_seconds", time.time(), collector=name)
    yield sample("audit_good", good, collector=name)
    for what, count in counts.items():
        yield sample("audit_records", count, collector=name, finding=what)
    for what in FINDINGS:
        count = sum(len(getattr(partition, what)) for partition in audit.partitions)
        yield sample("audit_records", count, collector=name, finding=what)
