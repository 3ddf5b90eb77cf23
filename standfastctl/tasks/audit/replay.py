"""`standfastctl refill --into`: replay a time range of a topic's log, into a file or another topic.

Timestamps are not monotonic across leaders. So the replay reads a margin on either side, and
selects each record by its own timestamp.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from rich.console import Console
from rich.progress import Progress
from rich.text import Text
lazy from confluent_kafka import KafkaException, TopicPartition

from standfast.collector.audit.audit import MARGIN, TRANSACTION, opened
from standfast.collector.audit.compare import Topic
from standfast.collector.audit.together import Opened
from standfast.common.servers.topic_log import ANSWER, SILENCE, following
from standfast.errors import UserError
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.errors import RemoteError
from standfastctl.tasks.audit.audit import Asked
from standfastctl.tasks.audit.into import AGAIN, REPLAYED_HEADER, Into, IntoFile, IntoTopic
from standfastctl.tasks.audit.screen import clock, transaction
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step

if TYPE_CHECKING:
    from standfast.common.servers.topic_log import TopicLog

ENDS = 60.0  # seconds for the brokers to say where each partition begins and ends
BATCH = 1000  # records that are held at a time
STEP = 500  # records between two steps of the bar
TO_TOPIC = "topic:"
UNLOCKED = "it changes no service, and must not wait for a roll"


@dataclass
class Span:
    """The earliest and the latest timestamp (Unix ms) of the replayed records."""

    first: int | None = None
    last: int | None = None

    def add(self, at: int) -> None:
        """Widen the span to include `at`."""
        self.first = at if self.first is None else min(self.first, at)
        self.last = at if self.last is None else max(self.last, at)


@dataclass
class Replay(Operation):
    """Replays into a file on the control node. It locks no machine, since it changes none."""

    heading, doing = "replay of", "a replay"
    asked: Asked
    into: str
    rate: float

    def machines(self, cluster: Cluster) -> list[str]:
        return []

    def resume_line(self) -> str:
        return ""  # it would begin anew

    def plan(self, run: Run) -> Plan:
        if not os.path.lexists(self.into):  # an existing file is reported first, without a broker
            known(topics(run.cluster, {self.asked.topic}), self.asked.topic, "--topic")
        return Plan([self.step(run, partial(IntoFile, Path(self.into)))])

    def step(self, run: Run, target_of: Callable[[], Into]) -> Step:
        """Return the step that opens the target, and fills it."""

        def take() -> Plan:
            with target_of() as target:
                try:
                    code = replay(run.cluster, run.console, self.asked, target, self.rate)
                except BaseException as error:
                    error.add_note(target.left())
                    raise
            return Plan(exit_code=code)

        return Step(f"write records of {self.asked.topic} into {self.into}", take)


class ReplayIntoTopic(Replay):
    """Replays into another topic."""

    unlocked = UNLOCKED

    def plan(self, run: Run) -> Plan:
        topic, name = self.asked.topic, self.into.removeprefix(TO_TOPIC)
        found = topics(run.cluster, {topic, name})
        known(found, topic, "--topic")
        known(found, name, "--into", "; standfastctl deploy creates those of the inventory")
        target = partial(IntoTopic, run.cluster, name, same=found[name] == found[topic])
        question = Question(f"write records of {topic} into {name}?")
        return Plan([self.step(run, target)], question=question)


def read(topic: str, since: str, until: str, into: str, collector: str) -> Asked:
    """Check the options, and return the replay's scope. Raises UserError for wrong usage."""
    if collector:
        what = "makes no sense with --into: it replays a topic's log, whatever any sink holds"
        raise UserError("--collector", what)
    if not topic or not (since or until):
        what = "needs --topic, and --since or --until: of which topic, and which time?"
        raise UserError("--into", what)
    if into in ("", TO_TOPIC):
        raise UserError("--into", "should be a file, or topic:NAME")
    if into == TO_TOPIC + topic:
        raise UserError("--into", f"would write {topic} into itself: name another topic, or a file")
    return Asked.of(topic, since, until)


def topics(cluster: Cluster, wanted: set[str]) -> Mapping[str, int]:
    """Return each topic's number of partitions. Ask up to three times for the `wanted` topics: a
    broker that has just started may not know them yet.
    """
    found: dict[str, int] = {}
    for _ in range(3):
        try:
            answer = connect.admin(cluster).list_topics(timeout=ANSWER).topics
        except KafkaException as error:
            why = error.args[0].str()
            what = f"kafka: no broker says which topics there are: {why}"
            raise RemoteError(what, AGAIN) from error
        found |= {n: len(t.partitions) for n, t in answer.items() if t.error is None}
        if wanted <= set(found):
            break
        time.sleep(0.5)
    return {name: number for name, number in found.items() if not name.startswith("__")}


