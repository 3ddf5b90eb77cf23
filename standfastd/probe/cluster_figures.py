"""What the probe sees of the cluster, as metrics. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from standfast.common.metrics.text import Sample, sample
from standfast.common.servers.questions import Partition
from standfastd.probe.cluster_alarms import LATE, Seen

FULL, DEGRADED, LAST_STAND, DOWN = range(4)
THROTTLES = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")
LISTED = 10  # late partitions of one consumer
Partitions = Mapping[str, Partition]


def rung(seen: Seen, partitions: Partitions, ids: Mapping[str, int], lowered: bool) -> int | None:
    """Return FULL, DEGRADED, LAST_STAND or DOWN; None if this machine cannot say.

    `ids` are the broker ids by machine; `lowered`: this machine's guardian knows of a last stand.
    """
    alive = {ids[name] for name, answers in seen.brokers.items() if answers and name in ids}
    if not alive:
        return DOWN
    if not partitions or not seen.brokers.get(seen.me):
        return None  # a witness has no guardian
    for one in partitions.values():
        needed = 1 if lowered else min(seen.min_isr, len(one.replicas))
        # Without a quorum a dead broker stays an in-sync replica, and writes wait for it.
        stuck = not any(seen.voters.values()) and not alive >= set(one.isr)
        if one.leader not in alive or len(alive & set(one.isr)) < needed or stuck:
            return DOWN
    if lowered:
        return LAST_STAND
    in_sync = all(len(one.isr) == len(one.replicas) > 1 for one in partitions.values())
    return (
        FULL if in_sync and all(seen.voters.values()) and all(seen.brokers.values()) else DEGRADED
    )


def of_servers(
    seen: Seen, partitions: Partitions, ids: Mapping[str, int], controller: int | None
) -> Iterator[Sample]:
    """Yield the samples of each voter and each broker."""
    for name, mode in seen.voters.items():
        yield sample("voter_up", bool(mode), machine=name)
        yield sample("voter_leader", mode == "leader", machine=name)
    counts = {
        "broker_replicas": Counter(n for one in partitions.values() for n in one.replicas),
        "broker_in_sync_replicas": Counter(n for one in partitions.values() for n in one.isr),
        "broker_leaders": Counter(one.leader for one in partitions.values()),
        "broker_controller": Counter([] if controller is None else [controller]),
    }
    for name, answers in seen.brokers.items():
        yield sample("broker_up", answers, machine=name)
        if partitions and name in ids:
            yield from (sample(what, of[ids[name]], machine=name) for what, of in counts.items())


def lag_seconds(answer: Mapping[str, Any], name: str, now: float) -> float | None:
    """Return the age of a group's oldest unread record; None if no partition of it was read."""
    group = answer["groups"][name]
    if "complaint" in group or not any(map(answer["ends"]["ends"].get, group["committed"])):
        return None
    return max(0.0, now - float(group["waiting"] or now))


def paused(answer: Mapping[str, Any]) -> dict[str, Mapping[str, Any]]:
    """Return the notes of the paused consumers, by name."""
    return {name: of for name, of in answer.get("controls", {}).items() if of.get("paused_by")}


def of_consumers(answer: Mapping[str, Any], now: float) -> Iterator[Sample]:
    """Yield each readable group's lag from `standfast ask`'s answer; `now` in Unix seconds."""
    ends = answer.get("ends", {}).get("ends", {})
    for name, group in answer.get("groups", {}).items():
        if (waits := lag_seconds(answer, name, now)) is not None:
            read = [(t, p, at) for t, of in group["committed"].items() for p, at in of.items()]
            lag = sum(max(0, ends[topic][partition] - at) for topic, partition, at in read)
            yield sample("consumer_lag_records", lag, consumer=name)
            yield sample("consumer_lag_seconds", waits, consumer=name)
    for name, note in paused(answer).items():
        since, by = note.get("paused_at", 0), note["paused_by"]
        yield sample("consumer_paused_timestamp_seconds", since, consumer=name, by=by)
    for name, lag in answer.get("offsets", {}).get("lag", {}).items():
        if lag is not None:
            yield sample("application_lag_records", lag, group=name)


def of_late(answer: Mapping[str, Any], before: Mapping[str, Any], now: float) -> Iterator[Sample]:
    """Yield each group's late partitions, and whether it never commits. `before` is the previous
    answer: a partition is stuck if nothing that is late on its host has moved since.
    """
    for name, group in answer.get("groups", {}).items():
        if "complaint" in group or name in paused(answer):
            continue
        then = before.get("groups", {}).get(name, {})
        late = [at for at in group.get("behind", ()) if now - (at["since"] or now) > LATE]
        busy = {at["host"] for at in late if at not in then.get("behind", ())}
        for at in sorted(late, key=lambda at: at["since"])[:LISTED]:
            place = {"topic": at["topic"], "partition": at["partition"], "machine": at["host"]}
            state = "stuck" if at["host"] and at["host"] not in busy else "lagging"
            yield sample("consumer_late_offset", at["offset"], consumer=name, state=state, **place)
        never = late and then.get("behind") and not any(group["committed"].values())
        yield sample("consumer_never_committed", bool(never), consumer=name)


def of_topics(answer: Mapping[str, Any]) -> Iterator[Sample]:
    """Yield each topic's min ISR and throttling from `standfast ask`'s answer."""
    for name, topic in answer.get("topics", {}).get("topics", {}).items():
        if least := topic["settings"].get("min.insync.replicas"):
            yield sample("topic_min_in_sync_replicas", int(least), topic=name)
            yield sample("topic_throttled", any(map(topic["own"].get, THROTTLES)), topic=name)


def of_canaries(took: Sequence[float | None]) -> Iterator[Sample]:
    """Yield each partition's samples from what `standfast canary` printed."""
    for partition, seconds in enumerate(took):
        yield sample("canary_acknowledged", seconds is not None, partition=partition)
        if seconds is not None:
            yield sample("canary_acknowledgement_seconds", seconds, partition=partition)


def changes(before: Seen, seen: Seen) -> Iterator[str]:
    """Which servers fell silent or came back between two looks: lines for the timeline."""
    for name in seen.machines():
        was, now = _answering(before, name), _answering(seen, name)
        if gone := [server for server in was if server not in now]:
            yield f"fault: cannot reach the {' and the '.join(gone)} of {name}"
        if back := [server for server in now if server not in was]:
            yield f"back: can reach the {' and the '.join(back)} of {name} again"


def _answering(seen: Seen, name: str) -> list[str]:
    both = {"broker": seen.brokers.get(name), "voter": seen.voters.get(name) is not None}
    return [server for server, answers in both.items() if answers]
