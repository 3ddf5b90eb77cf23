"""Which records wait for a partition's first acknowledgement."""

import pytest
from confluent_kafka import Producer

from standfast.feed import holdback
from standfast.feed.holdback import Holdback
from standfast.feed.outgoing import Outgoing
from tests.unit.kafka_base import Kafka


def to(partition):
    return Outgoing(None, b"k", b"v", [], {"partition": partition})


def waiting(*partitions):
    held = Holdback("murmur2_random")
    held.partitions = 2
    for ticket, partition in enumerate(partitions):
        held.add(ticket, to(partition))
    return held


def release(held, flying, room=100):
    held.release(flying, lambda ticket, _: len(flying) < room and not flying.append(ticket))
    return flying


def test_a_partition_that_does_not_answer_holds_back_only_its_own_records():
    held = waiting(0, 0, 1, 1, 1)
    assert release(held, []) == [0, 2]
    assert release(held, [0]) == [0, 3, 4]
    assert (held.passes(to(0)), held.passes(to(1)), held.count, held.size) == (False, True, 1, 2)


def test_a_first_record_that_was_given_back_goes_first_and_alone_again():
    held = waiting(0, 0)
    release(held, [])
    held.put_back({0: to(0)})
    assert release(held, []) == [0]


def test_no_record_passes_one_that_waits_for_room():
    held = waiting(0, 0, 0)
    release(held, [])
    assert release(held, [], room=1) == [1]
    assert not held.passes(to(0))


def test_a_partition_starts_anew_before_a_broker_forgets_the_producer(monkeypatch):
    held = waiting(0, 1)
    release(held, [])
    release(held, [])
    assert held.all_pass and not held.due
    monkeypatch.setattr(holdback, "TRUST_SECONDS", -1.0)
    assert held.due
    release(held, [])
    assert not (held.all_pass or held.passes(to(0)))


@pytest.mark.parametrize("name", ["murmur2_random", "murmur2", "consistent_random", "fnv1a"])
def test_the_partition_is_the_one_that_the_library_chooses(name):
    kafka, held, chosen = Kafka(trades=12), Holdback(name), {}
    held.partitions = 12
    producer = Producer({"bootstrap.servers": kafka.bootstrap, "partitioner": name})
    keys = [b"a\0%d\xff" % n for n in range(30)] + [None] * ("random" not in name)
    for key in keys:
        producer.produce(
            "trades", b"", key, on_delivery=lambda _, m: chosen.update({m.key(): m.partition()})
        )
    assert producer.flush(20) == 0
    assert chosen == {key: held._partition(Outgoing(None, key, b"", [])) for key in keys}
