"""What a migration must not lose on its way to KRaft, or back."""

from __future__ import annotations

import hashlib

import pytest

from standfastctl.cluster.migration import facts


def test_the_same_metadata_gives_the_same_facts_in_both_modes():
    acl = {"principal": "User:app", "host": "*"}
    nodes = {
        "/latest_producer_id_block": {"block_end": "1999"},
        "/brokers/topics/t": {"topic_id": "id", "partitions": {"0": [2, 1]}},
        "/brokers/topics/t/partitions/0/state": {"leader": 1},
        "/config/topics/t": {"config": {"retention.ms": "5"}},
        "/kafka-acl/Topic/t": {"acls": [acl | {"permissionType": "Allow", "operation": "Read"}]},
        "/kafka-acl-extended/prefixed/Group/g": {
            "acls": [acl | {"permissionType": "Deny", "operation": "Describe"}]
        },
        "/config/users/CN%3Da": {"config": {"SCRAM-SHA-512": "salt=eA==,stored_key=a2V5"}},
        "/config/users/<default>/clients/c": {"config": {"producer_byte_rate": "1024"}},
        "/config/changes": None,
    }
    entity = [{"kind": "client-id", "name": "c"}, {"kind": "user", "name": None}]
    content = {
        "topics": {"t": {"id": "id", "replicas": {"0": [1, 2]}, "config": {"retention.ms": "5"}}},
        "acls": [
            acl | {"permission": 3, "operation": 3, "kind": 2, "resource": "t", "pattern": 3},
            acl | {"permission": 2, "operation": 8, "kind": 3, "resource": "g", "pattern": 4},
        ],
        "quotas": [{"entity": entity, "key": "producer_byte_rate", "value": 1024.0}],
    }
    after = facts.of_kraft(content, {("CN=a", 2): hashlib.sha256(b"key").hexdigest()}, 2000)
    assert facts.of_zookeeper(nodes) == after
    assert len(after) == 8


def test_a_text_must_stay_and_a_number_may_grow():
    before = {"changed": "a", "gone": 0, "grown": 5, "lower": 5, "same": "a", "still": 5}
    after = {"changed": "b", "grown": 6, "lower": 4, "new": "a", "same": "a", "still": 5}
    assert facts.lost(before, after) == ["changed: a -> b", "gone: 0 -> gone", "lower: 5 -> 4"]


@pytest.mark.parametrize(
    ("states", "next_id", "notes", "lacks"),
    [
        ({"t-0": (1, [1, 2])}, 2000, ["standfast.other"], []),
        ({"t-0": (1, [1, 2, 3])}, 2000, [], ["the leader and ISR of t-0"]),
        ({"t-0": (2, [1, 2])}, 2000, [], ["the leader and ISR of t-0"]),
        ({}, 2000, [], ["the leader and ISR of t-0"]),
        ({"t-0": (1, [1, 2])}, 1000, [], [facts.PRODUCERS]),
        (
            {"t-0": (1, [1, 2])},
            3000,
            ["standfast.last-stand.t"],
            ["the record of the last stand that goes on"],
        ),
    ],
)
def test_what_zookeeper_lacks_of_the_controllers_log_is_named(states, next_id, notes, lacks):
    log = {"partitions": {"t-0": [1, [1, 2], 7]}, "producer_id": 2000, "notes": notes}
    assert facts.not_written(log, states, next_id) == lacks
