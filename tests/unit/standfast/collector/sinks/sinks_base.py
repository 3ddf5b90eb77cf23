"""Records for tests, and a sink that a collector of the version before made, with its rows."""

from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

from standfast.records import Record

VERSION_1 = (Path(__file__).parent / "sink_version_1.sql").read_text()

# topic, offset, value, sequence, repeat; all of one feed. There the feed's number alone made a
# repeat: what a mirror and a stream program copied into other topics counted as one.
ROWS = (
    ("trades", 0, b"a", 1, 0),
    ("trades", 1, b"a", 1, 1),
    ("mirror", 0, b"a", 1, 1),
    ("mirror", 1, b"a", 1, 1),
    ("euro", 0, b"A", 1, 2),
    ("euro", 1, b"A", 1, 2),
    ("euro", 2, b"a", 1, 1),
)
# The same, in this version.
MARKED = [
    ("euro", 0, 0), ("euro", 1, 1), ("euro", 2, 2),
    ("mirror", 0, 0), ("mirror", 1, 1),
    ("trades", 0, 0), ("trades", 1, 1),
]  # fmt: skip
FOUND = 'SELECT topic, "offset", repeat FROM records ORDER BY topic, "offset"'


def version_1(types: dict[str, str], mark: str) -> Iterable[tuple[str, tuple[Any, ...]]]:
    """Statements with their parameters; `mark` is the driver's placeholder."""
    for statement in VERSION_1.format(**types).split(";\n"):
        if statement.strip():
            yield statement, ()
    marks = ", ".join([mark] * 15)
    for topic, offset, value, sequence, repeat in ROWS:
        place = (f"id-{topic}", topic, 0, offset, b"k", value, "[]", 1, None)
        yield (
            f"INSERT INTO records VALUES ({marks})",
            (*place, "feed-1", sequence, repeat, b"h", 1, "kafka1"),
        )
    for offset, reason in enumerate(("not JSON: it ends", "too large: 2000000 bytes")):
        marks = ", ".join([mark] * 10)
        yield (
            f"INSERT INTO dead_letters VALUES ({marks})",
            ("id-1", "trades", 0, offset, reason, None, None, 1, 1, "kafka1"),
        )


def record(offset: int, value: bytes = b"v", sequence: int | None = None, **more: object) -> Record:
    feed = None if sequence is None else "feed-1"
    made = Record("id-1", "trades", 0, offset, b"k", value, [], 1, None, feed, sequence, b"")
    return replace(made, **more)  # type: ignore[arg-type]


def forwarded(offset: int, desk: bytes, event_time: int = 5) -> Record:
    """One of the records that a program made from one, keeping the feed's headers."""
    headers = [("standfast-event-time", b"%d" % event_time), ("desk", desk)]
    return record(offset, b"a", 1, headers=headers, feed="zürich-1", event_time=event_time)


# Two records, then each of them again: the first from a resumed feed, with a new event time.
FORWARDED = (
    forwarded(0, b"\xff"), forwarded(1, b"fx"), forwarded(2, b"\xff", 6), forwarded(3, b"fx"),
)  # fmt: skip
FORWARDED_MARKED = [("trades", 0, 0), ("trades", 1, 2), ("trades", 2, 1), ("trades", 3, 1)]
