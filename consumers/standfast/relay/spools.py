"""The relay's feeds: one for each topic, with its spool in DIR/TOPIC."""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from standfast.errors import StandfastError
from standfast.feed import Feed, Receipt
from standfast.relay.body import Record
from standfast.spool.state import SpoolState, read_state
from standfast.supervision import say

TOPIC = re.compile(r"(?!\.\.?$)[A-Za-z0-9._-]{1,249}")  # Kafka's rule, so a folder's name too
HUNG_SECONDS = 10.0  # a request that the spool has held for so long stops the watchdog


class Spools:
    """The feeds of `topics`, and those of earlier topics whose spools still hold records."""

    def __init__(self, topics: Sequence[str]) -> None:
        self.topics = list(topics)
        self.not_opened: dict[str, str] = {}  # by earlier topic, why its spool is not being sent
        self._feeds: dict[str, Feed] = {}
        self._sending: dict[int, float] = {}  # by thread, since when it waits for a spool

    def open(self, folder: Path, feed_of: Callable[[str], Feed]) -> None:
        """Start the feeds. Raises StandfastError if one of `topics` cannot be started."""
        for topic in self.topics:
            self._feeds[topic] = feed_of(topic)
        for path in sorted(folder.iterdir()):
            if path.name in self._feeds or not TOPIC.fullmatch(path.name) or not path.is_dir():
                continue
            try:
                state = read_state(path)
                if state.waiting or state.set_aside or state.damaged:
                    self._feeds[path.name] = feed_of(path.name)
                    what = f"takes no new records, and sends the {len(state.waiting)} that wait"
                    say(f"{path}: no --topic names this spool; it {what}", 4)
            except StandfastError as error:  # no reason to refuse the other topics' records
                self.not_opened[path.name] = str(error)
                say(f"{path}: no --topic names this folder, and it is not sent: {error}", 3)

    def send(self, topic: str, records: list[Record], key: str | None) -> tuple[str, Receipt]:
        """Spool a batch. Returns its feed id and the receipt; raises as `Feed.send_batch`."""
        feed, thread = self._feeds[topic], threading.get_ident()
        self._sending[thread] = time.monotonic()
        try:
            receipt = feed.send_batch(records, idempotency_key=key)
            return feed.id_of(receipt.first), receipt
        finally:
            del self._sending[thread]

    def states(self) -> list[SpoolState]:
        """The state of each open spool."""
        return [state for feed in self._feeds.values() if (state := feed.spool_state())]

    def failed(self) -> str | None:
        """Why a feed has stopped for good, if one has."""
        return next((f"{t}: {feed.error}" for t, feed in self._feeds.items() if feed.error), None)

    def hung(self) -> str | None:
        """A sentence, if a request has waited too long for its spool."""
        now = time.monotonic()
        waited = now - min(self._sending.copy().values(), default=now)
        return f"the disk has not answered for {waited:.0f} s" if waited > HUNG_SECONDS else None

    def close(self, seconds: float) -> None:
        """Send what waits for at most `seconds` in all; the rest stays in the spools."""
        deadline = time.monotonic() + seconds
        for feed in self._feeds.values():
            feed.close(max(0.0, deadline - time.monotonic()))
