"""Compare the records that this host's start gate saved with the log, and resend missing ones.

Prints JSON. `standfastctl salvage` runs this on every machine.
"""

from __future__ import annotations

import json
import shutil
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, Any

from standfast.common.protocol import requests
from standfast.common.servers import questions
from standfast.errors import Failure
from standfast.host.on_disk import layout
from standfast.host.on_disk.copies import Data
from standfast.host.on_disk.segments import Damaged
from standfast.host.salvage import findings, resend, store
from standfast.host.salvage.leader import Leader, Moved
from standfast.supervision import turns

if TYPE_CHECKING:
    import argparse
    from collections.abc import Collection, Mapping

ALL = "all"
ANSWER = 30.0  # seconds for each answer of a broker
MOVING = 30.0  # seconds for leaders to settle
# Bytes of the log that are searched for a tail that may never have been acknowledged. Most are
# still where they were, or were sent again by their producer at once.
NEARBY = 64 << 20


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--brokers", required=True, metavar="HOST:PORT,…")
    what = (
        f"{ALL}: acknowledged records that overwrite nothing; or all saved records of these "
        "partitions"
    )
    parser.add_argument("--send", default="", metavar=f"{ALL}|TOPIC-NUMBER,…", help=what)
    parser.add_argument(
        "--dismiss", action="store_true", help="dismiss every finding; send nothing"
    )
    parser.add_argument("--data", type=Path, default=layout.DATA, metavar="DIR")


def run(args: argparse.Namespace) -> int:
    """Print {"findings": [sentences], "tails": [what the log lacked]}. Raises Failure."""
    home, rows = args.data.parent, []
    try:
        if args.dismiss:
            findings.dismiss(home)
        elif there := store.kept(home / store.FOLDER):
            for kept in there:
                try:
                    rows += _follow(kept, Data(args.data), args.brokers, args.send)
                except Damaged as damage:
                    then = "move it away: another host may keep the same records"
                    raise Failure(str(kept.folder), f"is damaged ({damage}); {then}") from damage
        left = [findings.first_line(path) for path in findings.files(home)]
    except OSError as error:
        raise Failure(str(error.filename or "salvage"), error.strerror or str(error)) from error
    print(json.dumps({"findings": left, "tails": rows}))
    return 0


def _follow(kept: store.Kept, data: Data, brokers: str, send: str) -> list[dict[str, Any]]:
    """As `_settle`, with the present leaders. They move soon after a boot, so a comparison begins
    again. Sending does not: the old leader may have taken a batch that it refused.
    """
    for _ in turns(0 if send else MOVING, 1.0):
        try:
            return _settle(kept, data, _leaders(brokers.split(",")), send.split(","))
        except Moved as error:
            moved = error
    raise moved


def _settle(
    kept: store.Kept, data: Data, leaders: Mapping[str, str], named: Collection[str]
) -> list[dict[str, Any]]:
    """Return a row for each tail of which the log lacks something, and send those that are `named`.
    Deletes the folder once the log has all that was acknowledged in it.
    """
    rows, lacking = [], {}
    for tail in kept.tails:
        row = {"partition": tail.partition, "first": tail.first, "end": tail.end, "sent": False}
        if tail.partition not in leaders:
            rows += [{**row, "records": None, "acknowledged": True}] if kept.waits else []
            continue
        if not kept.waits and data.topic_id(tail.partition) != tail.topic_id:
            continue  # the topic was deleted and created again, or its replica has moved
        most = None if kept.waits or any(named) else NEARBY
        with closing(Leader(leaders[tail.partition], ANSWER)) as leader:
            lacks = resend.missing(kept, tail, leader, most)
        if lacks.records or (lacks.open and kept.waits):
            lacking[tail] = lacks, row
    proven = any(
        min(lacks.batches) < tail.high
        for tail, (lacks, _) in lacking.items()
        if lacks.batches and not tail.compacted  # compaction rewrites batches too
    )
    # Once dismissed, records are sent only by name.
    acknowledged = kept.waits or (proven and not (kept.folder / store.DISMISSED).exists())
    for tail, (lacks, row) in lacking.items():
        overwrites = tail.compacted and lacks.overtaken
        if tail.partition in named or (ALL in named and acknowledged and not overwrites):
            with closing(Leader(leaders[tail.partition], ANSWER)) as leader:
                resend.send(kept, tail, lacks, leader)
            row["sent"] = True
        facts = {"acknowledged": acknowledged, "overwrites": overwrites, "open": lacks.open}
        rows.append({**row, "records": lacks.records, **facts})
    if kept.waits and all(row["sent"] for row in rows):
        (kept.folder / store.ALARM).unlink()
        if not any(row["open"] for row in rows):
            shutil.rmtree(kept.folder)
    return rows


def _leaders(brokers: list[str]) -> dict[str, str]:
    """The address of each partition's leader, if it has one."""
    asked = requests.metadata(True)
    answers = questions.each(
        lambda at, seconds: questions.parse_metadata(questions.kafka_answer(at, asked, seconds)),
        {at: at for at in brokers},
        ANSWER / 3,
    )
    if not answers:
        raise ConnectionError("no broker is reachable")
    cluster, partitions = next(iter(answers.values()))
    return {
        n: cluster.brokers[p.leader] for n, p in partitions.items() if p.leader in cluster.brokers
    }
