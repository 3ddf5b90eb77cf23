"""The page's sight of each captured state: what the machines' probes would publish of it."""

from __future__ import annotations

import math
from collections.abc import Iterator

from standfast.common.metrics.text import Sample, parsed, sample, text
from standfast.common.servers.questions import Partition
from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.tasks.monitoring import gather
from standfastd.page.sight import Sight
from standfastd.probe import cluster_figures as figures
from standfastd.probe import topic_usage
from standfastd.probe.cluster_alarms import Seen
from standfastd.retention.usage import Usage
from standfastd.timeline.events import event
from tests.unit import snapshots_base as captured

CONFIG = gather.config(captured.LAB)
IDS = {name: host.broker_id for name, host in captured.LAB.hosts.items()}
DAY, STEP = 86_400, 360


def sight(name: str) -> Sight:
    """Of a captured state, after a day that is made up."""
    seen = captured.seen(name)
    lag = list(figures.of_consumers(captured.answers(name), seen.at))
    readers = dict.fromkeys(CONFIG.consumers, 12_345)
    trades = Usage(6, 123_456_789, 45 * 10**9, 1234.5, int((seen.at - 7 * DAY) * 1000), readers)
    lag += topic_usage.samples(
        {"trades": trades, "trades.dead-letter": Usage(3, 0, 0, 0, None, {})}
    )
    samples = [
        one
        for host in seen.machines
        for one in parsed(text([*_published(seen, host), *lag]), host=host)
    ]
    samples += producer(seen.at)
    since = seen.at - DAY
    times = [since + n * STEP for n in range(1, DAY // STEP + 1)]
    kinds = ("deploy", "roll", "fault", "alarm", "over", "guardian", "back", "state")
    events = [
        event(at, kinds[n % 8], "a sentence " * n, "kafka1") for n, at in enumerate(times[::9])
    ]
    rate = [(at, 900 + 800 * math.sin(at / 9000)) for at in times]
    pause = [(at, 0.3 if n % 70 else 7.0) for n, at in enumerate(times)]
    states = [(since, times[70], 0), (times[70], times[80], 1), (times[80], seen.at, 0)]
    return Sight(since, seen.at, samples, events, STEP, rate, pause, states)


def producer(at: float, **spool: float) -> list[Sample]:
    """What app1 publishes: a relay that runs, and an empty spool but for these figures."""
    names = "waiting_records oldest_seconds used_bytes set_aside_records damaged_records"
    values = dict.fromkeys(names.split(), 0.0) | {"limit_bytes": 100} | spool
    labels = {"host": "app1", "topic": "trades", "owner": "relay"}
    found = [sample(f"spool_{n}", v, **labels) for n, v in values.items()]
    alive = {"relay_timestamp_seconds": at, "relay_up": 1}
    return [*found, *(sample(name, value, host="app1") for name, value in alive.items())]


def _published(seen: Snapshot, host: str) -> Iterator[Sample]:
    machine = seen.machines[host]
    partitions = {
        f"{topic.name}-{number}": Partition(p.leader, p.replicas, p.isr)
        for topic in seen.topics.topics.values()
        for number, p in enumerate(topic.partitions)
    }
    voters = {name: None if v.complaint else v.state for name, v in seen.voters.items()}
    brokers = {name: not broker.complaint for name, broker in seen.brokers.items()}
    watched = Seen(host, voters, brokers, min_isr=2)
    yield sample("probe_timestamp_seconds", seen.at)
    yield sample("machine_timestamp_seconds", seen.at)
    yield sample("certificate_expiry_timestamp_seconds", seen.at + 300 * DAY, identity="root")
    if (rung := figures.rung(watched, partitions, IDS, bool(machine.last_stand))) is not None:
        yield sample("cluster_state", rung)
    yield from figures.of_servers(watched, partitions, IDS, seen.registry.controller)
    for unit, shown in machine.units.items():
        yield sample("unit_up", shown["ActiveState"] == "active", unit=unit)
    if machine.last_stand:
        yield sample("alarm_active", 1, cause="last-stand")
    for what in ("size", "free", "used", "recent") if DATA in machine.disks else ():
        yield sample(f"disk_{what}_bytes", getattr(machine.disks[DATA], what), server="kafka")
