"""The tables that a handler has beside a sink's, and their rows. Pure.

`handled` has a row for each record's id, from the transaction of its call. `runs` says at which
offsets these were: one row for many records of one partition and feed, which the view `notes` lists
singly. `outbox` has what was published and is not in the log yet.
"""

from __future__ import annotations

from itertools import groupby
from operator import attrgetter
from typing import TYPE_CHECKING, NamedTuple

import standfast

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from standfast.collector.sinks.rows import Row

SPAN = 10_000  # the offsets of one run lie within one such stretch, so an index finds them

# `number` is the sequence or the offset. The id alone would scatter the writes over the index.
HANDLED = """CREATE TABLE handled (number BIGINT NOT NULL, id TEXT COLLATE "C" NOT NULL,
    rejected TEXT, handled_at BIGINT NOT NULL, PRIMARY KEY (number, id))"""
# A dump without the tables below leaves them standing when it is restored. It lacks this column.
ARE_THERE = (
    "SELECT 1 FROM pg_attribute WHERE attrelid = 'handled'::regclass AND attname = 'has_runs'"
)
TABLES = (
    "DROP TABLE IF EXISTS runs, outbox, migrations, pruned_offsets, pruned_numbers CASCADE",
    "ALTER TABLE handled ADD COLUMN has_runs BOOLEAN",
    """CREATE TABLE runs (topic_id TEXT NOT NULL, topic TEXT NOT NULL, partition BIGINT NOT NULL,
        first_offset BIGINT NOT NULL, last_offset BIGINT NOT NULL, feed TEXT,
        stored_at BIGINT NOT NULL, offsets BIGINT[] NOT NULL, numbers BIGINT[] NOT NULL,
        ids UUID[] NOT NULL, line BIGINT GENERATED ALWAYS AS IDENTITY,
        PRIMARY KEY (topic_id, partition, last_offset, line))""",
    """CREATE VIEW notes AS SELECT topic_id, topic, partition, "offset",
        replace(id::text, '-', '') AS id, feed, CASE WHEN feed IS NOT NULL THEN number END
        AS sequence, stored_at
        FROM runs, unnest(offsets, numbers, ids) AS u ("offset", number, id)""",
    """CREATE TABLE outbox (line BIGINT GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
        source TEXT NOT NULL, partition BIGINT NOT NULL, "offset" BIGINT NOT NULL,
        topic TEXT NOT NULL, key BYTEA, value BYTEA, names TEXT[] NOT NULL,
        headers BYTEA[] NOT NULL, id TEXT NOT NULL, event_time BIGINT NOT NULL,
        feed TEXT NOT NULL, sequence BIGINT NOT NULL)""",
    'CREATE INDEX ON outbox (source, partition, "offset")',
    """CREATE TABLE migrations (name TEXT PRIMARY KEY, sha256 TEXT NOT NULL,
        applied_at TIMESTAMPTZ NOT NULL DEFAULT now())""",
)
RUN = "INSERT INTO runs VALUES (?, ?, ?, ?, ?, ?, ?, ?::bigint[], ?::bigint[], ?::uuid[])"
# As schema.BETWEEN, with the notes beside the whole records of earlier releases.
BETWEEN = f"""(SELECT ?::text, ?::bigint, ?::bigint, ?::bigint) AS w (id, number, low, high),
    LATERAL (SELECT "offset", sha256, feed, topic, sequence FROM records
    WHERE topic_id = w.id AND partition = w.number AND "offset" >= w.low AND "offset" < w.high
    UNION ALL SELECT "offset", uuid_send(u.id), feed, topic, u.number
    FROM runs, unnest(offsets, numbers, ids) AS u ("offset", number, id)
    WHERE topic_id = w.id AND partition = w.number AND last_offset >= w.low
    AND first_offset < w.high AND last_offset < w.high + {SPAN}
    AND "offset" >= w.low AND "offset" < w.high) AS found"""
LAST_RUN = """SELECT last_offset FROM runs WHERE topic_id = ? AND partition = ? AND last_offset < ?
    ORDER BY last_offset DESC LIMIT 1"""
FIRST_RUN = """SELECT last_offset FROM runs WHERE topic_id = ? AND partition = ?
    ORDER BY last_offset LIMIT 1"""
DELETE = """WITH gone AS (DELETE FROM runs WHERE topic_id = ? AND partition = ? AND last_offset < ?
    RETURNING numbers, ids) DELETE FROM handled USING gone, unnest(numbers, ids) AS u (number, id)
    WHERE handled.number = u.number AND handled.id = replace(u.id::text, '-', '')"""
