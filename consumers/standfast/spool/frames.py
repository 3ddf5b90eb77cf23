"""Segment files, and the checksummed frames in them. docs/develop/spool.md describes the format."""

from __future__ import annotations

import errno
import os
import re
from itertools import pairwise, repeat
from struct import Struct
from typing import TYPE_CHECKING
from zlib import crc32

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

MAGIC = b"\xf5\x9c"
RECORD, KEY, COMMIT, SYNCED, BOOKMARK = 1, 2, 3, 4, 5  # the kinds of frame
CHECK = Struct("<I")  # the CRC-32 of the rest of the frame, seeded by the spool's salt
# magic, kind, number, arrival, event time, and the lengths of key, value (-1: null) and headers
FIELDS = Struct("<2sBqqqiiI")
HEAD = Struct("<I2xBqqqiiI")
HEADER = Struct("<Ii")  # the lengths of a header's name and value
CHUNK, PAGE = 256 * 1024, 4096  # bytes read at a time; the same after a read error
SEGMENT = re.compile(r"(\d{20})\.spool")

# kind, number, arrival, event time, key, value, packed headers, the offset of the frame's end
Frame = tuple[int, int, int, int, bytes | None, bytes | None, bytes, int]
Entry = tuple[bytes | None, bytes | None, int | None, bytes]  # key, value, event time, headers
Position = tuple[int, int]  # a segment's first number, and an offset in it


def segment_path(folder: Path, first: int) -> Path:
    """Return the path of the segment whose numbers begin at `first`."""
    return folder / f"{first:020d}.spool"


def segment_sizes(folder: Path) -> dict[int, int]:
    """Return each segment's bytes by its first number, in order."""
    sizes = {}
    for path in folder.iterdir():
        if found := SEGMENT.fullmatch(path.name):
            try:
                sizes[int(found[1])] = path.stat().st_size
            except FileNotFoundError:  # a running feed has deleted it
                continue
    return dict(sorted(sizes.items()))


def body(
    kind: int,
    number: int,
    arrival: int = 0,
    event_time: int = 0,
    key: bytes | None = None,
    value: bytes | None = None,
    headers: bytes = b"",
) -> bytes:
    """Return a frame without its checksum. Times are in Unix milliseconds."""
    keys, values = -1 if key is None else len(key), -1 if value is None else len(value)
    fields = FIELDS.pack(MAGIC, kind, number, arrival, event_time, keys, values, len(headers))
    return b"".join((fields, key or b"", value or b"", headers))


def records(number: int, arrival: int, entries: Sequence[Entry]) -> list[bytes]:
    """Return the `body` of each entry, numbered from `number`; written out, for speed."""
    bodies, pack = [], FIELDS.pack
    for key, value, when, headers in entries:
        keys, values = -1 if key is None else len(key), -1 if value is None else len(value)
        stamp = arrival if when is None else when
        fields = pack(MAGIC, RECORD, number, arrival, stamp, keys, values, len(headers))
        bodies.append(b"".join((fields, key or b"", value or b"", headers)))
        number += 1
    return bodies


def checksummed(salt: int, bodies: list[bytes]) -> bytes:
    """Return the frames of these bodies, one after the other."""
    parts = [b""] * (2 * len(bodies))
    parts[::2] = map(CHECK.pack, map(crc32, bodies, repeat(salt)))
    parts[1::2] = bodies
    return b"".join(parts)


def pack_headers(headers: Sequence[tuple[str, str | bytes | None]]) -> bytes:
    """Return a record's headers as a frame holds them."""
    parts = []
    for name, given in headers:
        raw, value = name.encode(), given.encode() if isinstance(given, str) else given
        parts += [HEADER.pack(len(raw), -1 if value is None else len(value)), raw, value or b""]
    return b"".join(parts)


def unpack_headers(packed: bytes) -> list[tuple[str, bytes | None]]:
    """The reverse of `pack_headers`."""
    headers, at = [], 0
    while at < len(packed):
        name, value = HEADER.unpack_from(packed, at)
        start = at + HEADER.size + name
        at = start + max(value, 0)
        text = packed[start - name : start].decode()
        headers.append((text, None if value < 0 else packed[start:at]))
    return headers


def read(path: Path, salt: int, offset: int, end: int | None = None) -> tuple[list[Frame], int]:
    """Return the next run of intact frames of a segment, and the offset at which to go on.

    No frames and a greater offset: the bytes between hold none. No frames and the same offset: the
    segment ends here, or is missing. Raises OSError.
    """
    try:
        file = os.open(path, os.O_RDONLY)
    except FileNotFoundError:
        return [], offset
    try:
        size = os.fstat(file).st_size
        end = size if end is None else min(end, size)
        if offset >= end:
            return [], offset
        frames = _frames_at(file, salt, offset, end, CHUNK)
        return frames, frames[-1][7] if frames else _next_frame(file, salt, offset, end)
    finally:
        os.close(file)


def scan(path: Path, salt: int, offset: int) -> Iterator[Frame | None]:
    """Yield a segment's frames from `offset` on, and None for each stretch that holds none."""
    while True:
        frames, after = read(path, salt, offset)
        if after == offset:
            return
        if not frames:
            yield None
        yield from frames
        offset = after


def _frames_at(file: int, salt: int, offset: int, end: int, size: int) -> list[Frame]:
    data = _bytes(file, offset, min(size, end - offset))
    if len(data) < HEAD.size or not data.startswith(MAGIC, CHECK.size):
        return []
    first = HEAD.size + sum(max(length, 0) for length in HEAD.unpack_from(data)[-3:])
    if len(data) < first <= end - offset:
        data = _bytes(file, offset, first)
    frames: list[Frame] = []
    at, have, head, unpack = 0, len(data), HEAD.size, HEAD.unpack_from
    while at + head <= have:
        check, kind, number, arrival, when, keys, values, headers = unpack(data, at)
        a = at + head
        b = a + keys if keys > 0 else a
        c = b + values if values > 0 else b
        d = c + headers
        if d > have or crc32(data[at + 4 : d], salt) != check:
            break
        key, value = None if keys < 0 else data[a:b], None if values < 0 else data[b:c]
        frames.append((kind, number, arrival, when, key, value, data[c:d], offset + d))
        at = d
    return frames


def _next_frame(file: int, salt: int, offset: int, end: int) -> int:
    """Return the offset of the first intact frame after `offset`, or `end`."""
    for start in range(offset + 1, end, CHUNK):
        data, at = _bytes(file, start + CHECK.size, CHUNK + 1), -1
        while (at := data.find(MAGIC, at + 1)) >= 0 and start + at < end:
            if _frames_at(file, salt, start + at, end, HEAD.size):
                return start + at
    return end


def _bytes(file: int, offset: int, size: int) -> bytes:
    """Read from a file. A page that the disk cannot read comes as zeros, and so as damage."""
    try:
        return os.pread(file, size, offset)
    except OSError as error:
        if error.errno != errno.EIO:
            raise
    if offset // PAGE == (offset + size - 1) // PAGE:
        return bytes(size)
    edges = [offset, *range(offset - offset % PAGE + PAGE, offset + size, PAGE), offset + size]
    return b"".join(_bytes(file, a, b - a) for a, b in pairwise(edges))
