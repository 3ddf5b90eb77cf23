"""Settings that are wrong only together: replication and min ISR, time-outs, the disk."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping

from standfastctl.cluster.fields import UNIT_SECONDS
from standfastctl.cluster.inventory.draft import Draft
from standfastctl.cluster.model import Collector, Consumer, Handler
from standfastctl.cluster.problems import shown
from standfastctl.cluster.settings.catalogue import catalogue
from standfastctl.cluster.settings.disk import DAY_MS, Demand, too_small
from standfastctl.cluster.settings.legal import whole
from standfastctl.cluster.settings.protocol import LEVELS, OLDEST_PROTOCOL, PROTOCOL, is_older
from standfastctl.cluster.settings.values import broker_defaults, promise_facts

KAFKA = "kafka.settings"
LAGS = frozenset({"min.compaction.lag.ms", "max.compaction.lag.ms"})
FAILOVER = (
    "broker.session.timeout.ms",
    "broker.heartbeat.interval.ms",
    "controller.quorum.request.timeout.ms",
)


def check_together(d: Draft) -> None:
    """Add the problems of combined settings to the draft, as far as their values could be read."""
    if d.kafka is not None and d.promise is not None and d.hosts:
        _replication(d)
        _disk(d)
        _sink_retention(d)
    _protocol(d)
    _zookeeper_sessions(d)
    _kraft_sessions(d)
    if d.controller and (version := d.controller.metadata_version) not in ("", *LEVELS):
        known = " or ".join(f'"{release}"' for release in LEVELS)
        d.problem("controller.metadata_version", f"must be {known}, is {shown(version)}")
    for name, consumer in d.consumers.items():
        if consumer is not None:
            _consumer_sessions(d, consumer, f"consumers.{name}.settings")


def harmless(d: Draft) -> Iterator[str]:
    """Yield the paths of topic settings that break the catalogue's rule, and yet keep the promise:
    endless retention, and the compaction of a topic with a `size`, which then spares every record
    of the promised days (cluster/settings/values.py). Dead letters may lack a key.
    """
    letters = {c.dead_letter for c in d.consumers.values() if isinstance(c, Collector)}
    for name, topic in d.topics.items():
        own = topic.settings if topic else {}
        if whole(own.get("retention.ms", "")) == -1:
            yield f"topics.{name}.settings.retention.ms"
        compacted = "compact" in own.get("cleanup.policy", "")
        if topic and topic.size and compacted and name not in letters and LAGS.isdisjoint(own):
            yield f"topics.{name}.settings.cleanup.policy"


def _sound(d: Draft, path: str, overrides: Mapping[str, str]) -> dict[str, str]:
    """The overrides that have no problem of their own."""
    return {name: value for name, value in overrides.items() if not d.refused(f"{path}.{name}")}


def _brokers(d: Draft) -> dict[str, str]:
    assert d.kafka is not None and d.promise is not None
    facts = promise_facts(d.promise, len(d.hosts))
    return broker_defaults(facts, _sound(d, KAFKA, d.kafka.settings), d.metadata)


def _replication(d: Draft) -> None:
    assert d.kafka is not None
    brokers, set_here = _brokers(d), d.kafka.settings
    for name in (
        "default.replication.factor",
        "offsets.topic.replication.factor",
        "transaction.state.log.replication.factor",
    ):
        if int(brokers[name]) > len(d.hosts) >= 3:
            d.problem(
                f"{KAFKA}.{name}",
                f"must be at most {len(d.hosts)}, the number of hosts, is {brokers[name]}",
            )
    for isr, factor in (
        ("min.insync.replicas", "default.replication.factor"),
        ("transaction.state.log.min.isr", "transaction.state.log.replication.factor"),
    ):
        name = factor if factor in set_here and isr not in set_here else isr
        if isr in set_here or factor in set_here:
            _below(d, f"{KAFKA}.{name}", int(brokers[isr]), int(brokers[factor]), name == isr)
    for topic_name, topic in d.topics.items():
        if topic is None:
            continue
        own = _sound(d, f"topics.{topic_name}.settings", topic.settings)
        min_isr = int(own.get("min.insync.replicas", brokers["min.insync.replicas"]))
        if "min.insync.replicas" in own:
            place = f"topics.{topic_name}.settings.min.insync.replicas"
            _below(d, place, min_isr, topic.replication, True)
        elif topic.replication < 3:
            _below(d, f"topics.{topic_name}.replication", min_isr, topic.replication, False)


def _below(d: Draft, place: str, min_isr: int, replication: int, at_isr: bool) -> None:
    if min_isr < replication or d.refused(place):
        return
    values = (
        f"must be below the replication, {replication}, is {min_isr}"
        if at_isr
        else f"must be above min.insync.replicas, {min_isr}, is {replication}"
    )
    d.problem(place, f"{values}: with one machine down nothing could be written")


def _disk(d: Draft) -> None:
    assert d.promise is not None
    brokers = _brokers(d)
    retention, roll = int(brokers["log.retention.ms"]), int(brokers["log.roll.ms"])
    replication, hint = 1, ""
    for name, topic in d.topics.items():
        if topic is None:
            continue
        replication = max(replication, topic.replication)
        if topic.size:
            continue
        own = _sound(d, f"topics.{name}.settings", topic.settings)
        kept = whole(own.get("retention.ms", "")) or 0
        if kept == -1:
            what = "no disk holds a stream for ever; say how much the topic holds, such as 100MB"
            d.problem(f"topics.{name}.size", f"is missing, and retention.ms is -1: {what}")
        elif kept > retention >= 0:
            retention, hint = kept, f"; if {name} is small, give it a `size`"
        roll = max(roll, whole(own.get("segment.ms", "")) or 0)
    sizes = [entry.disk or d.promise.disk for entry in d.hosts.values() if entry is not None]
    smallest = min([d.promise.disk, *sizes])
    if retention < 0:
        d.problem("promise.disk", "no disk holds records that are kept without end (retention -1)")
        return
    demand = Demand(
        bytes_per_day=d.promise.bytes_per_day,
        retention_days=retention / DAY_MS,
        roll_days=roll / DAY_MS,
        replication=min(replication, len(d.hosts)),
        hosts=len(d.hosts),
        sized=sum(of.size or 0 for of in (*d.topics.values(), *d.applications.values()) if of),
    )
    message = too_small(demand, smallest)
    if message is not None:
        named = [
            f"hosts.{name}.disk"
            for name, entry in d.hosts.items()
            if entry is not None and entry.disk == smallest
        ]
        place = named[0] if named and smallest < d.promise.disk else "promise.disk"
        d.problem(place, message + hint)


def _sink_retention(d: Draft) -> None:
    """Refuse a sink's retention that has no effect, or is shorter than that of its topics."""
    usual = int(_brokers(d)["log.retention.ms"])
    for name, sink in d.sinks.items():
        if sink is None or not sink.retention:
            continue
        place = f"sinks.{name}.retention"
        users = [c for c in d.consumers.values() if isinstance(c, Collector) and c.sink == name]
        stored = {topic for c in users if not isinstance(c, Handler) for topic in c.topics}
        if users and not stored:
            d.problem(place, "deletes only a plain collector's rows, not a handler's; take it out")
        kept_ms = {}
        for topic in filter(None, map(d.topics.get, sorted(stored))):
            own = whole(topic.settings.get("retention.ms", ""))
            kept_ms[topic.name] = usual if own is None else own
        if endless := [topic for topic, ms in kept_ms.items() if ms < 0]:
            remedy = "take it out, or store that topic in another sink"
            d.problem(place, f"is shorter than that of {endless[0]}, which has no end; {remedy}")
        elif (longest := max(kept_ms.values(), default=0)) > sink.retention * 1000:
            unit = "d" if longest >= DAY_MS else "m"
            least = f"{math.ceil(longest / 1000 / UNIT_SECONDS[unit])}{unit}"
            topic_name = max(kept_ms, key=kept_ms.__getitem__)
            why = "no row is deleted while the log has its record"
            d.problem(place, f"must be at least {least}, the retention of {topic_name}: {why}")


