"""A record as a line of JSON: the format of a replay's file, and of `records --json`."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from standfast.records import headers_of, readable

if TYPE_CHECKING:
    from confluent_kafka import Message


def json_line(message: Message) -> bytes:
    """A record as one line, in ASCII."""
    (headers, fault), (kind, at) = headers_of(message), message.timestamp()
    record = {
        "topic": message.topic(),
        "partition": message.partition(),
        "offset": message.offset(),
        "timestamp": at if kind else None,
        "key": readable(message.key()),
        "value": readable(message.value()),
        "headers": None if fault else [[name, readable(value)] for name, value in headers],
    }
    return json.dumps(record).encode() + b"\n"
