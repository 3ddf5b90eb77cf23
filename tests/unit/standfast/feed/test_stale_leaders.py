"""A feed goes on when leader epochs go down, as in a topic that is recreated or restored."""

import json
from types import SimpleNamespace

import pytest

from standfast import clients
from standfast.feed import Feed, stale_leaders
from tests.unit.kafka_base import Kafka, until


def test_a_producer_that_has_seen_a_higher_epoch_is_replaced(tmp_path, monkeypatch):
    kafka, said = Kafka(trades=1), []
    monkeypatch.setattr(stale_leaders, "LOOK_MS", 50)
    monkeypatch.setattr(clients.log("feed"), "warning", lambda text, *of: said.append(text % of))
    with Feed([kafka.bootstrap], "trades", spool=tmp_path, drain=0) as feed:
        assert feed.wait_acknowledged(feed.send(b"k", b"before"), 20)

        def misled():  # another request may get that one answer
            kafka.once_led("trades", -1, 100)
            topics = feed._sender._producer.list_topics("trades", 20).topics
            return topics["trades"].partitions[0].leader == -1

        until(misled, "the producer to get that answer")
        # Feeds of earlier tests may still warn too.
        until(lambda: feed.send(b"k", b"after") and "keeps to" in "".join(said), "a warning")
        assert feed.wait_acknowledged(timeout=20)
    assert "broker 1 leads trades/0, and the producer keeps to -1" in "".join(said)
    assert len(kafka.log("trades")) == feed.sent


@pytest.mark.parametrize(
    ("oldest", "named", "replaced"),
    [
        ([5, 5, 5, 5], [2, 2, 2, 2], True),
        ([5, 6, 7, 8], [2, 2, 2, 2], False),
        ([None] * 4, [2, 2, 2, 2], False),
        ([5, 5, 5, 5], [1, 1, 1, 1], False),
        ([5, 5, 5, 5], [-1, -1, -1, -1], False),
        ([5] * 6, [2, 2, 2, 1, 2, 2], False),
    ],
    ids=["stale", "progress", "idle", "same leader", "no leader", "brokers disagree"],
)
def test_no_other_stall_makes_a_new_producer_which_could_send_twice(oldest, named, replaced):
    watch = stale_leaders.StaleLeaders("t")
    statistics = json.dumps({"topics": {"t": {"partitions": {"0": {"leader": 1}}}}})
    for ticket, leader in zip(oldest, named, strict=True):
        topics = {"t": SimpleNamespace(partitions={0: SimpleNamespace(leader=leader)})}
        answer = SimpleNamespace(topics=topics)
        watch.look(SimpleNamespace(list_topics=lambda *_, it=answer: it), statistics, ticket)
        until(lambda: not watch._asking.is_alive(), "the answer")
    assert bool(watch.found) == replaced
