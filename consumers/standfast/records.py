"""A record as the sink keeps it, and what can be said of it without any sink. Pure."""

from __future__ import annotations

import base64
import json
import re
from dataclasses import dataclass, field, replace
from functools import lru_cache
from hashlib import sha256
from json.encoder import encode_basestring_ascii as quoted
from operator import methodcaller
from struct import Struct
from typing import TYPE_CHECKING, NamedTuple

from standfast.errors import UserError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from confluent_kafka import Message

FEED_HEADER = "standfast-feed"
SEQUENCE_HEADER = "standfast-sequence"
EVENT_TIME_HEADER = "standfast-event-time"  # Unix milliseconds
COPY_TOPICS = "standfast.copy."  # and a collector's name: its hosts copy SQLite rows through it

Headers = list[tuple[str, bytes | None]]
Key = tuple[str, int, int]  # topic id, partition, offset: what makes a record one record

DEAD = "standfast-dead-"
LETTER = tuple(
    DEAD + n for n in ("reason", "topic", "topic-id", "partition", "offset", "timestamp")
)
COLLECTOR = f"{DEAD}collector"  # follows LETTER, except in letters of earlier releases
VALUE_LEFT_OUT = f"{DEAD}value-left-out"
_HEADERS = methodcaller("headers")
_LENGTH = Struct(">Q").pack
_NOTHING = b"\xff" * 8  # in place of a length
Place = tuple[str, int]  # topic, partition
GENERATION = 1_000_000  # restore-site raises every leader epoch to the next multiple of this
LARGEST = 2**63 - 1
LARGEST_RECORD = 104_857_600  # bytes: no inventory lets a topic take more
LONGEST_FEED = 1000  # bytes of a feed's id: it must fit an entry of PostgreSQL's index
LONGEST_NAME = 800  # bytes of the name with which it begins
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f]").search


@dataclass(slots=True)
class Record:
    """One record of the log. Times in Unix milliseconds.

    `fault`: why it cannot be read whole, or "". `epoch`: its leader epoch, -1 if unknown.
    """

    topic_id: str
    topic: str
    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    headers: Headers
    timestamp_ms: int | None
    event_time: int | None
    feed: str | None
    sequence: int | None
    digest: bytes = field(compare=False)  # `sha256`, or b"" until that is asked for
    fault: str = ""
    epoch: int = -1

    @property
    def id(self) -> Key:
        """The record's unique key: (topic id, partition, offset)."""
        return self.topic_id, self.partition, self.offset

    @property
    def sha256(self) -> bytes:
        """The hash of key, value and headers. It is made late: while a database loads the rows
        before this one.
        """
        self.digest = self.digest or content_hash(self.key, self.value, self.headers)
        return self.digest

    @property
    def place(self) -> Place:
        """The record's (topic, partition)."""
        return self.topic, self.partition


def last_of_each(records: Iterable[Record]) -> list[Record]:
    """Return the last record of each partition."""
    return list({(record.topic, record.partition): record for record in records}.values())


def record_of(message: Message, topic_id: str = "") -> Record:
    """Return the record in a message without error. Call it only once for each message."""
    topic, partition, offset = message.topic(), message.partition(), message.offset()
    assert topic is not None and partition is not None and offset is not None
    headers, fault = headers_of(message)
    key, value, epoch = message.key(), message.value(), message.leader_epoch()
    kind, timestamp = message.timestamp()
    known = dict(headers)
    feed, sequence = _feed(known.get(FEED_HEADER)), _number(known.get(SEQUENCE_HEADER))
    if feed is None or sequence is None:
        feed = sequence = None  # one without the other tells nothing
    return Record(
        topic_id,
        topic,
        partition,
        offset,
        key,
        value,
        headers,
        timestamp if kind else None,  # 0: not available
        _time(known.get(EVENT_TIME_HEADER)),
        feed,
        sequence,
        b"",
        fault,
        -1 if epoch is None else epoch,
    )


def headers_of(message: Message) -> tuple[Headers, str]:
    """Return (headers, ""), or ([], why they cannot be read). Call it only once for each message.

    Where a header's name is no UTF-8, the library returns a broken list with an error beside it.
    The interpreter sees that in a call from C, but not always in its own: then the error comes up
    anywhere. A second call returns the broken list alone.
    """
    try:
        return list(_HEADERS(message) or ()), ""
    except Exception as error:  # noqa: BLE001 whatever it is, one record must not stop the rest
        return [], f"its headers cannot be read: {error.__cause__ or error}"


def of_feed(messages: Iterable[Message], feed: str) -> Iterator[tuple[Message, int]]:
    """The messages of one feed, each with its sequence."""
    for message in messages:
        headers = dict(headers_of(message)[0])  # none where a name is no UTF-8: not the feed's
        if headers.get(FEED_HEADER) == feed.encode():
            yield message, int(headers[SEQUENCE_HEADER] or b"-1")


def check_feed_name(name: str) -> None:
    """Raise UserError if a sink would not store a feed id that begins with `name`."""
    raw = f"{name}-".encode(errors="surrogatepass")
    if len(raw) > LONGEST_NAME + 1 or _feed(raw) is None:
        what = f"must be text of at most {LONGEST_NAME} bytes without control characters"
        raise UserError("the feed's name", f"{what}, is {name!r:.80}: choose another")


