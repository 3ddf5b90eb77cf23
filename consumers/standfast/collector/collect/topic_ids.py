"""Which topic a name stands for now: a topic made anew has the same name and another id."""

from __future__ import annotations

import time
from base64 import b64encode
from collections import Counter
from concurrent.futures import Future, ThreadPoolExecutor, as_completed, wait
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from standfast.collector.sinks.base import Unavailable
from standfast.collector.sinks.owner import Owner
from standfast.common.protocol import requests
from standfast.common.protocol.answer import parsed
from standfast.common.protocol.responses import METADATA
from standfast.common.servers import questions
from standfast.errors import Failure
from standfast.records import GENERATION
from standfast.supervision import alarm, turns

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

LOOK_SECONDS = 1.0  # how often the controller is asked …
HURRY_SECONDS = 0.3  # … and how often while an answer that is wanted does not come
ANSWER_SECONDS = 1.0
PATIENCE_SECONDS = 0.5  # how long `of` waits for a dead controller, once
ONCE_SECONDS = 30.0  # how long `topic_ids` waits …
BUSY_SECONDS = 5.0  # … and for one answer: it has no earlier one to go on with


class Metadata(NamedTuple):
    """The controller's "host:port", the topics' ids by name, and the highest leader epoch."""

    controller: str
    ids: dict[str, str]
    cluster_id: str
    epoch: int


class TopicIds:
    """The ids of some topics, asked for in the background once a second.

    The controller is asked. Only a controller makes topics, so its last answer holds while it is
    away. It is not asked for each batch: after a failover, the new controller is busy.

    On KRaft a broker names any live broker as the controller, and one that is cut off from the
    quorum may name itself. So an id changes only if more brokers lead to the new than to the old.
    """

    def __init__(
        self, bootstrap: Sequence[str], topics: Sequence[str], seconds: float = ANSWER_SECONDS
    ) -> None:
        """`seconds` is the time for one broker's answer."""
        self._brokers, self._seconds = list(bootstrap), seconds
        self._pool = ThreadPoolExecutor(1, "topic-ids")
        self._kept = questions.Kept()
        self._topics = list(topics)
        self._ids: dict[str, str] = {}
        self._answered: dict[str, float] = {}  # when the question was asked that was answered
        self._asked: Future[dict[str, str]] | None = None
        self._asked_at = -LOOK_SECONDS
        self._wanted = 0.0  # an answer to a question asked before this time is stale
        self._silent = False
        self._changed: dict[str, str] = {}

    def doubt(self) -> None:
        """Note that a topic may have been made anew: `of` then waits for a new answer."""
        self._wanted = time.monotonic()
        self._look()

    def of(self, topic: str) -> str:
        """Return the topic's id as last heard.

        After `doubt`, waits a moment for a newer answer. Raises Unavailable where none ever came.
        """
        deadline = time.monotonic() + (0.0 if self._silent else PATIENCE_SECONDS)
        self._look()
        while self._answered.get(topic, -1.0) < self._wanted and time.monotonic() < deadline:
            if self._asked:
                wait([self._asked], timeout=0.05)
            else:  # the last question failed: do not spin
                time.sleep(0.05)
            self._look()
        self._silent = topic in self._ids and self._answered[topic] < self._wanted
        if topic not in self._ids:
            raise Unavailable(f"the id of topic {topic} is not known yet")
        return self._ids[topic]

    def changed(self) -> dict[str, str]:
        """The topics that were made anew since the last call, with their new ids."""
        self._look()
        changed, self._changed = self._changed, {}
        return changed

    def _look(self) -> None:
        """Take an answer that came; ask again when it is time."""
        if self._asked and self._asked.done():
            with suppress(OSError):  # asked again soon
                for topic, found in self._asked.result().items():
                    self._take(topic, found)
            self._asked = None
        now = time.monotonic()
        late = any(self._answered.get(t, -1.0) < self._wanted for t in self._topics)
        pause = HURRY_SECONDS if late else LOOK_SECONDS
        if not self._asked and (self._asked_at < self._wanted or now - self._asked_at >= pause):
            self._asked_at = now
            self._asked = self._pool.submit(self._ask)

    def _ask(self) -> dict[str, str]:
        """Return the controller's topic ids by name. Raises OSError if it does not answer."""
        answers = self._answers()
        if (first := next(answers, None)) is None:
            raise ConnectionError("no controller answers")
        if all(self._ids.get(topic, found) == found for topic, found in first.items()):
            return first
        votes = Counter(pair for ids in (first, *answers) for pair in ids.items())
        ranked = sorted(votes, key=lambda pair: (votes[pair], self._ids.get(pair[0]) == pair[1]))
        return dict(ranked)  # the last of each topic wins

    def _answers(self) -> Iterator[dict[str, str]]:
        """Yield, for each broker that answers, the ids of the controller that it names."""
        for broker in self._brokers:
            try:
                controller, ids = ask(self._kept, broker, self._topics, self._seconds)
                if controller and controller != broker:
                    ids = ask(self._kept, controller, self._topics, self._seconds)[1]
            except OSError:
                continue
            if controller:
                yield ids

    def _take(self, topic: str, found: str) -> None:
        self._silent = False
        before = self._ids.get(topic)
        self._ids[topic] = found
        self._answered[topic] = self._asked_at
        if before is not None and before != found:
            what = f"topic {topic} was deleted and recreated: its id was {before} and is {found}"
            alarm(f"anew-{topic}", what)
            self._changed[topic] = found


