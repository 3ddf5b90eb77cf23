"""A handler that notes each record's number, and is not idempotent. With BUG it rejects some
records, and fails on all once the table `trouble` has a row.
"""

from standfast import Reject, batch

BUG = False


@batch
def handle(records, db):
    if BUG and db.execute("SELECT 1 FROM trouble").fetchone():
        raise ValueError("a bug")
    if BUG and any(record.sequence and record.sequence % 100 == 0 for record in records):
        raise Reject("a bug")
    rows = [(record.feed, record.sequence) for record in records]
    db.cursor().executemany("INSERT INTO numbers VALUES (%s, %s)", rows)
