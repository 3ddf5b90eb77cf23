"""Append records to a spool's segments, with one sync for each group.

Disk space is allocated before a record gets its number. So a full disk refuses a record, like a
full spool, and a write that fails is a fault of the disk.
"""

from __future__ import annotations

import errno
import os
import sys
import threading
import time
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from standfast.errors import Failure
from standfast.ranges import Ranges
from standfast.spool import frames
from standfast.spool.checkpoint import write
from standfast.spool.frames import BOOKMARK, CHECK, COMMIT, HEAD, SYNCED, body, checksummed
from standfast.spool.recovery import bookmarked
from standfast.textfile import sync_folder

if TYPE_CHECKING:
    from pathlib import Path

    from standfast.spool.checkpoint import Checkpoint
    from standfast.spool.keys import Keys

SEGMENT_BYTES = 16 * 2**20  # or an eighth of the spool, if that is less
ALLOCATED_BYTES = 2**20  # at a time
SLACK = 512  # bytes beyond the records, for the frames that end their group
LEFT_FREE = 2**19  # bytes of the disk, for the keys' index and for records that are set aside
BOOKMARK_BYTES = 200  # of a source, and of a place
BOOKMARK_ROOM = HEAD.size + 2 * BOOKMARK_BYTES  # is held for each source of a pending group
NO_SPACE = (errno.ENOSPC, errno.EDQUOT)


class SpoolFull(Failure):
    """The spool or its disk has no room. The record was not taken, and has no number."""


class Durable(NamedTuple):
    """How far the log is on disk."""

    last: int
    end: frames.Position
    bookmarks: dict[str, str]


def disk_free(file: int) -> int:
    """Return how many more bytes a spool may take of this file's disk; negative if too few."""
    disk = os.fstatvfs(file)
    return disk.f_bavail * disk.f_frsize - LEFT_FREE if disk.f_blocks else sys.maxsize