def topic_ids(bootstrap: Sequence[str], topics: Sequence[str]) -> dict[str, str]:
    """The topics' ids, asked for once. Raises Failure where no broker tells them in time."""
    ids = TopicIds(bootstrap, topics, BUSY_SECONDS)
    for _ in turns(ONCE_SECONDS, 0):  # `of` waits by itself
        try:
            return {topic: ids.of(topic) for topic in topics}
        except Unavailable as error:
            last = error
    what = f"{last}, after {ONCE_SECONDS:.0f} s: no controller answers, or there is no such topic"
    raise Failure("kafka", f"{what}; next: standfastctl status")


def cluster_of(bootstrap: Sequence[str]) -> Owner:
    """Return the cluster as the first broker that answers knows it. Raises Unavailable.

    All are asked at once, so that a busy one has its time and a dead one takes none.
    """
    pool, asked = ThreadPoolExecutor(len(bootstrap)), requests.metadata_with_ids(None)
    answers = [pool.submit(questions.kafka_answer, one, asked, BUSY_SECONDS) for one in bootstrap]
    pool.shutdown(wait=False)
    for answer in as_completed(answers):
        with suppress(OSError):
            found = parse(answer.result())
            if found.cluster_id and found.epoch >= 0:  # else it has only just started
                return Owner(found.cluster_id, found.epoch // GENERATION, {*found.ids.values()})
    raise Unavailable("no broker tells the cluster's id")


def ask(
    kept: questions.Kept, address: str, topics: Sequence[str], seconds: float = ANSWER_SECONDS
) -> tuple[str, dict[str, str]]:
    """The controller's "host:port", and the id of each topic that exists, as the broker at
    "host:port" knows them. Raises OSError where it does not answer within `seconds`.

    librdkafka sends this question to the controller alone. While that is away, it connects some
    thousand times a second, until the question's time-out.
    """
    return parse(kept.kafka_answer(address, requests.metadata_with_ids(topics), seconds))[:2]


def parse(answer: bytes) -> Metadata:
    """Parse a Metadata response (version 12). Ids are in librdkafka's notation."""
    found = parsed(answer, METADATA)
    brokers = {one["id"]: f"{one['host']}:{one['port']}" for one in found["brokers"]}
    ids = {t["name"]: b64encode(t["id"]).decode()[:22] for t in found["topics"] if not t["error"]}
    epoch = max((p["epoch"] for t in found["topics"] for p in t["partitions"]), default=-1)
    return Metadata(brokers.get(found["controller"], ""), ids, found["cluster"] or "", epoch)