def known(found: Mapping[str, int], name: str, option: str, more: str = "") -> None:
    """Raise UserError unless `name` is among the topics `found`."""
    if name not in found:
        there = ", ".join(sorted(found)) or "none"
        raise UserError(f"{option}: {name}", f"no such topic; there are {there}{more}")


# --- the replay itself ---


def replay(cluster: Cluster, console: Console, asked: Asked, target: Into, rate: float) -> int:
    """Copy the records, print the outcome, and return the exit code. Raises Failure, OSError."""
    log = connect.topic_log(
        cluster,
        asked.topic,
        ENDS,
        None if asked.since is None else max(0, asked.since - MARGIN),
        None if asked.until is None else asked.until + MARGIN,
        silence=SILENCE,
        batch=BATCH,
    )
    span = copied(console, log, asked, target, rate)
    begin, held = begins(cluster, log), held_back(cluster, log, asked)
    target.finish()  # from here on the target is safe
    refused = sum(target.refused.values())
    words = f"{target.written:,} records of {asked.topic}"
    if span.first is not None:
        words += f", stored {clock(span.first)} to {clock(span.last)},"
    said = [Text(f"{words} are in {target.name}", "bold red" if refused else "bold green")]
    for why, number in target.refused.most_common():
        said.append(Text(f"{number:,} were refused: {why}", "red"))
    if target.resent:
        twice = f"one that arrived twice has the same header {REPLAYED_HEADER} both times"
        said.append(Text(f"some were sent again: {twice}", "yellow"))
    said += [Text(f"not there: {sentence}", "red") for sentence in held]
    said += [Text(sentence, "yellow") for sentence in older(asked, begin)]
    for text in said:
        console.print(text, soft_wrap=True)
    return 1 if refused or held else 0


def copied(console: Console, log: TopicLog, asked: Asked, target: Into, rate: float) -> Span:
    """Write each requested record to the target, and return their span. Raises OSError if the log
    could not be read completely, and whatever the target raises.
    """
    span, handed, began = Span(), 0, time.monotonic()
    with (
        Progress(console=console, transient=True, disable=not console.is_terminal) as progress,
        closing(iter(log)) as records,
    ):
        bar = progress.add_task(f"reading {log.topic}", total=None)
        for number, message in enumerate(records, start=1):
            if log.unread:
                break  # some partitions' ends are unknown: the replay cannot be complete
            if number % STEP == 1:
                total = sum(log.ends.values()) - sum(log.starts.values())
                progress.update(bar, completed=number, total=total)
            kind, at = message.timestamp()
            if not kind or not asked.holds(at):
                continue
            target.write(message)
            span.add(at)
            handed += 1
            if rate:  # the throttle: no faster than asked for
                time.sleep(max(0.0, began + handed / rate - time.monotonic()))
    log.whole()
    return span


def held_back(cluster: Cluster, log: TopicLog, asked: Asked) -> list[str]:
    """Return a sentence for each open transaction that hides requested records. Raises OSError if
    that cannot be determined.
    """
    topic = Topic(asked.topic, "", until=asked.until)
    consumer, peek = (
        connect.consumer(
            cluster, "standfast-reading", enable_partition_eof="true", isolation_level=level
        )
        for level in ("read_committed", "read_uncommitted")
    )
    patience, said = time.monotonic() + TRANSACTION, []
    try:
        for number, end in log.ends.items():
            if found := opened(consumer, peek, topic, number, end, patience):
                said.append(f"{asked.topic}/{number}: {transaction(Opened(**found))}")
    except KafkaException as error:
        why = error.args[0].str()
        what = f"kafka: {asked.topic}: where its log ends is not known: {why}"
        raise RemoteError(what, AGAIN) from error
    finally:
        consumer.close()
        peek.close()
    return said


# --- what is older than the log ---


def begins(cluster: Cluster, log: TopicLog) -> dict[int, int | None]:
    """Return the time (Unix ms) of the oldest record left in each partition that has deleted some,
    or None for one that is now empty. Unreadable partitions are left out.
    """
    places = [TopicPartition(log.topic, n, first) for n, first in log.firsts.items() if first > 0]
    consumer = connect.consumer(cluster, "standfast-reading", enable_partition_eof="true")
    try:
        found = following(consumer, places, ANSWER / 2)
    except KafkaException:
        return {}
    finally:
        consumer.close()
    return {number: one.stored for (_, number), one in found.items()}


def older(asked: Asked, begin: Mapping[int, int | None]) -> list[str]:
    """Return warnings if the requested range begins before the log does. Pure."""
    late = [at for at in begin.values() if at is not None and at > (asked.since or 0)]
    empty = [f"{asked.topic}/{number}" for number, at in begin.items() if at is None]
    said = []
    if late:
        first, last = clock(min(late)), clock(max(late))
        more = f", and in some partitions as late as {last}" if last != first else ""
        said.append(f"the log begins at {first}{more}: what is older can no longer be had")
    if empty:
        said.append(f"the log has deleted all that was in {', '.join(empty)}")
    return said
