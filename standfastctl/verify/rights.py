"""Asks the brokers what this identity may do, and writes no record. Sent over SSH, and run on a
producer as the relay's user, with the host's library.

argv: the brokers. Prints {"unreached": {broker: why}, "topics": {topic: [operation]}}. Brokers
leave out the topics that it may not describe; "topics" is null if none of them answers.
"""

from __future__ import annotations

import json
import sys
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import TopicCollection

from standfast import clients
from standfast.common.servers.questions import kafka_metadata

ANSWER = 10  # seconds


def unreached(broker: str) -> str:
    """Why a broker does not answer this identity; "" if it does."""
    try:
        kafka_metadata(broker, ANSWER)
    except OSError as error:
        return str(error) or type(error).__name__
    return ""


def operations(brokers: list[str]) -> dict[str, list[str]]:
    """The authorized operations on each topic. Raises KafkaException."""
    admin = clients.admin(brokers)
    if not (names := list(admin.list_topics(timeout=ANSWER).topics)):
        return {}
    asked = admin.describe_topics(
        TopicCollection(names), include_authorized_operations=True, request_timeout=ANSWER
    )
    return {
        name: [one.name for one in answer.result().authorized_operations or ()]
        for name, answer in asked.items()
    }


def main(brokers: list[str]) -> None:
    """Ask all brokers at once, and print the result."""
    with ThreadPoolExecutor(len(brokers)) as pool:
        failed = {
            at: why for at, why in zip(brokers, pool.map(unreached, brokers), strict=True) if why
        }
    reached = [broker for broker in brokers if broker not in failed]
    print(json.dumps({"unreached": failed, "topics": operations(reached) if reached else None}))


if __name__ == "__main__":
    main(sys.argv[1:])
