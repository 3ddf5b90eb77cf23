"""Record batches in memory: reading their headers, and making those that a restore adds."""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, NamedTuple

from google_crc32c import value as crc32c

from standfastd.on_disk.segments import CHECKED_FROM, HEADER, LEAST, LENGTH_AT, MAGIC

if TYPE_CHECKING:
    from collections.abc import Iterator

# Attributes, last offset's delta, two timestamps, producer id and epoch, sequence, count.
BODY = struct.Struct(">hiqqqhii")
TRANSACTIONAL, CONTROL = 0x10, 0x20  # in the attributes


class Batch(NamedTuple):
    """`end` is the offset behind it. It lies from byte `at` to before `after`."""

    base: int
    end: int
    epoch: int
    attributes: int
    at: int
    after: int


def batches(content: bytes | memoryview, check: bool = False) -> Iterator[Batch]:
    """Yield the whole batches. With `check`, raise OSError for one that fails its checksum."""
    at, size = 0, len(content)
    while at + LEAST <= size:
        base, length, epoch, magic, crc, attributes, delta = HEADER.unpack_from(content, at)
        if (after := at + LENGTH_AT + length) > size:
            return  # a response may end within a batch
        sound = magic == MAGIC and after >= at + LEAST
        if not sound or (check and crc32c(bytes(content[at + CHECKED_FROM : after])) != crc):
            raise OSError(f"the batch at offset {base} is corrupt")
        yield Batch(base, base + delta + 1, epoch, attributes, at, after)
        at = after


def count_records(content: memoryview) -> int:
    """Return the number of records in the whole batches."""
    return sum(BODY.unpack_from(content, one.at + CHECKED_FROM)[-1] for one in batches(content))


def reassigned(batch: bytes, producer: int) -> bytes:
    """Return a batch as part of a transaction of this producer; with -1, of no transaction."""
    base, _, epoch, *_ = HEADER.unpack_from(batch)
    attributes, delta, first, last, *_, count = BODY.unpack_from(batch, CHECKED_FROM)
    attributes, own = (attributes, 0) if producer >= 0 else (attributes & ~TRANSACTIONAL, -1)
    head = BODY.pack(attributes, delta, first, last, producer, own, own, count)
    return _sealed(base, epoch, head + batch[LEAST:])


def empty(base: int, end: int, epoch: int) -> bytes:
    """A batch that spans offsets and has no record, as compaction leaves them."""
    return _sealed(base, epoch, BODY.pack(0, end - base - 1, -1, -1, -1, -1, -1, 0))


def marker(offset: int, epoch: int, producer: tuple[int, int], commit: bool, ms: int) -> bytes:
    """The batch that ends a transaction of the `producer` with this id and epoch."""
    # Its size, attributes, two deltas; the key and the value, each after its size; no headers.
    record = b"\x20\0\0\0" + struct.pack(">bhhbhib", 8, 0, commit, 12, 0, 0, 0)
    body = BODY.pack(TRANSACTIONAL | CONTROL, 0, ms, ms, *producer, -1, 1)
    return _sealed(offset, epoch, body + record)


def _sealed(base: int, epoch: int, body: bytes) -> bytes:
    length = CHECKED_FROM - LENGTH_AT + len(body)
    return struct.pack(">qiibI", base, length, epoch, MAGIC, crc32c(body)) + body