# Before a query of the table `records`, so that it finds the notes too.
WITH_NOTES = """WITH records AS (
    SELECT topic_id, topic, partition, "offset", feed, sequence, stored_at, CASE WHEN feed IS NULL
        THEN 0 ELSE least(1, rank() OVER (PARTITION BY feed, topic, sequence
        ORDER BY stored_at, topic_id, partition, "offset") - 1) END AS repeat
    FROM (SELECT topic_id, topic, partition, "offset", feed, sequence, stored_at FROM records
        UNION ALL SELECT topic_id, topic, partition, "offset", feed, sequence, stored_at FROM notes
    ) AS every) """
NUMBERS = "SELECT feed, topic, numbers FROM runs WHERE feed IS NOT NULL"

PUBLISH = """INSERT INTO {}.outbox (source, partition, "offset", topic, key, value, names, headers,
    id, event_time, feed, sequence) VALUES """
UNSENT = """SELECT line, "offset", topic, key, value, names, headers, id, event_time, feed, sequence
    FROM outbox WHERE source = ? AND partition = ? AND "offset" BETWEEN ? AND ? ORDER BY line"""
UNSENT_OFFSETS = 'SELECT "offset" FROM outbox WHERE source = ? AND partition = ?'
UNSENT_PLACES = "SELECT DISTINCT source, partition FROM outbox"
# With the id, since a restored database uses the lines again.
SENT = """DELETE FROM outbox USING unnest(?::bigint[], ?::text[]) AS sent (line, id)
    WHERE outbox.line = sent.line AND outbox.id = sent.id"""


class Published(NamedTuple):
    """A `record` to be sent, and the place of the one that it follows from. `line` is its row in
    the outbox, once it is read from there.
    """

    source: str
    partition: int
    offset: int
    record: standfast.Record
    line: int = 0


def version(schema: str) -> str:
    """Return an SQL expression that has another value on another server, or after a restore."""
    table = f"{schema}.handled".replace("'", "''")
    return f"extract(epoch FROM pg_postmaster_start_time()) || ' ' || '{table}'::regclass::oid"


def number(record: standfast.Record) -> int:
    """Return the record's number in `handled`."""
    return record.offset if record.sequence is None else record.sequence


def array(values: Iterable[object]) -> str:
    """Return numbers or ids as an array's text: the driver would check each item of a list."""
    return f"{{{','.join(map(str, values))}}}"


def keys(records: Sequence[standfast.Record]) -> tuple[str, str]:
    """Return the arrays of the records' numbers and ids."""
    return array(map(number, records)), array([record.id for record in records])


def runs(topic_id: str, records: Sequence[standfast.Record], now: int) -> Iterator[Row]:
    """Yield the rows of RUN for records of one partition, in their order. `now` in Unix ms."""
    ordered = sorted(records, key=lambda r: r.feed or "")
    for (feed, _), group in groupby(ordered, lambda r: (r.feed, r.offset // SPAN)):
        first, *_ = run = list(group)
        place = topic_id, first.topic, first.partition, first.offset, run[-1].offset
        yield (*place, feed, now, array(map(attrgetter("offset"), run)), *keys(run))


def outgoing(published: Published, quote: Callable[[str], str]) -> str:
    """Return a row of PUBLISH as SQL."""
    r, (source, partition, offset) = published.record, published[:3]
    names = ",".join(quote(name) for name, _ in r.headers)
    headers = ",".join(_bytea(value) for _, value in r.headers)
    return (
        f"({quote(source)},{partition},{offset},{quote(r.topic)},{_bytea(r.key)},{_bytea(r.value)},"
        f"ARRAY[{names}],ARRAY[{headers}],'{r.id}',{r.event_time},{quote(r.feed or '')},"
        f"{r.sequence})"
    )


def _bytea(content: bytes | None) -> str:
    return "NULL" if content is None else f"E'\\\\x{content.hex()}'::bytea"


def unsent(source: str, partition: int, row: Row) -> Published:
    """Return what a row of UNSENT stands for."""
    line, offset, topic, key, value, names, values, record_id, event_time, feed, sequence = row
    record = standfast.Record(
        value, key, tuple(zip(names, values, strict=True)), record_id, topic,
        event_time=event_time, feed=feed, sequence=sequence,
    )  # fmt: skip
    return Published(source, partition, offset, record, line)
