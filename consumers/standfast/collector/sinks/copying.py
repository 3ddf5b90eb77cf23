"""Load many records into PostgreSQL by COPY, where the table allows it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from standfast.collector.sinks import schema
from standfast.collector.sinks.base import Raced

if TYPE_CHECKING:
    import psycopg

    from standfast.collector.sinks.rows import Records, Row

COPY_FROM = 50  # records; fewer are not worth the round trips that COPY adds
TEXT, INT, BYTES = 25, 20, 17  # PostgreSQL's numbers of the types; below, those of schema.RECORD
TYPES = [TEXT, TEXT, INT, INT, BYTES, BYTES, TEXT, INT, INT, TEXT, INT, BYTES, INT, TEXT, INT]
# Whether a number that is taken fails a COPY: somebody may have replaced the index, or partitioned
# the table.
ONCE_PER_NUMBER = """SELECT 1 FROM pg_index JOIN pg_class ON pg_class.oid = indrelid
    WHERE indexrelid = to_regclass('records_of_feed') AND indrelid = 'records'::regclass
    AND indisunique AND indisvalid AND indnkeyatts = 3 AND NOT relhassubclass"""


def copied(cursor: psycopg.Cursor[Row], rows: list[Row] | Records) -> bool:
    """Store the rows by COPY. Returns False, with nothing stored, if INSERT must decide: COPY
    fails on a key that another collector has just stored, and on row security.
    """
    import psycopg

    if len(rows) < COPY_FROM:
        return False
    # A binary row would be misread where somebody gave a column another type.
    cursor.execute(f"SELECT {schema.RECORD} FROM records LIMIT 0")
    if [column.type_code for column in cursor.description or ()] != TYPES:
        return False
    cursor.execute("SAVEPOINT copying")
    # By the type's number psycopg would choose a dumper that is written in Python.
    adapters = cursor.adapters
    adapters.register_dumper(None, adapters.get_dumper(bytes, psycopg.adapt.PyFormat.BINARY))
    try:
        with cursor.copy(f"COPY records ({schema.RECORD}) FROM STDIN (FORMAT binary)") as copy:
            copy.set_types(TYPES)
            for row in rows:
                copy.write_row(row)
    except psycopg.OperationalError:
        raise  # the server's trouble: INSERT would meet the same
    except psycopg.DatabaseError:
        cursor.execute("ROLLBACK TO copying")
        return False
    return True


def copied_as_firsts(connection: psycopg.Connection[Row], rows: Records) -> bool:
    """As `copied`, for rows whose numbers were not looked up. Raises Raced."""
    with connection.cursor() as cursor:
        if len(rows) < COPY_FROM or not cursor.execute(ONCE_PER_NUMBER).fetchall():
            return False
        if (done := copied(cursor, rows)) and cursor.rowcount != len(rows):
            raise Raced("a trigger left records out")
        return done
