"""Compare a sink with the log, record by record, and print both as offset ranges, in JSON.

Streams each partition up to its last stable offset alongside the sink's rows, in constant memory.
`standfastctl audit` combines the results of several hosts.
"""

from __future__ import annotations

import json
import re
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass, field
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Any

from standfast import clients
from standfast.collector.audit.refill import batches, beside, logged
from standfast.collector.collect.config import Config, load, reader
from standfast.collector.collect.topic_ids import topic_id
from standfast.collector.sinks.base import Unavailable
from standfast.common.servers.leaders import require_agreement
from standfast.common.servers.topic_log import (
    ANSWER,
    EARLIEST,
    LATEST,
    PAUSE,
    Stretch,
    at,
    following,
    partitions,
    watermarks,
)
from standfast.errors import Failure
from standfast.ranges import Ranges
from standfast.records import record_of
from standfast.supervision import turns

if TYPE_CHECKING:
    import argparse

    from confluent_kafka import Consumer

    from standfast.collector.sinks.base import Sink

ROWS = """SELECT "offset", sha256 FROM records WHERE topic_id = ? AND partition = ?
    AND "offset" >= ? AND "offset" < ? ORDER BY "offset" """
DEAD = """SELECT "offset", reason, whole FROM dead_letters WHERE topic_id = ? AND partition = ?
    AND "offset" >= ? AND "offset" < ? ORDER BY "offset" """
OLDER = """SELECT "offset" FROM {} WHERE topic_id = ? AND partition = ? AND "offset" < ?
    ORDER BY "offset" DESC LIMIT 1"""
MARGIN = 60_000  # ms: the log's time is not monotonic across leaders
TRANSACTION = 5.0  # seconds that a transaction may stay open before it is worth a word
KINDS, OTHERS = 20, "others"  # how many kinds of reasons are told apart
ENDLESS = 2**62  # above every offset: a row behind the log's end is one too many


@dataclass
class Part:
    """One partition's offsets. `log`: the log has a record. `stored`: the sink has the same record.
    `changed`: the sink has another content. `stray`: only the sink has a record.
    """

    log: Ranges = field(default_factory=Ranges)
    stored: Ranges = field(default_factory=Ranges)
    changed: Ranges = field(default_factory=Ranges)
    stray: Ranges = field(default_factory=Ranges)


def merge(
    log: Iterable[tuple[int, Callable[[], bytes]]], rows: Iterable[tuple[int, bytes]]
) -> Part:
    """Compare the log's records with the sink's rows, both in ascending order of offsets, and
    return the result. A record's content is hashed only where the sink has a row for it.
    """
    part = Part()
    ahead = iter(rows)
    row = next(ahead, None)
    for offset, digest in log:
        part.log.add_next(offset)
        while row is not None and row[0] < offset:
            part.stray.add_next(row[0])
            row = next(ahead, None)
        if row is not None and row[0] == offset:
            same = bytes(row[1]) == digest()
            (part.stored if same else part.changed).add_next(offset)
            row = next(ahead, None)
    while row is not None:
        part.stray.add_next(row[0])
        row = next(ahead, None)
    return part


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options of `standfast audit`."""
    parser.add_argument("config", type=Path, metavar="collector.toml")
    parser.add_argument("--topic", help="only this topic")
    since = f"only records appended since then (Unix ms; {MARGIN // 1000} s more are read)"
    parser.add_argument("--since", type=int, metavar="MS", help=since)
    parser.add_argument("--until", type=int, metavar="MS", help="and until then")


def run(args: argparse.Namespace) -> int:
    """Print one object: who was asked, and a list of partitions."""
    config = load(args.config)
    topics = [topic for topic in config.topics if args.topic in (None, topic)]
    require_agreement(config.bootstrap, topics)
    found = [row for topic in topics for row in audited(config, topic, args.since, args.until)]
    json.dump(
        {"consumer": config.name, "host": config.instance, "partitions": found},
        sys.stdout,
        separators=(",", ":"),
    )
    print()
    return 0


@dataclass(frozen=True)
class Topic:
    """A topic that is audited. `until` is up to when it is read (Unix ms), None for all of it."""

    name: str
    id: str
    compacted: bool = False
    until: int | None = None


def audited(
    config: Config, name: str, since: int | None, until: int | None
) -> Iterator[dict[str, Any]]:
    """Yield each partition's audit. Raises Failure if the brokers or the sink cannot be asked."""
    from confluent_kafka import KafkaException

    consumer, peek = reader(config), reader(config, "read_uncommitted")
    try:
        topic = Topic(name, topic_id(config.bootstrap, name), _compacted(config, name), until)
        spans = _spans(consumer, name, since, until)
        # Open the sink after reading the committed offsets: all below them is stored by then.
        with closing(config.open_sink(create=False)) as sink:
            rows = [_partition(consumer, sink, topic, n, span) for n, span in spans.items()]
        highs = watermarks(peek, name, list(spans), LATEST)
        patience = time.monotonic() + TRANSACTION
        for found in rows:
            number, end = found["partition"], found["end"]
            behind = highs[number] > end  # else no transaction can hold anything back
            found["open"] = opened(consumer, peek, topic, number, end, patience) if behind else None
            yield found
    except KafkaException as error:
        raise Failure("kafka", f"{name} cannot be read: {error.args[0].str()}") from error
    except Unavailable as error:
        raise Failure("sink", str(error)) from error
    finally:
        consumer.close()
        peek.close()


def _compacted(config: Config, topic: str) -> bool:
    from confluent_kafka.admin import ConfigResource

    asked = [ConfigResource(ConfigResource.Type.TOPIC, topic)]
    admin = clients.admin(config.bootstrap)  # must stay alive until its answer has come
    answers = admin.describe_configs(asked, request_timeout=ANSWER)
    found = next(iter(answers.values())).result()
    return "compact" in str(found["cleanup.policy"].value)


