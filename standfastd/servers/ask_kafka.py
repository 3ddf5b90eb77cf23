"""Questions to Kafka, over its own protocol: each ends in time, and says why it has no answer.

`bootstrap` are the brokers ("host:port") by way of which the cluster is asked, `until` is when
the answer must be there: a Deadline, or a time.monotonic(). Without it, each request gets the time
for a busy server. Answers are plain JSON, as standfastd.servers.ask says.

Over 300 lines: one function for each part of that answer.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import astuple
from typing import Any

from standfast import clients, deadlines
from standfast.common.servers import controls as notes
from standfast.common.servers import group_offsets, questions
from standfast.common.servers.members import assigned
from standfast.common.servers.topic_log import Next, following
from standfast.errors import UserError
from standfastd.servers import grants, host_groups, passwords, quotas
from standfastd.servers.retention import AGES_GROUP, is_bookkeeping

Answer = Mapping[str, Any]
Until = deadlines.Deadline | float | None
BEHIND = 3.0  # seconds for which a record is unread before its partition is listed as behind


def left(until: Until) -> float:
    """The seconds that the next request may take."""
    if isinstance(until, deadlines.Deadline):
        return until.left()
    return deadlines.answering() if until is None else max(0.05, until - time.monotonic())


def complaint(why: object) -> dict[str, Any]:
    """In place of an answer: why there is none."""
    return {"complaint": str(why)}


def broker(address: str, seconds: float = deadlines.CONNECT) -> Answer:
    """The brokers that one broker knows."""
    try:
        known = questions.kafka_metadata(address, seconds).brokers
        return {"brokers": {str(n): at for n, at in known.items()}}
    except OSError as error:
        return complaint(f"{address} is unreachable ({error})")


def topics(bootstrap: Sequence[str], until: Until = None) -> Answer:
    """Return every topic with its partitions and settings. "unset" is why the settings could not be
    read: a broker reads them from ZooKeeper, which needs a quorum. With TLS there are also "grants"
    ([principal, kind, name, operation]), "quotas" ([principal, what, most]) and "passwords" (the
    users who have one).
    """
    from confluent_kafka import KafkaException

    admin = clients.admin(bootstrap)
    try:
        metadata = admin.list_topics(timeout=left(until))
    except KafkaException as error:
        return complaint(f"no broker reported it ({words(error)})")
    found, answered = metadata.topics, metadata.brokers.get(metadata.orig_broker_id)
    brokers = [f"{answered.host}:{answered.port}"] if answered else bootstrap
    try:
        settings, unset = _topic_settings(admin, list(found), left(until)), ""
        secured = clients.identity(brokers[0]) is not None
        allowed = grants.there(admin, left(until)) if secured else []
        limited = quotas.there(brokers, left(until)) if secured else []
        known = passwords.there(brokers, left(until)) if secured else []
    except (KafkaException, OSError) as error:
        settings, unset = {}, f"no broker reported it ({words(error)})"
        allowed, limited, known = [], [], []
    return {
        "unset": unset,
        "grants": [astuple(grant) for grant in allowed],
        "quotas": [astuple(quota) for quota in limited],
        "passwords": known,
        "topics": {name: {**of, **settings.get(name, {})} for name, of in placed(found).items()},
    }


def placed(found: Mapping[str, Any]) -> dict[str, Answer]:
    """Return the library's topic metadata in the shape that `topics` uses, without settings."""
    return {
        name: {
            "partitions": [
                [p.leader, list(p.replicas), list(p.isrs)]
                for _, p in sorted(topic.partitions.items())
            ],
            "settings": {},
            "own": {},
        }
        for name, topic in sorted(found.items())
    }


def _topic_settings(admin: Any, names: list[str], seconds: float) -> dict[str, Answer]:
    from confluent_kafka.admin import ConfigResource, ConfigSource

    resources = [ConfigResource(ConfigResource.Type.TOPIC, name) for name in names]
    # DescribeConfigs refuses an empty list.
    answers = admin.describe_configs(resources, request_timeout=seconds) if resources else {}
    found: dict[str, Answer] = {}
    for resource, future in answers.items():
        entries = future.result(seconds + 1).values()
        own = [e for e in entries if int(e.source) == ConfigSource.DYNAMIC_TOPIC_CONFIG.value]
        there = {e.name: str(e.value) for e in own}
        found[resource.name] = {"settings": {e.name: str(e.value) for e in entries}, "own": there}
    return found


