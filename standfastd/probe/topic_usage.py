"""Publishes each topic's size, rate, oldest record and lag, for the page. One host does that."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING

from standfast.common.metrics.text import Sample, publish, sample
from standfastd.probe.deleting import CPU_SHARE, EVERY_SECONDS, LONGEST_SECONDS
from standfastd.probe.turns import Turns
from standfastd.retention.log import Log
from standfastd.retention.usage import Ends, Usage, ends_of, usage

if TYPE_CHECKING:
    from standfastd.retention.rule import Policy
    from standfastd.servers.local import Host


class TopicUsage(Turns):
    """`is_first` says whether this host's broker is the first one that answers."""

    def __init__(self, host: Host, policy: Policy, is_first: Callable[[], bool]) -> None:
        super().__init__("the topics' usage", EVERY_SECONDS)
        self._host, self._policy, self._is_first = host, policy, is_first
        self._log = Log({host.ids[name]: at for name, at in host.brokers.items()})
        self._ends = Ends(0, {})

    def turn(self, now: float) -> None:
        host, log, began = self._host, self._log, time.thread_time()
        before, self._ends, topics = self._ends, Ends(0, {}), dict[str, Usage]()
        if self._is_first():
            with suppress(OSError):  # the page says that the topics are unknown
                log.look(host.ids.values())
                self._ends = ends_of(log)
                topics, _ = usage(log, self._policy, host.ids, host.canary, before, self._ends)
        publish("topics", samples(topics))
        spent = (time.thread_time() - began) / CPU_SHARE
        self._every = min(LONGEST_SECONDS, max(EVERY_SECONDS, spent))


def samples(topics: Mapping[str, Usage]) -> Iterator[Sample]:
    """Yield the topics' figures. An unknown one is left out, except that a reader's lag is NaN."""
    for topic, of in topics.items():
        figures = {
            "partitions": of.partitions,
            "records": of.records,
            "size_bytes": of.bytes,
            "records_per_second": of.records_per_second,
            "oldest_timestamp_seconds": of.oldest and of.oldest / 1000,
            "readers": None if of.lag is None else len(of.lag),
        }
        for name, value in figures.items():
            if value is not None:
                yield sample(f"topic_{name}", value, topic=topic)
        for reader, lag in (of.lag or {}).items():
            unread = math.nan if lag is None else lag
            yield sample("topic_lag_records", unread, topic=topic, reader=reader)
