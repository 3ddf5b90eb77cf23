"""How far everybody who needs a topic's records has come: its groups, and its collectors' sinks."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from standfast.common.servers.ask_kafka import committed_offsets, words
from standfast.supervision import turns
from standfastctl import connect
from standfastctl.cluster.maintenance.oldest import Cuts, Place
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.settings.patterns import covers
from standfastctl.tasks.audit import audit

SECONDS = 60.0  # for the groups: after a start, their coordinators load the offsets first
ANSWER = 10.0

# Each partition's first offset that somebody has not passed, and why, as the end of a sentence.
Passed = dict[Place, tuple[int, str]]


def passed(cluster: Cluster, places: Collection[Place], before: int, sinks: bool) -> Passed:
    """Ask the groups, and with `sinks` audit the records older than `before` (Unix ms). Whoever
    cannot be asked has passed nothing.
    """
    try:
        groups = _groups(cluster, places)
    except OSError as error:
        return dict.fromkeys(places, (0, f"the groups' offsets are unknown ({error})"))
    marks = [*by_groups(cluster, places, groups)]
    marks += _by_sinks(cluster, places, before) if sinks else ()
    found: Passed = {}
    for place, offset, why in marks:
        found[place] = min(found.get(place, (offset, why)), (offset, why))
    return {place: found.get(place, (0, "no group has read them")) for place in places}


def by_groups(
    cluster: Cluster, places: Collection[Place], groups: dict[str, Cuts]
) -> Iterator[tuple[Place, int, str]]:
    """Yield the position of each reader: a group with an offset in the topic, and whoever the
    inventory says reads it. Dead letters wait for a refill, however far a group has read them.
    """
    letters = {one.dead_letter for one in cluster.collectors.values()}
    for topic in {topic for topic, _ in places}:
        readers = {name for name, of in groups.items() if any(at[0] == topic for at in of)}
        readers |= {name for name, one in cluster.consumers.items() if topic in one.topics}
        for own in cluster.applications.values():
            begun = any(covers(pattern, name) for pattern in own.joins for name in readers)
            if not begun and any(covers(pattern, topic) for pattern in own.reads):
                readers.add(own.joins[0])
        for place in (place for place in places if place[0] == topic):
            for name in readers:
                yield place, groups.get(name, {}).get(place, 0), f"{name} has not read them"
            if topic in letters:
                yield place, 0, "they are dead letters"


def _groups(cluster: Cluster, places: Collection[Place]) -> dict[str, Cuts]:
    """Return every group's offsets. Raises OSError unless all coordinators answer."""
    from confluent_kafka import KafkaException

    admin, brokers = connect.admin(cluster), cluster.bootstrap.split(",")
    for _ in turns(SECONDS, 2):
        try:
            # A broker lists the groups that it coordinates, so all of these must have a leader.
            kept = admin.list_topics(timeout=ANSWER).topics.get("__consumer_offsets")
            if kept and any(one.leader < 0 for one in kept.partitions.values()):
                raise OSError("some groups have no coordinator")
            listed = admin.list_consumer_groups(request_timeout=ANSWER).result(ANSWER + 1)
            if listed.errors:
                raise KafkaException(listed.errors[0])
            names = [group.group_id for group in listed.valid]
            return {name: committed_offsets(name, places, brokers, ANSWER) for name in names}
        except (KafkaException, OSError) as error:
            why = words(error)
    raise OSError(why)


def _by_sinks(
    cluster: Cluster, places: Collection[Place], before: int
) -> Iterator[tuple[Place, int, str]]:
    """Yield the first record that a sink lacks: a group's offset outlives a lost disk."""
    for name, collector in cluster.with_sinks.items():
        for topic in sorted({topic for topic, _ in places} & set(collector.topics)):
            print(f"auditing the sink of {name} for {topic}", flush=True)
            try:
                found = audit.ask(cluster, name, audit.Asked(topic, until=before))
                parts = {} if found.unasked else {part.number: part for part in found.partitions}
            except OSError:
                parts = {}
            for place in (place for place in places if place[0] == topic):
                if not (part := parts.get(place[1])) or part.complaint:
                    yield place, 0, f"the sink of {name} could not be audited"
                elif lacks := part.missing | part.displaced | part.cut:
                    yield place, lacks.pairs()[0][0], f"the sink of {name} lacks some"