def broker_settings(broker_id: int, bootstrap: Sequence[str], until: Until = None) -> Answer:
    """Return a broker's effective "settings" and the "sources" of their values, as ConfigSource
    names them; or a complaint. The broker itself is asked.
    """
    from confluent_kafka import KafkaException
    from confluent_kafka.admin import ConfigResource, ConfigSource

    resource = ConfigResource(ConfigResource.Type.BROKER, str(broker_id))
    try:
        admin = clients.admin(bootstrap)  # a variable keeps it alive until the answer comes
        answers = admin.describe_configs([resource], request_timeout=left(until))
        entries = answers[resource].result(left(until) + 1).values()
    except (KafkaException, TimeoutError) as error:
        return complaint(f"broker {broker_id} did not report it ({words(error)})")
    known = {source.value: source.name for source in ConfigSource}
    sources = {e.name: known.get(int(e.source)) for e in entries}
    return {"settings": {e.name: e.value for e in entries}, "sources": sources}


def overrides(broker_id: int, bootstrap: Sequence[str], until: Until = None) -> Answer:
    """Return a broker's dynamic settings, or a complaint."""
    found = broker_settings(broker_id, bootstrap, until)
    if "complaint" in found:
        return found
    own = (name for name, source in found["sources"].items() if source == "DYNAMIC_BROKER_CONFIG")
    return {"settings": {name: str(found["settings"][name]) for name in own}}


def groups(
    readers: Mapping[str, Sequence[str]],
    bootstrap: Sequence[str],
    until: Until = None,
    hosts: Mapping[str, str] | None = None,
    on_each_host: Collection[str] = (),
) -> dict[str, Any]:
    """Return {"groups": each group's offsets, "ends": the high watermarks}; `readers` are the
    groups, each with the topics that it reads. `hosts` has the brokers' addresses by name.
    Readers in `on_each_host` have a group on each host, and those are reported as one.

    An offset is that of the group's next record: transaction markers, which nobody reads or
    commits, are skipped. "held" has the offsets at which an open transaction stops every reader.
    "behind" lists the partitions whose next record is old or cannot be fetched, each with the host
    that it is assigned to. Only if there are any is the group asked for its "members", a count.
    """
    topics_read = sorted({topic for names in readers.values() for topic in names})
    tails = end_offsets(topics_read, bootstrap, until)
    if "complaint" in tails:
        return {"groups": dict.fromkeys(readers, tails), "ends": tails}

    def group(name: str) -> Answer:
        def read(group_id: str) -> Answer:
            return _group(group_id, readers[name], tails["ends"], bootstrap, until)

        if name in on_each_host:
            return host_groups.folded(name, list(hosts or ()), bootstrap, read)
        answer = read(name)
        return assigned(name, answer, bootstrap, hosts or {}) if answer.get("behind") else answer

    with ThreadPoolExecutor(max_workers=max(1, len(readers))) as pool:
        found = dict(zip(readers, pool.map(group, readers), strict=True))
    return {"groups": found, "ends": tails}


def offsets(consumers: Collection[str], bootstrap: Sequence[str], until: Until = None) -> Answer:
    """Return "commits": [topic, partition, offset, metadata] of each group's commits, and "lag":
    the unread records of each group that is not one of the `consumers`, or None if unknown.
    """
    try:
        found = group_offsets.of_all_groups(bootstrap, left(until), without=[AGES_GROUP])
    except OSError as error:
        return complaint(error)
    others = [n for n in found if not is_bookkeeping(n) and n.partition("@")[0] not in consumers]
    read = sorted({topic for name in others for topic, _ in found[name]})
    ends = end_offsets(read, bootstrap, until).get("ends", {}) if read else {}
    lag: dict[str, int | None] = dict.fromkeys(sorted(others))
    for name in others:
        with suppress(KeyError):  # a partition has no leader
            lag[name] = sum(
                max(0, ends[t][str(n)] - of.offset) for (t, n), of in found[name].items()
            )
    commits = {name: [[*at, *of] for at, of in its.items()] for name, its in found.items()}
    return {"commits": commits, "lag": lag}


def controls(consumers: Collection[str], bootstrap: Sequence[str], until: Until = None) -> Answer:
    """Return "controls": each consumer's note on its pause and rollbacks, or a complaint."""

    def one(name: str) -> Answer:
        try:
            return notes.read(name, bootstrap, left(until))
        except (OSError, UserError) as error:
            return complaint(error)

    with ThreadPoolExecutor(max_workers=max(1, len(consumers))) as pool:
        return {"controls": dict(zip(consumers, pool.map(one, consumers), strict=True))}


def committed_offsets(
    group: str, partitions: Iterable[tuple[str, int]], bootstrap: Sequence[str], seconds: float
) -> dict[tuple[str, int], int]:
    """Return the offsets that a group has committed. Unlike `groups`, this includes partitions
    without a leader, because only the coordinator is asked. Raises OSError.
    """
    from confluent_kafka import KafkaException, TopicPartition

    client = clients.reader(group, bootstrap)
    try:
        found = client.committed([TopicPartition(*one) for one in partitions], timeout=seconds)
    except KafkaException as error:
        raise OSError(words(error)) from None
    finally:
        client.close()
    if wrong := [one.error.str() for one in found if one.error]:
        raise OSError(wrong[0])
    return {(one.topic, one.partition): one.offset for one in found if one.offset >= 0}