class Writer:
    """The end of the log. Hold `lock` from `reserve` until the frames are added."""

    def __init__(self, folder: Path, saved: Checkpoint, sizes: dict[int, int], keys: Keys) -> None:
        self._folder, self.salt, self._keys = folder, saved.salt, keys
        self.checkpoint = saved  # the latest, for the first line of a new segment
        self.sizes = sizes  # of the segments
        self._first = self.next = saved.next
        self.durable = Durable(saved.next - 1, (saved.next, 0), saved.bookmarks)
        self.error: str | None = None  # why nothing more is taken
        self.lock = threading.Lock()
        self.changed = threading.Condition(self.lock)  # a sync has ended, or room was freed
        self.unsynced = threading.Event()  # set by the first record of a group
        self.pending: list[bytes] = []  # frames, without their checksums
        self.bookmarks: dict[bytes, bytes] = {}  # of the pending records, by source
        self.room = 0  # allocated bytes that are free for records
        self._file: int | None = None
        self._segment = self._offset = 0
        self._syncing = self._closed = False

    def spooled(self, last: int) -> Ranges:
        """Return the spool's numbers, of this run up to `last`."""
        return self.checkpoint.spooled | Ranges([(self._first, last)] * (last >= self._first))

    def reserve(self, size: int) -> None:
        """Make `room` at least `size`. May release the lock. Raises SpoolFull and Failure."""
        while self._syncing:
            self.changed.wait()
        self.check()
        if size <= self.room:
            return
        most = self.checkpoint.max_bytes
        limit = min(SEGMENT_BYTES, most // 8)
        try:
            used = self._file is not None and self._segment < self.next
            if used and self.sizes[self._segment] - self.room + size > limit:
                self.seal()
            if self._file is None:
                self.begin()
            needed = size - self.room
            free = most - sum(self.sizes.values()) - frames.PAGE  # for the next segment's start
            free -= self._keys.taken()
            if needed <= free:
                self._allocate(needed, min(free, limit // 4, ALLOCATED_BYTES))
                return
            why = f"is full ({most} bytes): wait for the cluster, or give the spool more bytes"
        except OSError as error:
            if error.errno not in NO_SPACE:
                self.fail(error)
                self.check()
            why = f"its disk is full ({error.strerror}): wait for the cluster, or free some space"
        if self._segment < self.next:
            self.seal()  # so that it is deleted once it is acknowledged
        raise SpoolFull(str(self._folder), why)

    def _allocate(self, needed: int, wanted: int) -> None:
        assert self._file is not None
        if needed > (free := disk_free(self._file)):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        size = max(needed, min(wanted, free))
        os.posix_fallocate(self._file, self.sizes[self._segment], size)
        self.sizes[self._segment] += size
        self.room += size

    def begin(self) -> None:
        """Start a segment. A file of its name holds no spooled record. Raises OSError."""
        head = replace(self.checkpoint, spooled=self.spooled(self.durable.last), next=self.next)
        head = replace(head, openings=head.openings[-1:])
        start = head.line() + checksummed(self.salt, [body(SYNCED, self.next - 1)])
        path = frames.segment_path(self._folder, self.next)
        file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o666)
        self.sizes[self.next] = 0
        try:
            write(file, start + bytes(SLACK), 0)
            os.fdatasync(file)
            sync_folder(self._folder)
        except OSError:
            os.close(file)
            raise
        self._file, self._segment, self._offset = file, self.next, len(start)
        self.sizes[self.next], self.room = len(start) + SLACK, 0

    def seal(self) -> None:
        """Sync what is pending, and close the segment. No sync may be under way."""
        if self.pending:
            self._commit(alone=True)
        self.check()
        if self._file is not None:
            with suppress(OSError):  # zeros at a segment's end do no harm
                os.ftruncate(self._file, self._offset)
                self.sizes[self._segment] = self._offset
            self.close_file()
            self.durable = self.durable._replace(end=(self.next, 0))

    def close_file(self) -> None:
        """Close the segment as it is."""
        file, self._file, self.room = self._file, None, 0
        if file is not None:
            os.close(file)

    def sync(self, number: int, timeout: float | None = None) -> bool:
        """Return whether the records up to `number` are on disk within `timeout` seconds. Syncs
        them unless another thread is doing so. Raises Failure if they never will be.
        """
        deadline = None if timeout is None else time.monotonic() + timeout
        with self.lock:
            while self.durable.last < number:
                if not self._syncing:
                    self._commit(alone=False)
                elif not self.changed.wait(deadline and deadline - time.monotonic()):
                    return False
        return True

    def _commit(self, alone: bool) -> None:
        """Write and sync the pending group. Unless `alone`, others may add records meanwhile."""
        self.check()  # a group after a failed one would make that one count as spooled
        assert self._file is not None
        last, bookmarks = self.next - 1, self.durable.bookmarks
        pending, places = self.pending, self.bookmarks
        ending = [body(BOOKMARK, last, 0, 0, *pair) for pair in places.items()]
        ending.append(body(COMMIT, last))
        for source, place in places.items():
            bookmarks = bookmarked(bookmarks, source, place)
        self.room += len(places) * BOOKMARK_ROOM - sum(CHECK.size + len(frame) for frame in ending)
        self.room -= HEAD.size  # the SYNCED frame
        failure: BaseException | None = None
        interrupted = False
        # No call until the `try`: a signal handler may raise after each.
        self.pending, self.bookmarks, self._syncing = [], {}, True
        try:
            if not alone:
                self.lock.release()
            group = checksummed(self.salt, [*pending, *ending])
            write(self._file, group, self._offset)
            os.fdatasync(self._file)
            # Needs no sync: where it survives, it tells damage in the group from a torn write.
            synced = checksummed(self.salt, [body(SYNCED, last)])
            write(self._file, synced, self._offset + len(group))
            end = self._segment, self._offset + len(group) + HEAD.size
            durable = Durable(last, end, bookmarks)
        except OSError as error:
            failure = error
        except BaseException as error:  # KeyboardInterrupt: the next sync writes the group again
            failure, interrupted = error, True
            raise
        finally:
            try:
                if not alone:
                    self.lock.acquire()
            finally:  # again without a call, until the state is whole
                self._syncing = False
                if failure is None:
                    self._offset, self.durable = durable.end[1], durable
                elif interrupted:
                    self.pending[:0], self.bookmarks = pending, places | self.bookmarks
                else:
                    self.fail(failure)
                self.changed.notify_all()

    def fail(self, error: BaseException) -> None:
        """Stop for good: a second sync could succeed though the first one's pages are lost."""
        why = getattr(error, "strerror", None) or error
        self.error = self.error or f"the spool has stopped ({why}): check its disk, and restart"
        self.room = 0

    def check(self) -> None:
        """Raise Failure if the spool has stopped."""
        if self.error or self._closed:
            raise Failure(str(self._folder), self.error or "is closed")

    def close(self) -> None:
        """Sync, and take no more. An empty segment is left, as a spare copy of the checkpoint."""
        with self.lock:
            while self._syncing:
                self.changed.wait()
            with suppress(Failure, OSError):
                self.seal()
                self.begin()
            self.close_file()
            self._closed = True
            self.changed.notify_all()
