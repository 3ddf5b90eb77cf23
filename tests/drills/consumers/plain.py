"""The control: the handler's logic in a loop that commits its offsets after the work."""

import os
from contextlib import suppress
from pathlib import Path

import psycopg
from balances import add
from confluent_kafka import KafkaException

from standfast import clients

given = os.environ
consumer = clients.consumer(
    clients.read_properties(Path(given["STANDFAST_CONSUMER"])),
    given["STANDFAST_BOOTSTRAP"].split(","),
    group_id=given["STANDFAST_NAME"],
    group_instance_id=f"{given['STANDFAST_NAME']}-{given['STANDFAST_INSTANCE']}",
)
consumer.subscribe(given["STANDFAST_TOPICS"].split(","))
db = None
while True:
    records = [message for message in consumer.consume(500, 0.5) if not message.error()]
    for record in records:
        db = db or psycopg.connect(autocommit=True)  # by the PG* variables
        with suppress(ValueError):
            add(db, "plain", record.value())
    with suppress(KafkaException):
        for record in records:
            consumer.store_offsets(message=record)
        consumer.commit(asynchronous=False)