def end_offsets(names: list[str], bootstrap: Sequence[str], until: Until = None) -> Answer:
    """Return "ends": the high watermarks of these topics' partitions that have a leader."""
    from confluent_kafka import KafkaException, TopicPartition
    from confluent_kafka.admin import OffsetSpec

    admin = clients.admin(bootstrap)
    try:
        found = admin.list_topics(timeout=left(until)).topics
        # The library would wait for a missing leader until the time is up.
        places = [
            TopicPartition(name, p.id) for name in names if name in found
            for p in found[name].partitions.values() if p.leader >= 0
        ]  # fmt: skip
        newest: Any = OffsetSpec.latest()  # type: ignore[no-untyped-call]
        latest = dict.fromkeys(places, newest)
        # Leave half of the time for the groups' offsets, which are asked next.
        seconds = left(until) / 2
        answers = admin.list_offsets(latest, request_timeout=seconds) if latest else {}
        ends: dict[str, dict[str, int]] = {name: {} for name in names}
        for place, future in answers.items():
            try:
                ends[place.topic][str(place.partition)] = future.result(seconds + 1).offset
            except KafkaException:  # this partition has no leader: the topics' look says so
                continue
    except (KafkaException, TimeoutError) as error:
        return complaint(f"no broker reported it ({words(error)})")
    return {"ends": ends}


def _group(
    name: str,
    reads: Sequence[str],
    ends: Mapping[str, Mapping[str, int]],
    bootstrap: Sequence[str],
    until: Until,
) -> Answer:
    from confluent_kafka import KafkaException, TopicPartition

    # It never subscribes, so it is no member; and it must never commit.
    client = clients.reader(name, bootstrap, enable_partition_eof="true")
    try:
        places = [TopicPartition(topic, int(p)) for topic in reads for p in ends.get(topic, {})]
        answers = client.committed(places, timeout=left(until)) if places else []
        wrong = next((p.error for p in answers if p.error is not None), None)
        if wrong is not None:
            return complaint(f"its committed offsets cannot be read ({wrong.str()})")
        committed: dict[str, dict[str, int]] = {topic: {} for topic in reads}
        behind = []
        for place in answers:
            if place.offset >= 0:
                committed[place.topic][str(place.partition)] = place.offset
            if max(place.offset, 0) < ends[place.topic][str(place.partition)]:
                # Never committed: it reads from the log's start (auto.offset.reset=earliest).
                start = place.offset if place.offset >= 0 else -2  # OFFSET_BEGINNING
                behind.append(TopicPartition(place.topic, place.partition, start))
        ahead = following(client, behind, left(until))
        stored = [one.stored for one in ahead.values() if one.stored is not None]
        held: dict[str, dict[str, int]] = {}
        for (topic, number), one in ahead.items():
            # A group that commits nothing though there are records keeps its offsets elsewhere.
            if any(committed.values()) or not stored:
                committed[topic][str(number)] = one.offset
            if one.stored is None and one.offset < ends[topic][str(number)]:
                held.setdefault(topic, {})[str(number)] = one.offset
        stored += _opened(held, bootstrap, until)
        waiting = min(stored) / 1000 if stored else None
        return {
            "committed": committed,
            "waiting": waiting,
            "held": held,
            "behind": _behind(behind, ahead),
        }
    except KafkaException as error:
        return complaint(f"its coordinator did not respond ({words(error)})")
    finally:
        client.close()


def _behind(places: Iterable[Any], ahead: Mapping[tuple[str, int], Next]) -> list[Answer]:
    """List those of a group's `places` whose next record is old, or could not be fetched."""
    found: list[Answer] = []
    for place in places:
        at = {"topic": place.topic, "partition": place.partition, "host": ""}
        if (one := ahead.get((place.topic, place.partition))) is None:
            found.append(at | {"offset": max(place.offset, 0), "since": None})
        elif one.stored is not None and time.time() - one.stored / 1000 > BEHIND:
            found.append(at | {"offset": one.offset, "since": one.stored / 1000})
    return found


def _opened(
    held: Mapping[str, Mapping[str, int]], bootstrap: Sequence[str], until: Until
) -> list[int]:
    """When (Unix ms) the open transactions at these offsets began."""
    from confluent_kafka import TopicPartition

    if not held:
        return []
    client = clients.reader("standfast-reading", bootstrap, isolation_level="read_uncommitted")
    try:
        places = [TopicPartition(t, int(p), at) for t, of in held.items() for p, at in of.items()]
        found = following(client, places, left(until)).values()
        return [one.stored for one in found if one.stored is not None]
    finally:
        client.close()


def words(error: BaseException) -> str:
    """Return the text of a client library's error."""
    first: Any = error.args[0] if error.args else None
    return str(first.str()) if hasattr(first, "str") else str(error) or type(error).__name__
