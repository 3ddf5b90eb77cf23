"""Get a producer away from a broker that the cluster counts as dead.

librdkafka sends nothing to a new leader while a request to the old one is open, and a machine that
died closes no connection. A broker that only clients reach even names itself the leader for ever.
So the socket is shut down under the producer. A new producer would do too, but could store the
batch in flight twice.
"""

from __future__ import annotations

import json
import threading
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from standfast import clients
from standfast.common.protocol import requests
from standfast.common.servers import questions
from standfast.common.servers.connections import drop
from standfast.errors import UserError

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

STALL_SECONDS = 0.5  # for which the oldest record waits, beyond linger.ms, before brokers are asked
ASK_SECONDS = 0.1  # between two questions to a broker; ten times that after HURRY_SECONDS
HURRY_SECONDS = 10.0
AGAIN_SECONDS = 5.0  # between two drops of one broker
ANSWER_SECONDS = 3.0


class CutOff:
    """Watches a producer's progress. While a record waits too long, a thread for each broker asks
    it which brokers live, and drops the connections to one that is missing in the answer.
    """

    def __init__(
        self, bootstrap: Sequence[str], settings: Mapping[str, str], waiting: Collection[int]
    ) -> None:
        """`waiting` always has the unanswered records, the oldest first."""
        self._bootstrap, self._waiting, self._patience = bootstrap, waiting, STALL_SECONDS
        with suppress(ValueError):  # the library judges its settings
            self._patience += float(settings.get("linger.ms", 0)) / 1000
        self.statistics = ""  # librdkafka's latest, which name the brokers that it knows
        self._oldest: int | None = None
        self._since = self._looked = 0.0
        self._lock = threading.Lock()
        self._known: set[str] = set()  # the brokers that were alive at some time
        self._threads: dict[str, threading.Thread] = {}
        # The connections outlast a stall: a slow cluster is spared a handshake for each batch.
        self._kept: dict[str, questions.Kept] = {}
        self._dropped: dict[str, float] = {}  # when, by broker
        self._closed = False

    def look(self) -> None:
        """Note the progress, and begin to ask if there is none. Never waits."""
        now = time.monotonic()
        if self._oldest not in self._waiting:
            with suppress(RuntimeError):  # another thread has added a record just now
                self._since, self._oldest = now, next(iter(self._waiting), None)
        elif self._stalled() and now - self._looked >= ASK_SECONDS:
            self._looked, statistics, self.statistics = now, self.statistics, ""
            brokers = json.loads(statistics)["brokers"].values() if statistics else ()
            self._known.update([of["nodename"] for of in brokers if of["source"] == "learned"])
            for broker in self._known.union(self._bootstrap):
                if not (broker in self._threads and self._threads[broker].is_alive()):
                    thread = threading.Thread(target=self._ask, args=(broker,), daemon=True)
                    self._threads[broker] = thread
                    with suppress(RuntimeError):  # no thread to be had: the sender must go on
                        thread.start()

    def close(self) -> None:
        self._closed = True
        for kept in self._kept.copy().values():
            kept.close()

    def _stalled(self) -> bool:
        waits = self._oldest in self._waiting and not self._closed
        return waits and time.monotonic() - self._since >= self._patience

    def _ask(self, broker: str) -> None:
        kept = self._kept.setdefault(broker, questions.Kept())
        while self._stalled():
            pause = ASK_SECONDS
            try:
                answer = kept.kafka_answer(broker, requests.metadata(False), ANSWER_SECONDS)
                self._take(set(questions.parse_metadata(answer)[0].brokers.values()))
            except (OSError, UserError):  # also no such name just now, or an unreadable identity
                pause *= 3
            if self._closed:
                kept.close()
            time.sleep(pause if time.monotonic() - self._since < HURRY_SECONDS else 10 * pause)

    def _take(self, alive: set[str]) -> None:
        with self._lock:
            self._known |= alive
            for broker in self._known - alive if alive else ():  # one that has just started: none
                now = time.monotonic()
                if now - self._dropped.get(broker, -AGAIN_SECONDS) >= AGAIN_SECONDS:
                    self._dropped[broker] = now
                    with suppress(OSError):  # its name is gone too
                        if drop(broker):
                            what = (
                                "no acknowledgement, and a broker counts %s as dead: reconnecting"
                            )
                            clients.log("feed").warning(what, broker)
