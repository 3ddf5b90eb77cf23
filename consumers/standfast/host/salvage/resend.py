"""Send kept batches again, as they are: keys, values and headers are never decoded.

A batch is known by its records' bytes. So one that the log has again is not sent twice, whether its
producer, another host or an interrupted run put it there.
"""

from __future__ import annotations

import hashlib
import struct
from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from standfast.host.on_disk.segments import CHECKED_FROM, LEAST, MAGIC

if TYPE_CHECKING:
    from collections.abc import Iterable

    from standfast.host.salvage.leader import Leader
    from standfast.host.salvage.store import Kept, Tail

# From CHECKED_FROM on: attributes, last offset's delta, first and latest timestamp, producer id,
# its epoch, sequence, number of records.
FIELDS = struct.Struct(">hiqqqhii")
COMPRESSION, TRANSACTIONAL, CONTROL = 0x07, 0x10, 0x20  # bits of the attributes
COMMIT = b"\x08\0\0\0\1"  # a commit marker's key with its length


class Missing(NamedTuple):
    """What the log lacks of a tail: the base offsets of the `batches`, and the number of their
    `records`. `overtaken`: the log has other records from the tail's first offset on. `open`
    counts records of transactions that had not ended, which are never sent.
    """

    batches: frozenset[int]
    records: int
    overtaken: bool
    open: int


def missing(kept: Kept, tail: Tail, leader: Leader, most: int | None = None) -> Missing:
    """Compare a tail with at `most` so many bytes of the log. Raises OSError and Damaged."""
    wanted, pending = _committed(kept.batches(tail))
    lacks, overtaken, read = Counter(digest for digest, _ in wanted.values()), False, 0
    start = leader.start(tail.partition)
    for batch in leader.batches(tail.partition, max(tail.since, start)):
        digest, read = _digest(batch), read + len(batch)
        if digest not in lacks:
            overtaken = overtaken or not FIELDS.unpack_from(batch, CHECKED_FROM)[0] & CONTROL
        elif (left := lacks.pop(digest) - 1) > 0:
            lacks[digest] = left
        if not lacks or (most is not None and read > most):
            break
    found = {}
    for base, (digest, count) in reversed(wanted.items()):
        # Retention has taken what lies before `start`; unless the gate saw that it was missing.
        if lacks[digest] > 0 and (kept.waits or base >= start):
            lacks[digest], found[base] = lacks[digest] - 1, count
    return Missing(frozenset(found), sum(found.values()), overtaken, pending)


def send(kept: Kept, tail: Tail, lacks: Missing, leader: Leader) -> None:
    """Append the missing batches in their order. Raises OSError and Damaged."""
    for batch in kept.batches(tail):
        if _base(batch) in lacks.batches:
            leader.append(tail.partition, _anonymous(batch))


def _committed(batches: Iterable[bytes]) -> tuple[dict[int, tuple[bytes, int]], int]:
    """Return the digest and number of records of each batch that a consumer would get, by its base
    offset; and the number of records in open transactions.
    """
    found: dict[int, tuple[bytes, int]] = {}
    pending: dict[int, list[int]] = {}  # by producer id
    for batch in batches:
        attributes, _, _, _, producer, _, _, count = FIELDS.unpack_from(batch, CHECKED_FROM)
        if attributes & CONTROL:
            ended = pending.pop(producer, [])
            for base in () if batch[LEAST + 4 :].startswith(COMMIT) else ended:
                del found[base]
        elif count:  # compaction leaves empty batches
            found[_base(batch)] = _digest(batch), count
            if attributes & TRANSACTIONAL:
                pending.setdefault(producer, []).append(_base(batch))
    unended = sum(found.pop(base)[1] for bases in pending.values() for base in bases)
    return found, unended


def _anonymous(batch: bytes) -> bytes:
    """The batch as a producer without idempotence would send it."""
    import google_crc32c

    attributes, delta, first, latest, _, _, _, count = FIELDS.unpack_from(batch, CHECKED_FROM)
    fields = FIELDS.pack(attributes & COMPRESSION, delta, first, latest, -1, -1, -1, count)
    checked = fields + batch[LEAST:]
    return (
        struct.pack(">qiibI", 0, len(checked) + 9, -1, MAGIC, google_crc32c.value(checked))
        + checked
    )


def _base(batch: bytes) -> int:
    return int.from_bytes(batch[:8])


def _digest(batch: bytes) -> bytes:
    """Of what no broker changes: the producer's first timestamp, and the records."""
    first = FIELDS.unpack_from(batch, CHECKED_FROM)[2]
    return hashlib.blake2b(b"%d " % first + batch[LEAST:], digest_size=16).digest()
