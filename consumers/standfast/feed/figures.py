"""A feed's metrics, in a file for the node_exporter of the machine that it runs on.

with Feed(…) as feed, published(feed, Path("/var/lib/prometheus/node-exporter/trades.prom")):
    …
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from standfast.feed.feed import Feed
from standfast.metrics.text import sample, text, write

EVERY = 1.0  # seconds


@contextmanager
def published(feed: Feed, path: Path) -> Iterator[None]:
    """Write the feed's metrics to `path` once a second while the block lasts; then remove it."""
    over = threading.Event()
    thread = threading.Thread(target=_publish, args=(feed, path, over), daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
        with suppress(OSError):  # a failure to write it was logged already
            path.unlink()


def _publish(feed: Feed, path: Path, over: threading.Event) -> None:
    acknowledged, noted, since = 0, time.time(), time.monotonic()
    while not over.is_set():
        if feed.acknowledged != acknowledged:
            acknowledged, noted, since = feed.acknowledged, time.time(), time.monotonic()
        elif not feed.outstanding():
            since = time.monotonic()
        values = {
            "feed_sent_total": feed.sent,
            "feed_acknowledged_total": acknowledged,
            "feed_ledger_timestamp_seconds": noted,
            "feed_waiting_seconds": time.monotonic() - since,
        }
        write(path, text(sample(n, v, feed=feed.id, topic=feed.topic) for n, v in values.items()))
        over.wait(EVERY)
