"""Brokers that have just started, or make many partitions, answer late: they are asked again."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

from confluent_kafka import KafkaError, KafkaException

from standfast.errors import Failure
from standfast.supervision import turns

T = TypeVar("T")
PAUSE = 0.2  # seconds between two looks
# Errors that pass while a new controller is elected, beside those librdkafka calls retriable.
PASSING = {
    KafkaError._TIMED_OUT,
    KafkaError._TRANSPORT,
    KafkaError._DESTROY_BROKER,  # the broker that was asked has left the metadata
    KafkaError.REQUEST_TIMED_OUT,
    KafkaError.NOT_CONTROLLER,
    KafkaError.UNKNOWN_TOPIC_OR_PART,  # not every broker knows a new topic yet
    # From a repeated request: the first one timed out, and succeeded.
    KafkaError.TOPIC_ALREADY_EXISTS,
    KafkaError.INVALID_PARTITIONS,
}


class Unavailable(Failure):
    """The cluster could not do it just now."""


def passes(error: KafkaException) -> bool:
    """Whether the same request may succeed later."""
    return bool(error.args[0].retriable() or error.args[0].code() in PASSING)


def answer(ask: Callable[[], T], end: float) -> T:
    """Call `ask` until it returns. Raises its last Unavailable at `end` (monotonic)."""
    for _ in turns(end - time.monotonic(), PAUSE):
        try:
            return ask()
        except Unavailable as error:
            last = error
    raise last
