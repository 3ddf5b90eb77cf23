"""`standfastctl records`: print records by offset, by time, from the end, or those that match."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from heapq import merge
from itertools import chain, islice
from typing import Any

from confluent_kafka import Message

from standfast.collector.audit.audit import MARGIN
from standfast.common.formats import few
from standfast.common.lines import json_line
from standfast.errors import UserError
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.topics.move import PLACE, Span
from standfastctl.tasks.audit import replay
from standfastctl.tasks.audit.audit import Asked
from standfastctl.tasks.topics import search
from standfastctl.tasks.topics.fates import fates
from standfastctl.tasks.topics.log import Log, opened, stored
from standfastctl.tasks.topics.text import fate, text
from standfastd.topics.find import Query

LAST = 10  # records from the end, unless --count says otherwise
MOST_TRACED = 100  # matches for which the consumers are asked


def main(topic: str, since: str, until: str, count: int, as_json: bool, **options: Any) -> int:
    """Print the records, and return 0. `options` are those of Filter. Raises UserError, OSError and
    Failure.
    """
    if not (named := PLACE.fullmatch(topic)):
        raise UserError(topic, "should be TOPIC, TOPIC/PARTITION or TOPIC/PARTITION:OFFSET")
    asked, offset, wanted = Asked.of(named[1], since, until), named[3], search.Filter(**options)
    if offset and (since or until):
        raise UserError(topic, "names an offset: omit that, or --since and --until")
    if not (wanted.key or wanted.text) and (wanted.offset or wanted.all_partitions):
        raise UserError("--offset, --all-partitions", "are for a search: add --key or --text")
    cluster = connect.begin("records of")
    places = partitions(cluster, asked.topic, named[2])
    with opened(cluster, isolation="read_uncommitted") as peek, opened(cluster) as log:
        written = peek.spans(places)  # first, since both ends only grow
        spans = log.spans(places)
        hidden = {place: span.end for place, span in spans.items() if span.end < written[place].end}
        if hidden:
            _say(f"an open transaction hides the last records of {few(hidden)}")
        if wanted.key or wanted.text:
            wanted = replace(wanted, offset=wanted.offset or (topic if offset else ""))
            query = search.query(cluster, log, spans, asked, wanted, count or LAST)
            shown = _search(cluster, query, hidden, as_json)
            if not shown and (note := search.unsearched(cluster, asked.topic, spans)):
                _say(note)
        elif offset:
            shown = _at_offset(cluster, log, places[0], int(offset), written, spans, count, as_json)
        else:
            shown = _print(map(_json, _by_time(log, spans, asked, count)), as_json)
    if not shown:
        _say(f"{wanted.offset or topic} has no such records")
    return 0


def partitions(cluster: Cluster, topic: str, number: str | None = None) -> list[str]:
    """Return a topic's partitions, or the one with that number. Raises UserError and OSError."""
    found = replay.topics(cluster, {topic})
    replay.known(found, topic, "topic")
    if number is None:
        return [f"{topic}/{n}" for n in range(found[topic])]
    if int(number) >= found[topic]:
        raise UserError(f"{topic}/{number}", f"no such partition; the last is {found[topic] - 1}")
    return [f"{topic}/{int(number)}"]


def within(place: str, offset: int, span: Span, last: bool = False) -> None:
    """Raise UserError unless the offset is in the log, or is its end and need not be a record."""
    if not span.first <= offset <= span.end - last:
        has = f"has offsets {span.first} to {span.end - 1}"
        has = has if span.first < span.end else f"is empty, at offset {span.end}"
        raise UserError(f"{place}:{offset}", f"is not in the log, which {has}")


def _at_offset(
    cluster: Cluster, log: Log, place: str, offset: int, written: dict[str, Span],
    spans: dict[str, Span], count: int, as_json: bool,
) -> bool:  # fmt: skip
    try:
        within(place, offset, written[place], last=True)
    except UserError as error:
        if offset < written[place].first:  # a sink may still hold it
            topic, _, number = place.partition("/")
            for one in fates(cluster, topic, [(int(number), offset)])[0]:
                if one["name"] in cluster.with_sinks:
                    error.add_note(fate(one))
        raise
    found = map(_json, islice(log.read(place, offset, spans[place].end), count or 1))
    return _print(found, as_json) if count > 1 else _print_traced(cluster, list(found), as_json)


def _by_time(log: Log, spans: dict[str, Span], asked: Asked, count: int) -> Iterable[Message]:
    """Timestamps may fall within a partition, so each record is judged by its own."""
    if asked.since is None:
        ends = {} if asked.until is None else log.at(spans, asked.until)
        cut = {place: Span(span.first, ends.get(place, span.end)) for place, span in spans.items()}
        return log.last(cut, count or LAST)
    starts = log.at(spans, asked.since)
    ends = {} if asked.until is None else log.at(spans, asked.until + MARGIN)

    def of(place: str) -> Iterator[Message]:
        every = log.read(place, starts[place], ends.get(place, spans[place].end))
        return (message for message in every if asked.holds(stored(message)))

    if not count:
        return chain.from_iterable(map(of, spans))
    found: list[Message] = []
    for place in spans:
        found = list(islice(merge(found, of(place), key=stored), count))
    return found


def _search(cluster: Cluster, query: Query, hidden: Mapping[str, int], as_json: bool) -> bool:
    """Print the matches. Raises RemoteError if the search ended early, or found nothing while
    records are `hidden` from these offsets on.
    """
    result = search.found(cluster, query)
    _print_traced(cluster, result.records, as_json)
    if result.matches > len(result.records):
        _say(f"these are the newest of {result.matches:,} matches; --count prints more")
    if result.skipped_rest:
        read = few(f"{query.topic}/{number}" for number, *_ in query.likely)
        _say(f"read only {read}, where this key usually goes; --all-partitions reads the others")
    stops = {} if result.matches else {p: (at, "a transaction is open") for p, at in hidden.items()}
    stops |= {f"{query.topic}/{number}": (at, why) for number, at, why in result.unread}
    if stops:
        raise search.incomplete(query, {f"{p}:{at}": why for p, (at, why) in stops.items()})
    return bool(result.matches)


def _print_traced(cluster: Cluster, records: list[dict[str, Any]], as_json: bool) -> bool:
    """Print the records of one topic, each with what its consumers did."""
    if not 0 < len(records) <= MOST_TRACED:
        return _print(records, as_json)
    if at_once := len(records) == 1 and not as_json:  # a sink that hangs must not hold it back
        show(text(records[0]))
        sys.stdout.flush()
    places = [(record["partition"], record["offset"]) for record in records]
    for record, its in zip(records, fates(cluster, records[0]["topic"], places), strict=True):
        if as_json:
            show(json.dumps(record | {"consumers": its}))
            continue
        for line in [text(record)] * (not at_once) + [f"> {fate(one)}" for one in its]:
            show(line)
    return True


def _json(message: Message) -> dict[str, Any]:
    return dict(json.loads(json_line(message)))


def _print(records: Iterable[dict[str, Any]], as_json: bool) -> bool:
    shown = False
    for record in records:
        show(json.dumps(record) if as_json else text(record))
        shown = True
    return shown


def show(lines: str) -> None:
    """Print, with escapes for the characters that the locale lacks."""
    encoding = sys.stdout.encoding or "ascii"
    print(lines.encode(encoding, "backslashreplace").decode(encoding))


def _say(note: str) -> None:
    sys.stdout.flush()
    print(f"standfast: {note}", file=sys.stderr)
