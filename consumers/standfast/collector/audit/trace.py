"""Print what a collector has done with some records, as a JSON list of [state, detail].

The states are stored, handled, rejected, skipped, pruned, missing and pending. It changes nothing.
"""

from __future__ import annotations

import json
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING

from standfast.collector.audit.compare import ROWS
from standfast.collector.audit.letters import LetterScan, Waiting
from standfast.collector.audit.refill import log_of, logged
from standfast.collector.collect.config import Config, load
from standfast.collector.collect.topic_ids import topic_ids
from standfast.collector.sinks import pruned
from standfast.collector.sinks.base import Unavailable
from standfast.collector.sinks.handled import HandlerSink
from standfast.collector.sinks.judging import beside
from standfast.collector.sinks.position import Position
from standfast.collector.sinks.schema import DISMISSED
from standfast.common.servers import dismissed, group_offsets
from standfast.common.servers.topic_log import ANSWER
from standfast.errors import Failure
from standfast.ranges import Ranges
from standfast.records import Key, Record, handler_id, is_digest_of

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from standfast.collector.sinks.base import Sink

Fate = tuple[str, str]  # the state, and a detail
AT = 'WHERE topic_id = ? AND partition = ? AND "offset" = ?'
REPEAT = f"SELECT repeat FROM records {AT}"
LETTER = f"SELECT reason, timestamp_ms FROM dead_letters {AT}"
CLAIM = "SELECT rejected FROM handled WHERE number = ? AND id = ?"
WAITS = "its dead letter waits"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options of `standfast trace`."""
    parser.add_argument("config", type=Path, metavar="collector.toml")
    parser.add_argument("topic")
    parser.add_argument("places", type=_place, nargs="+", metavar="PARTITION:OFFSET")


def _place(text: str) -> tuple[int, int]:
    partition, offset = map(int, text.split(":"))
    return partition, offset


def run(args: argparse.Namespace) -> int:
    """Print the records' fates, in their order."""
    config = load(args.config)
    try:
        print(json.dumps(traced(config, args.topic, args.places)))
    except OSError as error:
        raise Failure("kafka", str(error)) from error
    except Unavailable as error:
        raise Failure("sink", str(error)) from error
    return 0


def traced(config: Config, topic: str, places: Sequence[tuple[int, int]]) -> list[Fate]:
    """Return the fate of the records at these (partition, offset). Raises Failure, OSError and
    Unavailable.
    """
    ids = topic_ids(config.bootstrap, [topic, config.dead_letter])
    keys = [(ids[topic], *place) for place in places]
    # Before the sink and the letters are read: all below a committed offset is in them by then.
    commits = group_offsets.of_group(config.group, config.bootstrap, ANSWER)
    skipped = dismissed.read(config.name, ids, config.bootstrap, ANSWER)
    if config.sink.kind:
        wanted = {
            (topic_id, topic, number): Ranges.of(sorted(at for n, at in places if n == number))
            for topic_id, number, _ in keys
        }
        with log_of(config) as consumer:
            records = {r.id: r for batch in logged(consumer, wanted) for r in batch}
        with closing(config.open_sink(create=False)) as sink:
            noted = {key: in_sink(sink, key, records.get(key)) for key in keys}
        passed = "missing", "its group is past it, but the sink lacks it: standfastctl audit"
    else:
        with log_of(config) as consumer:
            scan, letters_id = LetterScan(config, consumer), ids[config.dead_letter]
            waiting, ever = scan.own(letters_id, skipped), scan.own(letters_id, {})
        noted = {key: _in_letters(waiting, ever, topic, key) for key in keys}
        passed = "handled", "by its committed offset, and no dead letter: it has no sink"

    def by_offset(number: int, offset: int) -> Fate:
        if offset in skipped.get((topic, number), ()):
            return "skipped", "move-consumer passed over it"
        commit = commits.get((topic, number))
        return passed if commit and offset < commit.offset else ("pending", "")

    return [noted[key] or by_offset(*key[1:]) for key in keys]


def in_sink(sink: Sink, key: Key, record: Record | None) -> Fate | None:
    """Return what a sink says of a record, or None. `record` is None if the log has deleted it:
    then any row at its offset counts. Raises Unavailable.
    """
    sink.open()
    has_handler, rejected = isinstance(sink, HandlerSink), None
    if has_handler and record:
        # The claim is committed with the call, before any note. A feed's resends share one.
        number = record.offset if record.sequence is None else record.sequence
        for (rejected,) in list(sink.rows(CLAIM, (number, handler_id(record)))):
            if rejected is None:
                return "handled", ""
    for at in (key, beside(record).id) if record else (key,):
        rows = list(sink.rows(ROWS.format(sink.between), (*at, at[2] + 1)))
        if any(not record or is_digest_of(bytes(digest), record) for _, digest in rows):
            if has_handler:
                return "handled", ""
            is_repeat = (1,) in list(sink.rows(REPEAT, at))
            return "stored", "as a repeat: `events` has the first one" * is_repeat
    for reason, timestamp in list(sink.rows(LETTER, key)):
        if not record or timestamp == record.timestamp_ms:
            letter = "its dead letter was dismissed" if reason.startswith(DISMISSED) else WAITS
            return "rejected", f"{reason.removeprefix(DISMISSED)}; {letter}"
    if rejected is not None:  # its dead letter is on its way, or is that of the first resend
        return "rejected", rejected
    below = sink.pruned_offsets().get(key[:2], pruned.Offset()).below
    if below.covers(Position(key[2] + 1, record.epoch if record else -1)):
        return "pruned", "the sink no longer keeps rows that old"
    return None


def _in_letters(waiting: Waiting, ever: Waiting, topic: str, key: Key) -> Fate | None:
    partition = key[0], topic, key[1]
    if key[2] in waiting.get(partition, ()):
        return "rejected", WAITS
    if key[2] in ever.get(partition, ()):
        return "rejected", "its dead letter was retried or dismissed since"
    return None
