"""Compare what one start has kept with the log, send what may be sent, and note what is left."""

from __future__ import annotations

import shutil
from contextlib import closing
from typing import TYPE_CHECKING, Any, NamedTuple

from standfast import textfile
from standfast.common.formats import few, topic_of
from standfast.ranges import Ranges
from standfast.records import COPY_TOPICS
from standfastd.on_disk.segments import Damaged
from standfastd.salvage import resend, store
from standfastd.salvage.leader import Leader, Moved

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from standfastd.on_disk.copies import Data

ALL, NUMBERED = "all", "numbered"
ANSWER_SECONDS = 30.0  # for each answer of a broker


class Log(NamedTuple):
    """The cluster's log: each partition's leader as "host:port", "" if it has none. `data` has this
    host's replicas, and `canary` names the topic whose records nobody needs.
    """

    leaders: Mapping[str, str]
    data: Data
    canary: str


def settle(kept: store.Kept, log: Log, send: Collection[str], dry: bool) -> list[dict[str, Any]]:
    """Return a row for each tail that the log lacked, or that could not be compared or sent.
    `send` has ALL, NUMBERED, or partitions. The result is stored unless `dry`. Raises OSError.
    """
    lacking, rows = store.missing(kept), []
    for tail in kept.tails:
        if _is_void(kept, tail, log):
            lacking.pop(tail.partition, None)
            continue
        row = {"partition": tail.partition, "first": tail.first, "end": tail.end}
        row |= {"records": None, "sent": 0, "dismissed": kept.is_dismissed}
        try:
            _settle_tail(kept, tail, log, send, lacking, row)
        except Damaged as damage:
            then = "another host may keep the same records"
            row["error"] = f"{kept.folder} is damaged ({damage}); {then}"
        except OSError as error:
            row |= {"error": str(error), "moved": isinstance(error, Moved)}
        if row["records"] != 0 or (row.get("open") and kept.waits):
            rows.append(row)
    if dry:
        return rows
    if lacking:
        store.note_missing(kept, lacking)
    if not kept.is_dismissed:
        _conclude(kept, rows, lacking)
    return rows


def _is_void(kept: store.Kept, tail: store.Tail, log: Log) -> bool:
    """Whether a tail is of canaries, of rows that a collector asks its peer for again, or of a
    topic that was deleted since. A quorum that went back in time forgets topics too, so
    acknowledged records of those count.
    """
    if topic_of(tail.partition) == log.canary or tail.partition.startswith(COPY_TOPICS):
        return True
    topic_id = log.data.topic_id(tail.partition)
    is_deleted = (
        tail.topic_id not in ("", topic_id) if topic_id else tail.partition not in log.leaders
    )
    return is_deleted and not kept.waits


def _settle_tail(
    kept: store.Kept,
    tail: store.Tail,
    log: Log,
    send: Collection[str],
    lacking: dict[str, store.Missing],
    row: dict[str, Any],
) -> None:
    """Update `lacking` and `row` as far as it gets. Raises OSError and Damaged."""
    name = tail.partition
    if not log.leaders.get(name):
        raise Moved("no leader, or no such topic: see standfastctl status")
    with closing(Leader(log.leaders[name], ANSWER_SECONDS)) as leader:
        lacks = resend.missing(kept, tail, leader, lacking.get(name))
        if lacks.offsets or kept.waits or name in lacking:
            lacking[name] = lacks
        overwrites = tail.compacted and lacks.overtaken
        row |= {"records": len(lacks.offsets), "overwrites": overwrites, "open": lacks.open}
        due = Ranges()
        if name in send or (ALL in send and not kept.is_dismissed and not overwrites):
            due = lacks.offsets
        elif NUMBERED in send and not kept.is_dismissed:
            # In a compacted topic a producer could write a newer value meanwhile.
            is_safe = not tail.compacted and log.data.topic_id(name) == tail.topic_id
            due = lacks.numbered if is_safe else due
        if due:
            resend.send(kept, tail, due, leader)
            left = lacks.offsets - due
            lacking[name] = lacks._replace(offsets=left, numbered=lacks.numbered & left)
            row["sent"] = len(due)


def _conclude(
    kept: store.Kept, rows: list[dict[str, Any]], lacking: Mapping[str, store.Missing]
) -> None:
    """Raise or end the folder's finding. Raises OSError."""
    if all(row["records"] == row["sent"] for row in rows):
        if kept.waits and not any(row["open"] for row in rows):
            (kept.folder / store.LIST).unlink()  # first: half a folder must not count as damaged
            for path in kept.folder.glob(store.FINDINGS):
                path.unlink()
            shutil.rmtree(kept.folder)
        else:
            store.close(kept.folder, store.SETTLED)
        return
    known = [f"{name} ({len(of.offsets)})" for name, of in lacking.items() if of.offsets]
    if known and not kept.waits:
        what = f"the log lacks records of {few(known, 4)} that may have been acknowledged"
        textfile.write(kept.folder / store.UNSENT, f"{what}; saved in {kept.folder}")
        (kept.folder / store.SETTLED).unlink(missing_ok=True)
