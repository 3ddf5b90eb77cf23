"""Compare the records of many partitions with a sink's rows, and keep the result as ranges."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import groupby
from typing import TYPE_CHECKING, Any

from standfast.collector.audit.refill import logged
from standfast.collector.sinks import pruned
from standfast.collector.sinks.judging import beside
from standfast.collector.sinks.position import Position
from standfast.collector.sinks.schema import DISMISSED, UNSTORED
from standfast.common.servers.stretches import Stretches
from standfast.common.servers.topic_log import EARLIEST, LATEST, offsets_at
from standfast.ranges import Ranges
from standfast.records import Place, content_hash, headers_of, is_digest_of, record_of

if TYPE_CHECKING:
    from confluent_kafka import Consumer, Message

    from standfast.collector.sinks.base import Sink
    from standfast.common.servers.proofs import Proof

ROWS = 'SELECT "offset", sha256 FROM {} ORDER BY "offset"'  # of a sink's `between`
DEAD = f"""SELECT "offset", reason, whole FROM dead_letters WHERE topic_id = ? AND partition = ?
    AND "offset" >= ? AND "offset" < ? AND {UNSTORED} ORDER BY "offset" """
KINDS, OTHERS = 20, "others"  # how many kinds of reasons are told apart
SHA256_BYTES = 32  # a handler's note has a shorter digest
ENDLESS = 2**62  # above every offset: a row behind the log's end is one too many


@dataclass(frozen=True)
class Topic:
    """A topic that is audited. `until` is up to when it is read (Unix ms), None for all of it."""

    name: str
    id: str
    compacted: bool = False
    until: int | None = None


@dataclass(frozen=True)
class Span:
    """The offsets to audit: from `start` to `end` (exclusive). `committed` is the group's committed
    offset; `first` is the log's first offset. Unless it is `closed`, rows behind its end are stray.
    If it is `proven`, the hosts have audited all below `start`.
    """

    first: int
    start: int
    end: int
    committed: int
    closed: bool = False
    proven: bool = False


@dataclass
class Part:
    """One partition's offsets. `log`: the log has a record. `stored`: the sink has the same record.
    `changed`: the sink has another content. `stray`: only the sink has a record.
    """

    log: Ranges = field(default_factory=Ranges)
    stored: Ranges = field(default_factory=Ranges)
    changed: Ranges = field(default_factory=Ranges)
    stray: Ranges = field(default_factory=Ranges)


def merge(part: Part, run: Iterable[Message], rows: Iterable[tuple[int, bytes]]) -> None:
    """Compare the log's next records with the sink's next rows, both in ascending order of offsets,
    and add the result to `part`. A handler may have several notes of one offset.
    """
    log = {message.offset() or 0: message for message in run}
    digests: dict[int, list[bytes]] = {}
    for offset, digest in rows:
        if offset in log:
            digests.setdefault(offset, []).append(bytes(digest))
        else:
            part.stray.add_next(offset)
    changed = {offset for offset, held in digests.items() if not _is_among(log[offset], held)}
    part.log.extend(log)
    part.stored.extend(digests.keys() - changed)
    part.changed.extend(changed)


def _is_among(message: Message, digests: list[bytes]) -> bool:
    """Whether one of the digests is this record's. Only a handler's needs it decoded."""
    if len(digests) == 1 and len(digests[0]) == SHA256_BYTES:
        return digests[0] == content_hash(message.key(), message.value(), headers_of(message)[0])
    record = record_of(message)
    return any(is_digest_of(digest, record) for digest in digests)


def compared(
    consumer: Consumer, sink: Sink, topics: Mapping[str, Topic], spans: Mapping[Place, Span]
) -> Iterator[tuple[Place, dict[str, Any]]]:
    """Yield each partition's audit. Raises KafkaException, Unavailable."""
    sink.open()
    high = offsets_at(consumer, list(spans), LATEST)  # above all that the sink's snapshot may hold
    parts = {place: Part() for place in spans}
    reached = {place: span.start for place, span in spans.items()}

    def rows(place: Place, end: int) -> Iterator[tuple[int, bytes]]:
        start, reached[place] = reached[place], max(reached[place], end)
        return sink.rows(ROWS.format(sink.between), (topics[place[0]].id, place[1], start, end))

    log = Stretches(consumer, {place: (span.start, span.end) for place, span in spans.items()})
    retired = sink.pruned_offsets()
    for place, run in log.runs():
        end = (run[-1].offset() or 0) + 1
        below = retired.get((topics[place[0]].id, place[1]), pruned.Offset()).below
        if below.offset > (run[0].offset() or 0):  # an off-site copy has brought them back
            run = [m for m in run if not below.covers(_behind(m))]
            reached[place] = (run[0].offset() or 0) if run else end
        merge(parts[place], run, rows(place, end))
    for place, span in spans.items():
        merge(parts[place], (), rows(place, span.end if span.closed else ENDLESS))
    # The sink alone rightly holds what retention deleted, what compaction removed, and what was
    # written during the audit.
    odd = [place for place, part in parts.items() if part.stray]
    for place, low in offsets_at(consumer, odd, EARLIEST).items():
        part, topic = parts[place], topics[place[0]]
        outside = (0, low), (spans[place].end, high[place])
        rightly = Ranges((a, b - 1) for a, b in outside if a < b)
        part.stray = Ranges() if topic.compacted else part.stray - rightly
    for place, span in spans.items():
        row = _partition(consumer, sink, topics[place[0]], place[1], span, parts.pop(place))
        yield place, row | {"complaint": log.complaints.get(place, "")}