def content_hash(key: bytes | None, value: bytes | None, headers: Headers) -> bytes:
    """SHA-256 over key, value and headers, each with its length: no two contents read alike."""
    parts = [
        _NOTHING if key is None else _LENGTH(len(key)) + key,
        _NOTHING if value is None else _LENGTH(len(value)) + value,
    ]
    for name, content in headers:
        raw = name.encode("utf-8", "surrogateescape")
        parts += _LENGTH(len(raw)), raw
        parts += (_NOTHING,) if content is None else (_LENGTH(len(content)), content)
    return sha256(b"".join(parts)).digest()


def handler_id(r: Record) -> str:
    """Return the id that a handler sees. Sinks and users store it, so it must never change.

    A feed's record is known as a sink knows its repeats. Any other is known by its place, time and
    content, and not by its topic's id, which is uncertain just after a topic was recreated.
    """
    if r.feed is None:
        origin = f"offset {r.topic} {r.partition} {r.offset} {r.timestamp_ms}"
        headers = r.headers
    else:
        origin = f"feed {r.topic} {r.sequence} {r.feed}"
        headers = [pair for pair in r.headers if not pair[0].startswith("standfast-")]
    return content_hash(r.key, r.value, [(origin, None), *headers])[:16].hex()


def is_digest_of(digest: bytes, record: Record) -> bool:
    """Whether a sink's digest is this record's: its `sha256`, or the id in a handler's note."""
    return digest.hex() == handler_id(record) if len(digest) == 16 else digest == record.sha256


def headers_json(headers: Headers) -> str:
    """[[name, text], …] in ASCII; bytes that are no UTF-8 text stand as {"base64": …}."""
    try:  # nearly all are text: json.dumps takes several times as long for the same
        pairs = [
            f"[{quoted(n)}, {'null' if v is None else quoted(v.decode())}]" for n, v in headers
        ]
    except UnicodeDecodeError:
        return json.dumps([[name, readable(value)] for name, value in headers])
    return f"[{', '.join(pairs)}]"


def unfit(record: Record, max_bytes: int, form: str | None) -> str | None:
    """Why the record is not to be stored, None if it is. `form` is None or "json"."""
    if record.fault:
        return record.fault
    size = len(record.key or b"") + len(record.value or b"")
    for name, value in record.headers:
        size += len(name) + len(value or b"")
    if size > max_bytes:
        return f"too large: {size} bytes, max_record_bytes is {max_bytes}"
    if form == "json":
        try:
            if not isinstance(json.loads(record.value or b""), dict):
                return "not a JSON object"
        except (ValueError, RecursionError) as error:
            return f"not JSON: {error}"
    return None


def dead_letter_headers(record: Record, reason: str, collector: str) -> Headers:
    """Return a dead letter's headers: the reason and the origin, then the record's own."""
    place = (record.topic, record.topic_id, record.partition, record.offset)
    said = zip((*LETTER, COLLECTOR), (reason, *place, record.timestamp_ms, collector), strict=True)
    return [*((name, str(value).encode()) for name, value in said), *record.headers]


class Origin(NamedTuple):
    """Where a dead letter's record was. `collector` rejected it; it is "" if that is not said."""

    topic: str
    topic_id: str
    partition: int
    offset: int
    timestamp_ms: int | None
    collector: str


def origin_of(headers: Headers) -> Origin | None:
    """Return the origin in a dead letter's headers, or None if they are no dead letter's."""
    names = tuple(name for name, _ in headers[:7])
    texts = [str(value or b"", "utf-8", "replace") for _, value in headers[:7]]
    if names[:6] != LETTER:
        return None
    _, topic, topic_id, partition, offset, timestamp = texts[:6]
    collector = texts[6] if COLLECTOR in names else ""
    try:
        stored = None if timestamp == "None" else int(timestamp)
        return Origin(topic, topic_id, int(partition), int(offset), stored, collector)
    except ValueError:
        return None


def unburied(letter: Record) -> Record | None:
    """Return a dead letter's record as it was in its own topic. Returns None if `letter` is
    incomplete, or is no dead letter.
    """
    if (of := origin_of(letter.headers)) is None:
        return None
    headers = letter.headers[len(LETTER) + bool(of.collector) :]
    if headers and headers[0][0] == VALUE_LEFT_OUT:
        return None
    return replace(
        letter,
        topic_id=of.topic_id,
        topic=of.topic,
        partition=of.partition,
        offset=of.offset,
        timestamp_ms=of.timestamp_ms,
        headers=headers,
        digest=b"",
    )


def readable(value: bytes | None) -> object:
    """For JSON: the text where the bytes are UTF-8, {"base64": …} where not, None for none."""
    if value is None:
        return None
    try:
        return value.decode()
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(value).decode()}


def _time(value: bytes | None) -> int | None:
    if value is None or not value.startswith(b"-"):
        return _number(value)
    return None if (before_1970 := _number(value[1:])) is None else -before_1970


def _number(value: bytes | None) -> int | None:
    if value is None or not value.isdigit() or len(value) > 19:
        return None
    number = int(value)
    return number if number <= LARGEST else None


@lru_cache(256)
def _feed(value: bytes | None) -> str | None:
    if not value or len(value) > LONGEST_FEED:
        return None
    try:
        text = value.decode()
    except UnicodeDecodeError:
        return None
    return None if _CONTROL(text) else text
