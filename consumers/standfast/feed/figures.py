"""A feed's metrics, in a file for the node_exporter of the machine that it runs on.

with Feed(…) as feed, published(feed, Path("/var/lib/prometheus/node-exporter/trades.prom")):
    …
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from standfast.common.metrics.text import Sample, sample, text, write
from standfast.feed.feed import Feed

if TYPE_CHECKING:
    from standfast.spool.state import SpoolState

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
        found = [sample(n, v, feed=feed.id, topic=feed.topic) for n, v in values.items()]
        found += _of_spool(state, "application") if (state := feed.spool_state()) else []
        write(path, text(found))
        over.wait(EVERY)


def write_relay(
    path: Path,
    states: Iterable[SpoolState],
    uptime: float,
    expires: float | None,
    server: Mapping[str, float] | None = None,
) -> None:
    """Write a relay's metrics, from which host.alert.relay raises its alarms. `uptime` is in
    seconds. `expires` is the expiry of the certificate in use (Unix seconds), or None without TLS.
    `server` has the HTTP server's metrics by name.
    """
    found = [sample("relay_timestamp_seconds", time.time()), sample("relay_uptime_seconds", uptime)]
    found += [sample(name, value) for name, value in (server or {}).items()]
    if expires is not None:
        found.append(sample("certificate_expiry_timestamp_seconds", expires, identity="relay"))
    write(path, text([*found, *(one for state in states for one in _of_spool(state, "relay"))]))


def _of_spool(state: SpoolState, owner: str) -> list[Sample]:
    age = 0.0 if state.oldest_at is None else max(0.0, time.time() - state.oldest_at / 1000)
    values = {
        "spool_spooled_total": len(state.spooled),
        "spool_acknowledged_total": len(state.acknowledged),
        "spool_waiting_records": len(state.waiting),
        "spool_oldest_seconds": age,
        "spool_used_bytes": state.bytes,
        "spool_limit_bytes": state.max_bytes,
        "spool_set_aside_records": len(state.set_aside - state.dismissed),
        "spool_damaged_records": len(state.damaged - state.dismissed),
    }
    labels = {"feed": state.feed, "topic": state.topic, "owner": owner}
    return [sample(name, value, **labels) for name, value in values.items()]