def _behind(message: Message) -> Position:
    epoch = message.leader_epoch()
    return Position((message.offset() or 0) + 1, -1 if epoch is None else epoch)


def _partition(
    consumer: Consumer, sink: Sink, topic: Topic, number: int, span: Span, part: Part
) -> dict[str, Any]:
    end = span.end if span.closed else ENDLESS
    both = _kept_beside(consumer, sink, (topic.id, topic.name, number), part.changed)
    from_the_first = span.start <= span.first or span.proven
    kinds, cut = letters(sink, (topic.id, number, 0 if from_the_first else span.start, end))
    dismissed = kinds.pop(DISMISSED, Ranges())
    # Look for deleted records only if the topic is not compacted and is read from its start.
    whole = not topic.compacted and from_the_first
    older = sink.highest((topic.id, number), span.first) if whole and span.first else None
    return {
        "topic_id": topic.id,
        "topic": topic.name,
        "partition": number,
        "new": sink.new,
        "first": span.first,
        "highest": older,
        "start": span.start,
        "proven": span.proven,
        "end": span.end,
        "committed": span.committed,
        "log": part.log.pairs(),
        "stored": ((part.stored | both) - sink.unsent((topic.name, number))).pairs(),
        "changed": (part.changed - both).pairs(),
        "stray": part.stray.pairs(),
        "dead": {kind: offsets.pairs() for kind, offsets in kinds.items()},
        "cut": (cut - dismissed).pairs(),
        "dismissed": dismissed.pairs(),
    }


def _kept_beside(
    consumer: Consumer, sink: Sink, place: tuple[str, str, int], changed: Ranges
) -> Ranges:
    """Return the `changed` offsets whose record in the log a refill has stored beside the other."""
    found = Ranges()
    for batch in logged(consumer, {place: changed}) if changed else ():
        for second_id, of_epoch in groupby(map(beside, batch), lambda record: record.topic_id):
            records = list(of_epoch)
            bounds = (second_id, place[2], records[0].offset, records[-1].offset + 1)
            rows = sink.rows(ROWS.format(sink.between), bounds)
            held = {(offset, bytes(digest)) for offset, digest in rows}
            found |= Ranges.of(r.offset for r in records if (r.offset, r.sha256) in held)
    return found


def letters(sink: Sink, bounds: tuple[str, int, int, int]) -> tuple[dict[str, Ranges], Ranges]:
    """Return the offsets of a partition's dead letters by kind of reason (the reason, with N for
    each number, or DISMISSED), and the offsets whose letter in the dead-letter topic is incomplete.
    """
    kinds: dict[str, Ranges] = {}
    cut = Ranges()
    for offset, reason, whole in sink.rows(DEAD, bounds):
        kind = re.sub(r"\d+", "N", reason)
        if reason.startswith(DISMISSED):
            kind = DISMISSED
        elif kind not in kinds and len(kinds) >= KINDS:
            kind = OTHERS
        kinds.setdefault(kind, Ranges()).add_next(offset)
        if not whole:
            cut.add_next(offset)
    return kinds, cut


def still_audited(
    proof: Proof | None, sink: Sink, partition: tuple[str, int], first: int, end: int
) -> int:
    """Return the offset up to which a proof's audit still holds, `first` at least. `partition` is
    the topic id and the number; the log goes from `first` to `end`. Raises Unavailable.
    """
    if proof is None or proof.topic_id != partition[0] or proof.audited > end:
        return first
    if proof.last_row >= first:
        last = sink.highest(partition, proof.audited)
        if last is None or last < proof.last_row:  # the sink went back
            return first if last is None else max(first, last + 1)
    return max(first, proof.audited)
