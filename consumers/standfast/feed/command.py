"""Send records that must not be lost: from a CSV or JSON-lines file, or a generator of trades.

Exits with 0 only if two machines acknowledged every record and, with --ledger, the ledger on disk
says so. Otherwise it says how many records were not acknowledged, and which.
"""

from __future__ import annotations

import json
import math
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

from standfast import clients
from standfast.errors import StandfastError, UserError
from standfast.feed import Feed, RecordRefused, source_options
from standfast.feed.figures import published
from standfast.feed.progress import Progress
from standfast.feed.source_options import BadRows
from standfast.supervision import Stop

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator

    from standfast.feed.sources import Row
    from standfast.ranges import Ranges


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options of `standfast feed`."""
    parser.add_argument("--bootstrap", required=True, metavar="HOST:PORT,…")
    parser.add_argument("--topic", required=True)
    source_options.add_arguments(parser)
    parser.add_argument("--rate", type=float, default=0.0, help="records a second (default: all)")
    parser.add_argument("--seconds", type=float, help="stop after so long")
    parser.add_argument("--ledger", type=Path, help="keep here what was acknowledged")
    parser.add_argument("--resume", action="store_true", help="go on from the ledger")
    parser.add_argument("--name", default="feed", help="begins the feed's id (default: feed)")
    parser.add_argument("--settings", type=Path, metavar="FILE", help="producer.properties")
    parser.add_argument("--accept-risk", metavar="REASON", help="send with unsafe settings")
    parser.add_argument("--drain", type=float, default=30.0, help="seconds to wait at the end")
    parser.add_argument("--metrics", type=Path, metavar="FILE.prom", help="for node_exporter")
    parser.add_argument("--summary", action="store_true", help="print the summary as JSON")
    parser.add_argument("--no-progress", action="store_false", dest="progress")
    parser.add_argument("--progress", action="store_true", default=True)


def run(args: argparse.Namespace) -> int:
    """Feed as asked; 0 if every row was acknowledged, 1 if not."""
    if args.resume and args.ledger is None:
        raise UserError("--resume", "needs --ledger, the file to go on from")
    for name in ("rate", "seconds", "drain", "generate"):
        if not 0 <= (getattr(args, name) or 0) < math.inf:
            raise UserError(f"--{name}", f"must be 0 or more, is {getattr(args, name)}")
    stop = Stop().install()
    with ExitStack() as stack:
        source = stack.enter_context(source_options.opened(args))
        feed = Feed(
            args.bootstrap.split(","),
            args.topic,
            ledger=args.ledger,
            name=args.name,
            source=source.label,
            resume=args.resume,
            settings=clients.read_properties(args.settings) if args.settings else None,
            accept_risk=args.accept_risk,
            drain=args.drain,
            stop=stop.__bool__,
        )
        try:
            rows = source.rows(feed.ledger, stop.__bool__)
            feed.check()
        except StandfastError:
            feed.close(0)
            if feed.ledger is not None and feed.ledger.runs == 1:
                args.ledger.unlink()  # still empty, and it would block the next try
            raise
        if args.metrics:
            stack.enter_context(published(feed, args.metrics))
        progress = Progress(feed, args.progress, args.generate or None)
        bad = BadRows()
        code = 0
        try:
            _send(feed, rows, args, stop, progress, bad)
        except StandfastError as error:  # the feed cannot go on: what is missing is said below
            if error.what != feed.error:
                print(f"standfast: {error}", file=sys.stderr)
            code = error.exit_code
        missing = feed.close()
        progress.close()
    return max(code, _report(feed, missing, bad, bool(stop), args))


def _send(
    feed: Feed,
    rows: Iterator[Row],
    args: argparse.Namespace,
    stop: Stop,
    progress: Progress,
    bad: BadRows,
) -> None:
    """Send each row that is not acknowledged yet, at the rate asked for."""
    began = time.monotonic()
    for row in rows:
        if stop or (args.seconds and time.monotonic() - began >= args.seconds):
            return
        try:
            if row.problem is None:
                feed.send(row.key, row.value, event_time=row.event_time, sequence=row.sequence)
        except RecordRefused as refused:
            row.problem = str(refused)
        if row.problem is not None:
            bad.add(row)
        progress.show()
        if args.rate:
            # Against the schedule, not the last record: a pause is made up for.
            while not stop and (left := began + feed.sent / args.rate - time.monotonic()) > 0.001:
                time.sleep(min(left, 0.2))
                progress.show()


def _report(
    feed: Feed, missing: Ranges, bad_rows: BadRows, stopped: bool, args: argparse.Namespace
) -> int:
    before = len(feed.done)
    bad, bad_lines = bad_rows.sequences.ranges(), bad_rows.lines.ranges()
    summary: dict[str, object] = {
        "feed": feed.id,
        "topic": feed.topic,
        "sent": feed.sent,
        "acknowledged": feed.acknowledged,
        "acknowledged_before": before,
        "not_acknowledged": len(missing),
        "not_acknowledged_sequences": missing.pairs(),
        "bad_rows": len(bad),
        "bad_row_sequences": bad.pairs(),
        "bad_row_lines": bad_lines.pairs(),
        "stopped": stopped,
        **feed.pauses.summary(),
    }
    if args.summary:
        print(json.dumps(summary))
    pauses = feed.pauses
    earlier = f" ({before} before)" if before else ""
    print(
        f"{feed.id}: {feed.sent} sent, {feed.acknowledged} acknowledged{earlier}; "
        f"longest pause {pauses.longest:.2f} s, slowest {pauses.slowest:.2f} s, "
        f"p50 {pauses.percentile(0.5):.1f} ms, p99 {pauses.percentile(0.99):.1f} ms",
        file=sys.stderr,
    )
    if feed.error:
        print(f"standfast: feed: {feed.error}", file=sys.stderr)
    kept, refused = feed.unnoted.ranges(), feed.refused.ranges()
    again = "; --resume sends them" if args.ledger else ""
    for wrong, what in (
        (missing - kept - refused, f"not acknowledged: sequences {{}}{again}"),
        (kept, f"acknowledged, but not noted in the ledger: sequences {{}}{again} a second time"),
        (refused, "refused by the brokers for good: sequences {}"),
        (bad_lines, "lines not sent, being bad rows: {}"),
    ):
        if wrong:
            said = what.format(wrong.text())
            print(f"standfast: feed: {len(wrong)} {said}", file=sys.stderr)
    return 1 if missing or bad or feed.error else 0