@dataclass(frozen=True)
class Span:
    """The offsets to audit: from `start` to `end` (exclusive). `committed` is the group's committed
    offset; `first` is the log's first offset.
    """

    first: int
    start: int
    end: int
    committed: int


def _spans(consumer: Consumer, topic: str, since: int | None, until: int | None) -> dict[int, Span]:
    from confluent_kafka import TopicPartition

    numbers = partitions(consumer, topic)
    places = [TopicPartition(topic, number) for number in numbers]
    committed = {p.partition: p.offset for p in consumer.committed(places, timeout=ANSWER)}
    low, high = (watermarks(consumer, topic, numbers, side) for side in (EARLIEST, LATEST))
    starts = low if since is None else at(consumer, topic, high, since - MARGIN)
    ends = high if until is None else at(consumer, topic, high, until + MARGIN)
    return {n: Span(low[n], starts[n], ends[n], max(0, committed[n])) for n in numbers}


def _partition(
    consumer: Consumer, sink: Sink, topic: Topic, number: int, span: Span
) -> dict[str, Any]:
    end = ENDLESS if topic.until is None else span.end
    bounds = (topic.id, number, span.start, end)
    log = Stretch(consumer, topic.name, number, span.start, span.end)
    records = ((m.offset() or 0, lambda m=m: record_of(m, topic.id).sha256) for m in log)
    part = merge(records, sink.rows(ROWS, bounds))
    both = _kept_beside(consumer, sink, (topic.id, topic.name, number), part.changed)
    from_the_first = span.start <= span.first
    kinds, cut = letters(sink, (topic.id, number, 0 if from_the_first else span.start, end))
    # Look for deleted records only if the topic is not compacted and is read from its start.
    whole = not topic.compacted and from_the_first
    older = highest(sink, topic.id, number, span.first) if whole and span.first else None
    # The sink alone rightly holds what retention deleted, what compaction removed, and what was
    # written during the audit.
    rightly = Ranges()
    if part.stray:
        low, high = (
            watermarks(consumer, topic.name, [number], s)[number] for s in (EARLIEST, LATEST)
        )
        rightly = Ranges((a, b - 1) for a, b in ((0, low), (span.end, high)) if a < b)
    stray = Ranges() if topic.compacted else part.stray - rightly
    return {
        "topic_id": topic.id,
        "topic": topic.name,
        "partition": number,
        "new": sink.new,
        "first": span.first,
        "highest": older,
        "start": span.start,
        "end": span.end,
        "committed": span.committed,
        "log": part.log.pairs(),
        "stored": (part.stored | both).pairs(),
        "changed": (part.changed - both).pairs(),
        "stray": stray.pairs(),
        "dead": {kind: offsets.pairs() for kind, offsets in kinds.items()},
        "cut": cut.pairs(),
        "complaint": log.complaint,
    }


def _kept_beside(
    consumer: Consumer, sink: Sink, place: tuple[str, str, int], changed: Ranges
) -> Ranges:
    """Return the `changed` offsets whose record in the log a refill has stored beside the other."""
    found = Ranges()
    records = map(beside, logged(consumer, place, changed))
    for second_id, of_epoch in groupby(records, lambda record: record.topic_id):
        for batch in batches(of_epoch):
            bounds = (second_id, place[2], batch[0].offset, batch[-1].offset + 1)
            held = {(offset, bytes(digest)) for offset, digest in sink.rows(ROWS, bounds)}
            found |= Ranges.of(r.offset for r in batch if (r.offset, r.sha256) in held)
    return found


def letters(sink: Sink, bounds: tuple[str, int, int, int]) -> tuple[dict[str, Ranges], Ranges]:
    """Return the offsets of a partition's dead letters by kind of reason (the reason, with N for
    each number), and the offsets whose letter in the dead-letter topic is incomplete.
    """
    kinds: dict[str, Ranges] = {}
    cut = Ranges()
    for offset, reason, whole in sink.rows(DEAD, bounds):
        kind = re.sub(r"\d+", "N", reason)
        if kind not in kinds and len(kinds) >= KINDS:
            kind = OTHERS
        kinds.setdefault(kind, Ranges()).add_next(offset)
        if not whole:
            cut.add_next(offset)
    return kinds, cut


def highest(sink: Sink, topic_id: str, number: int, first: int) -> int | None:
    """The highest offset below `first` that the sink holds, as a record or a dead letter."""
    place = (topic_id, number, first)
    tables = ("records", "dead_letters")
    found = (row[0] for table in tables for row in sink.rows(OLDER.format(table), place))
    return max(found, default=None)


def opened(
    consumer: Consumer, peek: Consumer, topic: Topic, number: int, end: int, patience: float
) -> dict[str, Any] | None:
    """The open transaction that stops readers of a partition at `end`; None where there is none.

    Returns {"offset": its first one, "since": when that was stored (Unix ms), "behind": how many
    offsets it keeps from readers}. One that ends before `patience` (time.monotonic()) counts as
    none. `consumer` reads what is committed, `peek` reads everything.
    """
    from confluent_kafka import TopicPartition

    place = TopicPartition(topic.name, number, end)
    for _ in turns(patience - time.monotonic(), PAUSE):
        _, high = peek.get_watermark_offsets(place, timeout=ANSWER)  # first, since both only grow
        _, stable = consumer.get_watermark_offsets(place, timeout=ANSWER)
        if stable != end or stable >= high:
            return None
    first = following(peek, [place], ANSWER).get((topic.name, number))
    since = first.stored if first else None
    if topic.until is not None and since is not None and since > topic.until + MARGIN:
        return None
    return {"offset": end, "since": since, "behind": high - end}
