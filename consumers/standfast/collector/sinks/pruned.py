"""What a sink remembers of the rows that it has pruned.

A spool may resend a record at any time, and an off-site copy may bring back one that the log had
deleted. So it keeps each partition's offset below which it has pruned, and each feed's numbers:
one bit each, in blocks that compress to a few bytes once they are full. A bit says nothing of the
content, and a machine that was reverted to a snapshot uses its numbers again: so a record with a
pruned number is neither handled nor skipped, but a dead letter.
"""

from __future__ import annotations

import re
import zlib
from collections import defaultdict
from typing import TYPE_CHECKING, NamedTuple

from standfast.collector.sinks.position import Partition, Position
from standfast.ranges import Ranges

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from standfast.collector.sinks.owner import Execute
    from standfast.records import Record

BLOCK = 2**18  # numbers
OFFSETS = "pruned_offsets"
TABLES = (
    """CREATE TABLE IF NOT EXISTS pruned_offsets (topic_id TEXT NOT NULL, partition {int} NOT NULL,
        next_offset {int} NOT NULL, epoch {int} NOT NULL, ages TEXT NOT NULL,
        PRIMARY KEY (topic_id, partition))""",
    """CREATE TABLE IF NOT EXISTS pruned_numbers (feed TEXT NOT NULL, topic TEXT NOT NULL,
        block {int} NOT NULL, bits {bytes} NOT NULL, PRIMARY KEY (feed, topic, block))""",
)
READ_OFFSETS = "SELECT topic_id, partition, next_offset, epoch, ages FROM pruned_offsets"
WRITE_OFFSET = """INSERT INTO pruned_offsets VALUES (?, ?, ?, ?, ?)
    ON CONFLICT (topic_id, partition) DO UPDATE
    SET next_offset = excluded.next_offset, epoch = excluded.epoch, ages = excluded.ages"""
READ_BLOCKS = "SELECT feed, topic, block, bits FROM pruned_numbers"
BLOCK_IS = "WHERE feed = ? AND topic = ? AND block = ?"
# For PostgreSQL: those with the keys in three arrays.
SOME_BLOCKS = f"""{READ_BLOCKS}
    JOIN unnest(?::text[], ?::text[], ?::bigint[]) AS u (feed, topic, block)
    USING (feed, topic, block)"""
# It changes nothing in a row that is there, but locks it: each host prunes its own partitions.
LOCK_BLOCK = """INSERT INTO pruned_numbers VALUES (?, ?, ?, ?)
    ON CONFLICT (feed, topic, block) DO UPDATE SET feed = excluded.feed"""
WRITE_BLOCK = f"UPDATE pruned_numbers SET bits = ? {BLOCK_IS}"
EMPTY = zlib.compress(bytes(BLOCK // 8))
UNSURE = (
    "may be a resend: its feed's number was handled so long ago that only the number is noted. If "
    "it is a new record, retry this dead letter; else dismiss it"
)


class Offset(NamedTuple):
    """A partition's rows `below` here are retired. A sink with a retention also has `ages`: see
    common/servers/ages.py.
    """

    below: Position = Position(0)
    ages: str = ""


BlockKey = tuple[str, str, int]  # feed, topic, and a number divided by BLOCK


def key_of(record: Record) -> BlockKey:
    """Return the key of the block that would have this record's number."""
    return record.feed or "", record.topic, (record.sequence or 0) // BLOCK


def has_number(bits: Mapping[BlockKey, bytes], record: Record) -> bool:
    """Whether the record's number is pruned, by the `bits` that `blocks` has returned."""
    block, (byte, bit) = bits.get(key_of(record)), divmod((record.sequence or 0) % BLOCK, 8)
    return bool(block and block[byte] >> bit & 1)


def blocks(execute: Execute, keys: Iterable[BlockKey]) -> dict[BlockKey, bytes]:
    """Return the bits of those of these blocks that a PostgreSQL sink has."""
    wanted = [list(column) for column in zip(*(key for key in keys if key[0]), strict=True)]
    rows = execute(SOME_BLOCKS, wanted) if wanted else ()
    return {row[:3]: zlib.decompress(row[3]) for row in rows}


def numbers(execute: Execute) -> dict[tuple[str, str], Ranges]:
    """Return all pruned numbers by feed and topic."""
    found: defaultdict[tuple[str, str], list[tuple[int, int]]] = defaultdict(list)
    spans: dict[bytes, list[tuple[int, int]]] = {}  # most blocks are full
    for feed, topic, block, bits in execute(READ_BLOCKS, ()):
        if bits not in spans:
            digits = f"{int.from_bytes(zlib.decompress(bits), 'little'):b}"[::-1]
            spans[bits] = [ones.span() for ones in re.finditer("1+", digits)]
        found[feed, topic] += [(block * BLOCK + a, block * BLOCK + b - 1) for a, b in spans[bits]]
    return {stream: Ranges(pairs) for stream, pairs in found.items()}


def offsets(execute: Execute) -> dict[Partition, Offset]:
    """Return the offsets of all partitions that have one."""
    return {row[:2]: Offset(Position(*row[2:4]), row[4]) for row in execute(READ_OFFSETS, ())}


def remember(execute: Execute, between: str, partition: Partition, start: int, end: int) -> None:
    """Add the numbers of the rows from offset `start` to below `end`."""
    query = f"SELECT feed, topic, sequence FROM {between}"
    found: defaultdict[BlockKey, list[int]] = defaultdict(list)
    for feed, topic, number in execute(query, (*partition, start, end)):
        if feed:
            found[feed, topic, number // BLOCK].append(number % BLOCK)
    for key, added in sorted(found.items()):
        execute(LOCK_BLOCK, (*key, EMPTY))
        ((*_, packed),) = execute(f"{READ_BLOCKS} {BLOCK_IS}", key)
        bits = bytearray(zlib.decompress(packed))
        for number in added:
            bits[number // 8] |= 1 << number % 8
        execute(WRITE_BLOCK, (zlib.compress(bits), *key))
