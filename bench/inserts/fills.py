"""The work of bench/handler.py, the same for all contestants, and the two handlers."""

from collections.abc import Iterable
from typing import Any

from psycopg import Connection

from standfast import Record, batch

INSERT = "INSERT INTO fills VALUES (%s, %s, %s)"
Row = tuple[int, int, bytes | None]  # partition, offset, value


def store(db: Connection[Any], rows: Iterable[Row], many: bool) -> None:
    """A framework's batch, in one transaction: by one `executemany`, or an `execute` for each."""
    with db.transaction():
        if many:
            db.cursor().executemany(INSERT, rows)
        else:
            for row in rows:
                db.execute(INSERT, row)


def each(record: Record, db: Connection[Any]) -> None:
    db.execute(INSERT, (record.partition, record.offset, record.value))


@batch
def many(records: list[Record], db: Connection[Any]) -> None:
    db.cursor().executemany(INSERT, [(r.partition, r.offset, r.value) for r in records])