def _protocol(d: Draft) -> None:
    pinned = _sound(d, KAFKA, d.kafka.settings).get(PROTOCOL) if d.kafka else None
    if pinned and is_older(pinned, OLDEST_PROTOCOL):
        d.problem(
            f"{KAFKA}.{PROTOCOL}",
            f"must be at least 2.8, is {shown(pinned)}: sinks and producers need the topic ids of"
            " that protocol; leave it out",
        )
    elif pinned and is_older(pinned, "3.0-IV1"):  # from there on Kafka ignores the setting
        for _, path, overrides in d.overrides():
            for name in (name for name in overrides if name.endswith("message.format.version")):
                d.problem(f"{path}.{name}", "could choose a format without producer ids; remove it")


def _zookeeper_sessions(d: Draft) -> None:
    if d.kafka is None or d.zookeeper is None:
        return
    name = "zookeeper.session.timeout.ms"
    ours = _sound(d, KAFKA, d.kafka.settings)
    theirs = _sound(d, "zookeeper.settings", d.zookeeper.settings)
    session = _number("broker", ours, name)
    tick = _number("zookeeper", theirs, "tickTime")
    least = _number("zookeeper", theirs, "minSessionTimeout", 2 * tick)
    most = _number("zookeeper", theirs, "maxSessionTimeout", 20 * tick)
    if least <= session <= most:
        return
    if name in ours:
        d.problem(
            f"{KAFKA}.{name}",
            f"must be {least} to {most}, is {session}: ZooKeeper allows 2 to 20 ticks"
            f" of {tick} ms, and takes the nearest without a word",
        )
    else:
        key = next(k for k in ("tickTime", "minSessionTimeout", "maxSessionTimeout") if k in theirs)
        d.problem(
            f"zookeeper.settings.{key}",
            f"allows sessions of {least} to {most} ms, and the brokers ask for {session}"
            f" ({KAFKA}.{name})",
        )


