"""Find the kept records that the log lacks, and send them again.

A record is known by its content, not by its offset or its batch. So one that the log has again is
not sent twice, whether its producer, another host or an interrupted run put it there.
"""

from __future__ import annotations

import hashlib
import sqlite3
from contextlib import closing
from typing import TYPE_CHECKING

from standfast.ranges import Ranges
from standfast.records import DEAD, FEED_HEADER, SEQUENCE_HEADER
from standfastd.on_disk.segments import CHECKED_FROM, LEAST, Damaged
from standfastd.salvage.store import Missing
from standfastd.salvage.unpack import CONTROL, FIELDS, TRANSACTIONAL, Record, batch_of, records

if TYPE_CHECKING:
    from collections.abc import Iterator

    from standfastd.salvage.leader import Leader
    from standfastd.salvage.store import Kept, Tail

COMMIT = b"\x08\0\0\0\1"  # a commit marker's key with its length
NUMBERED = {FEED_HEADER.encode(), SEQUENCE_HEADER.encode()}
# `producer` is set while a record's transaction is open.
TABLE = """
    CREATE TABLE lacks (at INTEGER PRIMARY KEY, digest BLOB, key BLOB, numbered, producer);
    CREATE INDEX by_digest ON lacks (digest);
    CREATE INDEX by_key ON lacks (key) WHERE key IS NOT NULL;
    CREATE INDEX by_producer ON lacks (producer) WHERE producer IS NOT NULL
"""
FOUND = "DELETE FROM lacks WHERE at = (SELECT min(at) FROM lacks WHERE digest = ?) RETURNING at"


def missing(kept: Kept, tail: Tail, leader: Leader, before: Missing | None) -> Missing:
    """Compare a tail with the log, or go on from the result `before`: retention may since have
    taken what that had found. Raises OSError and Damaged.
    """
    leader.require_current(tail.partition)
    start = leader.start(tail.partition)
    known = before or _unmatched(kept, tail, leader, start)
    try:
        # An unnamed database lies in a temporary file: a tail may hold days of records.
        with closing(sqlite3.connect("")) as table:
            table.executescript(TABLE)
            _note(table, kept, tail, known.offsets)
            searched, overtaken = _search(table, kept, tail, leader, max(known.searched, start))
            unended = table.execute("DELETE FROM lacks WHERE producer IS NOT NULL").rowcount
            return Missing(
                Ranges.of(at for (at,) in table.execute("SELECT at FROM lacks")),
                Ranges.of(at for (at,) in table.execute("SELECT at FROM lacks WHERE numbered")),
                searched,
                overtaken or known.overtaken,
                unended or known.open,
            )
    except sqlite3.Error as error:
        raise OSError(f"{tail.partition} cannot be compared in /var/tmp: {error}") from error


def send(kept: Kept, tail: Tail, offsets: Ranges, leader: Leader) -> None:
    """Append the records with these offsets in their order. Raises OSError and Damaged."""
    for batch in kept.batches(tail):
        if some := [one for one in records(batch) if one.offset in offsets]:
            leader.append(tail.partition, batch_of(some, batch))


def _unmatched(kept: Kept, tail: Tail, leader: Leader, start: int) -> Missing:
    """Return the offsets behind the batches that the log has unchanged. After a power cut that
    leaves little or nothing to unpack. `start` is the log's first offset.
    """
    # Retention has taken what lies before `start`, unless the gate saw that it was missing.
    least, since = tail.first if kept.waits or tail.diverged else max(start, tail.first), tail.since
    there = leader.batches(tail.partition, max(start, tail.first))
    for ours, theirs in zip(kept.batches(tail), there, strict=False):
        if ours != theirs:
            break
        least = since = int.from_bytes(ours[:8]) + FIELDS.unpack_from(ours, CHECKED_FROM)[1] + 1
    return Missing(Ranges([(least, tail.end - 1)] if least < tail.end else []), Ranges(), since)


def _note(table: sqlite3.Connection, kept: Kept, tail: Tail, wanted: Ranges) -> None:
    """Insert the `wanted` records, except those of aborted transactions."""
    for batch in kept.batches(tail) if wanted else ():
        attributes, _, _, _, producer, _, _, _ = FIELDS.unpack_from(batch, CHECKED_FROM)
        if attributes & CONTROL:
            commits = batch[LEAST + 4 :].startswith(COMMIT)
            change = "UPDATE lacks SET producer = NULL" if commits else "DELETE FROM lacks"
            table.execute(f"{change} WHERE producer = ?", (producer,))
            continue
        within = producer if attributes & TRANSACTIONAL else None
        rows = (
            (one.offset, digest, one.key if tail.compacted else None, numbered and within is None)
            for one, digest, numbered in _identified(batch, tail)
            if one.offset in wanted
        )
        table.executemany("INSERT INTO lacks VALUES (?, ?, ?, ?, ?)", ((*r, within) for r in rows))


def _search(
    table: sqlite3.Connection, kept: Kept, tail: Tail, leader: Leader, offset: int
) -> tuple[int, bool]:
    """Delete the records that the log has from `offset` on. Returns the offset that the search has
    reached, and whether it met other records.
    """
    overtaken, log = False, leader.batches(tail.partition, offset)
    while table.execute("SELECT 1 FROM lacks").fetchone() and (batch := next(log, None)):
        attributes, delta, *_ = FIELDS.unpack_from(batch, CHECKED_FROM)
        try:
            there = [] if attributes & CONTROL else list(_identified(batch, tail))
        except Damaged as damage:  # not the kept copy's fault
            raise OSError(f"{tail.partition} at its leader: {damage}") from damage
        for one, digest, _ in there:
            found = table.execute(FOUND, (digest,)).fetchone()
            overtaken = overtaken or not found
            if tail.compacted and not kept.waits:
                # Compaction may have removed the key's earlier values, and would do so again.
                below = found[0] if found else tail.end
                table.execute("DELETE FROM lacks WHERE key = ? AND at < ?", (one.key, below))
        offset = int.from_bytes(batch[:8]) + delta + 1
    return offset, overtaken


def _identified(batch: bytes, tail: Tail) -> Iterator[tuple[Record, bytes, bool]]:
    """Yield each record with its digest, and whether it has a feed's number. Only the timestamp
    tells two equal records without one apart, but compaction replaces it with the broker's.
    """
    for one in records(batch):
        numbered = FEED_HEADER.encode() in one.content and one.header_names >= NUMBERED
        is_letter = DEAD.encode() in one.content  # it names its record, and is sent anew
        stamp = b"" if numbered or is_letter or tail.compacted else b"%d" % one.timestamp_ms
        yield (
            one,
            hashlib.blake2b(b"%b %b" % (stamp, one.content), digest_size=16).digest(),
            numbered,
        )
