"""A search says what it has not read. tests/servers has the whole command on a real broker."""

from contextlib import closing
from dataclasses import replace
from functools import partial

import pytest

from standfast import clients
from standfast.common.servers import stretches
from standfastd.topics import find
from tests.unit.kafka_base import Kafka

QUERY = find.Query([], "t", [(0, 0, 3)], [(1, 0, 3)], [], [], None, None, count=10, seconds=60)


@pytest.fixture
def kafka():
    made = Kafka(t=2)
    made.send("t", b"a", None, b"a.b", partition=0)
    made.send("t", b"a", b"\xffc", b"axb", partition=1)
    return made


def searched(kafka, text, **changed):
    with closing(clients.reader("g", [kafka.bootstrap], enable_partition_eof="true")) as consumer:
        return find.search(consumer, replace(QUERY, texts=[text.hex()], **changed))


def places(result):
    return [(one["partition"], one["offset"]) for one in result.records]


def test_the_rest_is_read_only_if_the_likely_partitions_have_no_match(kafka):
    likely, elsewhere = searched(kafka, b"a.b"), searched(kafka, b"\xff")
    assert (places(likely), likely.skipped_rest, likely.unread) == ([(0, 2)], True, [])
    assert (places(elsewhere), elsewhere.skipped_rest, elsewhere.unread) == ([(1, 1)], False, [])


def test_all_matches_are_counted_and_the_newest_returned(kafka):
    result = searched(kafka, b"k", count=2)  # every key
    assert (result.matches, places(result)) == (3, [(0, 1), (0, 2)])


def test_at_its_deadline_it_says_where_to_go_on(kafka, monkeypatch):
    monkeypatch.setattr(stretches, "BATCH", 1)
    result = searched(kafka, b"x", seconds=0)
    assert [at[:2] for at in result.unread] == [(0, 1), (1, 0)] and not result.matches


def test_a_partition_that_cannot_be_read_is_named_and_the_others_are_read(kafka, monkeypatch):
    monkeypatch.setattr(find, "Stretches", partial(stretches.Stretches, silence=2))
    kafka.leaderless("t", 0)
    result = searched(kafka, b"x")
    assert [at[:2] for at in result.unread] == [(0, 0)] and places(result) == [(1, 2)]
