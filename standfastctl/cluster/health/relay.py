"""Whether a producer's relay takes records, and its spools are healthy."""

from __future__ import annotations

from collections.abc import Iterator

from standfastctl.cluster.files.layout import SPOOLS, STANDFAST
from standfastctl.cluster.health.finding import DEPLOY, Finding
from standfastctl.cluster.model import RELAY_UNIT, Producer
from standfastctl.cluster.observed.producer import ProducerSeen
from standfastctl.cluster.observed.snapshot import Answer
from standfastctl.cluster.sizes import show_size

OLD = 60.0  # seconds that a record may wait in a spool; the alarm's limit too
FULL = 0.8  # of a spool's size limit; likewise
JOURNAL = f"journalctl -u {RELAY_UNIT}"


def dismiss(topic: str) -> str:
    """The advice for a spool with set-aside or damaged records."""
    command = f"{STANDFAST} spool {SPOOLS}/{topic} --dismiss"
    return f"resend the records that standfastctl audit names; then, as root, {command}"


def answers(seen: ProducerSeen) -> list[Finding]:
    """Return a finding if the relay's status is not 200."""
    if not seen.refusal:
        return []
    return [Finding("the relay", "a relay that accepts records", f"it {seen.refusal}", JOURNAL)]


def spools(seen: ProducerSeen) -> Iterator[Finding]:
    """Find spools that are unreadable, nearly full, or have records that will not reach Kafka."""
    for topic, why in seen.unread.items():
        yield Finding(f"{SPOOLS}/{topic}", "a spool", why, JOURNAL)
    for topic, of in seen.spools.items():
        what = f"{SPOOLS}/{topic}"
        if of.fill >= FULL:
            yield Finding(what, f"less than {FULL:.0%} full", f"{of.fill:.0%}", JOURNAL)
        if of.set_aside or of.damaged:
            found = f"{of.set_aside:,} set aside, {of.damaged:,} damaged"
            yield Finding(what, "every record sent or waiting", found, dismiss(topic))


def room(producer: Producer, seen: ProducerSeen) -> list[Finding]:
    """Return a finding if the disk would be full before the spools are."""
    used = sum(of.bytes for topic, of in seen.spools.items() if topic in producer.topics)
    needed = producer.spool * len(producer.topics) - used
    if seen.free is None:
        return [Finding(SPOOLS, "a directory", "none", DEPLOY)]
    if seen.free >= needed:
        return []
    where = f"df {SPOOLS}; free some space, or lower producers.{producer.name}.spool"
    return [Finding(SPOOLS, f"{show_size(needed)} free", show_size(seen.free), where)]


def stalled(before: ProducerSeen, after: ProducerSeen) -> list[Finding]:
    """Find spools in which records waited both times, with no acknowledgement in between."""
    where = f"standfastctl status; if the cluster takes writes, {JOURNAL}"
    return [
        Finding(
            f"{SPOOLS}/{topic}",
            "a spool that drains",
            f"{now.waiting:,} waiting, the oldest for {now.seconds:.0f} s, and no acknowledgement",
            where,
        )
        for topic, then in before.spools.items()
        if (now := after.spools.get(topic, then)).waiting
        and then.waiting
        and now.acknowledged == then.acknowledged
    ]


def rights(producer: Producer, tls: bool, answer: Answer) -> Iterator[Finding]:
    """Judge what the brokers told the relay's identity (verify/rights.py). Without `tls` everybody
    may do everything.
    """
    for broker, why in answer["unreached"].items():
        where = f"standfastctl status; the route from {producer.address}; {DEPLOY}"
        yield Finding(broker, "an answer to the relay's identity", why, where)
    if (granted := answer["topics"]) is None:
        return
    for topic in producer.topics:
        if "WRITE" not in granted.get(topic, ()):
            yield Finding(f"topic {topic}", "write access for the relay", "access denied", DEPLOY)
    for topic, operations in granted.items() if tls else ():
        needed = {"WRITE", "DESCRIBE", "DESCRIBE_CONFIGS"} if topic in producer.topics else set()
        if more := ", ".join(sorted(set(operations) - needed)):
            look = (
                "once its spool for this topic is empty, run the deploy that standfastctl plan "
                "shows"
            )
            yield Finding(f"topic {topic}", "only the inventory's ACLs", f"also {more}", look)