def _kraft_sessions(d: Draft) -> None:
    """Refuse a session that ends before a live broker has found a new active controller."""
    if d.kafka is None or d.controller is None:
        return
    own = _sound(d, KAFKA, d.kafka.settings)
    known = catalogue("broker", d.metadata).written
    values = {e.name: own.get(e.name, e.value or "") for e in known if e.name in FAILOVER}
    session, beat, request = (int(values[name]) for name in FAILOVER)
    if session < (least := 3 * beat + 2 * request):
        d.problem(
            f"{KAFKA}.{next(name for name in FAILOVER if name in own)}",
            f"a session of {session} ms must hold three heartbeats of {beat} ms and two requests of"
            f" {request} ms, or a controller's death gets live brokers fenced; set {FAILOVER[0]}"
            f" to {least} or more",
        )


def _consumer_sessions(d: Draft, consumer: Consumer, path: str) -> None:
    own = _sound(d, path, consumer.settings)

    def value(name: str) -> int:
        return _number("consumer", own, name)

    session, beat = value("session.timeout.ms"), value("heartbeat.interval.ms")
    poll = value("max.poll.interval.ms")
    if beat * 3 > session:
        name = "heartbeat.interval.ms" if "heartbeat.interval.ms" in own else "session.timeout.ms"
        d.problem(
            f"{path}.{name}",
            f"three heartbeats of {beat} ms must fit into a session of {session} ms,"
            " or one that is lost looks like a death",
        )
    if session > poll:
        name = "session.timeout.ms" if "session.timeout.ms" in own else "max.poll.interval.ms"
        d.problem(
            f"{path}.{name}",
            f"the session, {session} ms, must not be longer than max.poll.interval.ms, {poll}",
        )


def _number(kind: str, own: Mapping[str, str], name: str, default: int | None = None) -> int:
    """The whole number that `name` has: the override, or what the catalogue says."""
    given = whole(own.get(name, ""))
    if given is not None:
        return given
    if default is not None:
        return default
    found = catalogue(kind).find(name)
    assert found is not None and found[0].value is not None, name
    return int(found[0].value)
