"""Search a topic on a host, so that only the matches cross SSH. `standfastctl records` runs it."""

from __future__ import annotations

import heapq
import json
import re
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import asdict, dataclass, field
from typing import TYPE_CHECKING, Any

from standfast import clients
from standfast.collector.collect.config import SMALL_FETCHES
from standfast.common.lines import json_line
from standfast.common.servers.stretches import Stretches
from standfast.errors import Failure

if TYPE_CHECKING:
    import argparse

    from confluent_kafka import Consumer, Message

Spans = Sequence[tuple[int, int, int]]  # partition, start, and the end, which is excluded


@dataclass(frozen=True)
class Query:
    """A record matches if its key is one of `keys`, its key or value contains one of `texts` (both
    in hex; empty: any), and its time is in [since, until). The `rest` is read only if the `likely`
    spans have no match. The newest `count` matches are returned.
    """

    bootstrap: Sequence[str]
    topic: str
    likely: Spans
    rest: Spans
    keys: Sequence[str]
    texts: Sequence[str]
    since: int | None
    until: int | None
    count: int
    seconds: float


@dataclass
class Result:
    """`records` are the newest of so many `matches`, the oldest first. `unread` has partition, next
    offset and the reason wherever the reading ended early. `skipped_rest`: it was not needed.
    """

    records: list[dict[str, Any]] = field(default_factory=list)
    matches: int = 0
    unread: list[tuple[int, int, str]] = field(default_factory=list)
    skipped_rest: bool = False


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options of `standfast find`."""
    parser.add_argument("query", type=lambda text: Query(**json.loads(text)), help="as JSON")


def run(args: argparse.Namespace) -> int:
    """Print the Result as JSON."""
    from confluent_kafka import KafkaException

    settings = clients.default_settings("consumer") | SMALL_FETCHES
    consumer = clients.reader(
        "standfast-reading", args.query.bootstrap, settings, enable_partition_eof="true"
    )
    try:
        with closing(consumer):
            print(json.dumps(asdict(search(consumer, args.query))))
    except KafkaException as error:
        raise Failure("kafka", f"the log cannot be read: {error.args[0].str()}") from error
    return 0


def search(consumer: Consumer, query: Query) -> Result:
    """Read until all is read, or the query's seconds are over."""
    deadline, result = time.monotonic() + query.seconds, Result()
    newest: list[tuple[int, int, int | None, Message]] = []
    left = {number: (start, end) for number, start, end in (*query.likely, *query.rest)}
    complaints: dict[int, str] = {}

    def read(spans: Spans) -> bool:
        """Return whether the time sufficed."""
        log = Stretches(consumer, {(query.topic, n): (start, end) for n, start, end in spans})
        for (_, number), messages in log.runs():
            for at, message in _matching(messages, query):
                result.matches += 1
                keep = heapq.heappush if len(newest) < query.count else heapq.heappushpop
                keep(newest, (at, number, message.offset(), message))
            left[number] = (messages[-1].offset() or 0) + 1, left[number][1]
            if time.monotonic() > deadline:
                return False
        complaints.update((number, why) for (_, number), why in log.complaints.items())
        for number in {number for number, *_ in spans} - complaints.keys():
            del left[number]
        return True

    if read(query.likely) and query.rest:
        if result.matches and not complaints:
            result.skipped_rest, left = True, {}
        else:
            read(query.rest)
    late = f"its {query.seconds:g} s were over"
    result.unread = [(n, at, complaints.get(n, late)) for n, (at, end) in left.items() if at < end]
    result.records = [json.loads(json_line(message)) for *_, message in sorted(newest)]
    return result


def _matching(messages: list[Message], query: Query) -> Iterator[tuple[int, Message]]:
    """Yield the matches, each with its time."""
    if keys := {bytes.fromhex(key) for key in query.keys}:
        messages = [m for m in messages if m.key() in keys]
    if query.texts:
        has = re.compile(b"|".join(re.escape(bytes.fromhex(text)) for text in query.texts)).search
        messages = [m for m in messages if has(m.value() or b"") or has(m.key() or b"")]
    for message in messages:
        at = message.timestamp()[1]
        if (query.since is None or at >= query.since) and (query.until is None or at < query.until):
            yield at, message
