"""FastStream, at least once: `python3 forward.py TOPIC` copies each key and value to TOPIC.

Put your own work into `forward`. See docs/develop/frameworks.md.
"""

import asyncio
import logging
import os
import sys
import traceback
from pathlib import Path
from types import TracebackType
from typing import NoReturn

from confluent_kafka import KafkaException, Message
from faststream import AckPolicy, BaseMiddleware, FastStream
from faststream.confluent import KafkaBroker
from faststream.confluent.annotations import Consumer, KafkaMessage
from faststream.confluent.helpers import client

from standfast.clients import read_properties

(TARGET,) = sys.argv[1:]
NAME = os.environ["STANDFAST_NAME"]


def crash(error: BaseException) -> NoReturn:
    """Exit, to be restarted at the committed offsets. FastStream would catch a SystemExit."""
    traceback.print_exception(error)
    sys.stderr.flush()
    os._exit(1)


class CrashOnError(BaseMiddleware):
    """FastStream logs a failure to parse or handle a batch, and goes on with the next one."""

    async def after_processed(
        self,
        exc_type: type[BaseException] | None = None,
        exc_val: BaseException | None = None,
        exc_tb: TracebackType | None = None,
    ) -> None:
        if exc_val is not None:
            crash(exc_val)


def checked(message: Message | None) -> Message | None:
    """FastStream drops the consumer's errors, and would so skip a batch with a wrong checksum."""
    if message is not None and message.error():
        crash(KafkaException(message.error()))
    return message


client.check_msg_error = checked
log = logging.getLogger(NAME)  # only warnings and errors; FastStream's own logs each batch
log.addFilter(lambda line: "CONFWARN" not in line.getMessage())  # of the other client's settings
broker = KafkaBroker(
    os.environ["STANDFAST_BOOTSTRAP"].split(","),
    # One configuration serves consumer and producer. It has TLS, and overrides the arguments.
    config={
        **read_properties(Path(os.environ["STANDFAST_CONSUMER"])),
        **read_properties(Path(os.environ["STANDFAST_PRODUCER"])),
        # Commit in the background, but only the offsets that `forward` has stored.
        "enable.auto.commit": True,
        "enable.auto.offset.store": False,
        "auto.commit.interval.ms": 1000,
    },
    allow_auto_create_topics=False,
    middlewares=[CrashOnError],
    logger=log,
)


@broker.subscriber(
    *os.environ["STANDFAST_TOPICS"].split(","),
    group_id=NAME,
    group_instance_id=f"{NAME}-{os.environ['STANDFAST_INSTANCE']}",
    ack_policy=AckPolicy.MANUAL,
    no_reply=True,
    batch=True,  # one wait for the brokers serves the whole batch
    max_records=500,
)
async def forward(batch: KafkaMessage, consumer: Consumer) -> None:
    """Send the records in order, wait for their acknowledgements, and then store their offsets."""
    records = batch.raw_message
    sent = [await broker.publish(r.value(), TARGET, key=r.key(), no_confirm=True) for r in records]
    await asyncio.gather(*sent)
    for record in records:
        consumer.consumer.store_offsets(record)


if __name__ == "__main__":
    asyncio.run(FastStream(broker).run())
