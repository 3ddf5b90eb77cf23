"""The feed: sends records that must not be lost, and knows which ones are acknowledged."""

from standfast.clients import refuse_risky
from standfast.feed.feed import Feed, RecordRefused
from standfast.records import EVENT_TIME_HEADER, FEED_HEADER, SEQUENCE_HEADER
from standfast.spool.keys import KeyReused
from standfast.spool.spool import Receipt
from standfast.spool.writer import SpoolFull

__all__ = [
    "EVENT_TIME_HEADER", "FEED_HEADER", "SEQUENCE_HEADER", "Feed", "KeyReused", "Receipt",
    "RecordRefused", "SpoolFull", "refuse_risky",
]  # fmt: skip
