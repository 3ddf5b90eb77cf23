"""A handler that is not idempotent: it adds each trade to its account's balance."""

import json
import time

WORK = 0.004  # seconds, so that kills often strike between the effect and the offset


def add(db, table, value):
    trade = json.loads(value)
    db.execute(
        f"INSERT INTO {table} AS old VALUES (%s, %s) "
        "ON CONFLICT (account) DO UPDATE SET amount = old.amount + excluded.amount",
        (trade["account"], int(trade["quantity"])),
    )
    time.sleep(WORK)


def handle(record, db):
    add(db, "billing", record.value)
