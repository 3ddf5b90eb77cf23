"""The layouts of the metadata records of Kafka 3.9 to 4.4, and of the controllers' responses.

They follow Kafka's JSON specifications, in order and type; some names are shorter.
"""

from __future__ import annotations

from typing import NamedTuple

from standfast.common.protocol.flexible import (
    BOOL,
    BYTES,
    FLOAT,
    INT8,
    INT16,
    INT32,
    INT64,
    TEXT,
    UINT16,
    UUID,
    Array,
    Field,
    Structure,
)


class Schema(NamedTuple):
    """A type of record: its name without "Record", its newest version, its fields."""

    name: str
    newest: int
    fields: Structure


_IDS, _UUIDS = Array(INT32), Array(UUID)
_BROKER: Structure = {"broker": INT32, "epoch": INT64}

RECORDS = {
    0: Schema("RegisterBroker", 4, {
        "broker": INT32, "migrating": Field(BOOL, since=2), "incarnation": UUID, "epoch": INT64,
        "endpoints": Array({"name": TEXT, "host": TEXT, "port": UINT16, "protocol": INT16}),
        "features": Array({"name": TEXT, "min": INT16, "max": INT16}),
        "rack": TEXT, "fenced": BOOL, "in_controlled_shutdown": Field(BOOL, since=1),
        "directories": Field(_UUIDS, since=3, tag=0),
    }),
    1: Schema("UnregisterBroker", 0, _BROKER),
    2: Schema("Topic", 0, {"name": TEXT, "topic_id": UUID}),
    3: Schema("Partition", 2, {
        "partition": INT32, "topic_id": UUID, "replicas": _IDS, "isr": _IDS, "removing": _IDS,
        "adding": _IDS, "leader": INT32, "leader_epoch": INT32, "partition_epoch": INT32,
        "directories": Field(_UUIDS, since=1),
    }),
    4: Schema("Config", 0, {"kind": INT8, "resource": TEXT, "name": TEXT, "value": TEXT}),
    5: Schema("PartitionChange", 2, {
        "partition": INT32, "topic_id": UUID, "isr": Field(_IDS, tag=0),
        "leader": Field(INT32, tag=1), "replicas": Field(_IDS, tag=2),
        "removing": Field(_IDS, tag=3), "adding": Field(_IDS, tag=4),
        "recovering": Field(INT8, tag=5),  # 1 after an unclean election
        "directories": Field(_UUIDS, since=1, tag=8),
    }),
    7: Schema("FenceBroker", 0, _BROKER),
    8: Schema("UnfenceBroker", 0, _BROKER),
    9: Schema("RemoveTopic", 0, {"topic_id": UUID}),
    11: Schema("UserScramCredential", 0, {
        "name": TEXT, "mechanism": INT8, "salt": BYTES, "stored_key": BYTES, "server_key": BYTES,
        "iterations": INT32,
    }),
    12: Schema("FeatureLevel", 0, {"name": TEXT, "level": INT16}),
    14: Schema("ClientQuota", 0, {
        "entity": Array({"kind": TEXT, "name": TEXT}), "key": TEXT, "value": FLOAT, "remove": BOOL,
    }),
    15: Schema("ProducerIds", 0, {**_BROKER, "next": INT64}),
    17: Schema("BrokerRegistrationChange", 3, {
        **_BROKER, "fenced": Field(INT8, tag=0),  # 1: fence, -1: unfence
        "in_controlled_shutdown": Field(INT8, since=1, tag=1),
    }),
    18: Schema("AccessControlEntry", 0, {
        "id": UUID, "kind": INT8, "resource": TEXT, "pattern": INT8, "principal": TEXT,
        "host": TEXT, "operation": INT8, "permission": INT8,
    }),
    19: Schema("RemoveAccessControlEntry", 0, {"id": UUID}),
    22: Schema("RemoveUserScramCredential", 0, {"name": TEXT, "mechanism": INT8}),
    23: Schema("BeginTransaction", 0, {}),
    24: Schema("EndTransaction", 0, {}),
    25: Schema("AbortTransaction", 0, {}),
}  # fmt: skip
# Delegation tokens, NoOp, the state of a migration, controllers' registrations, ClearElr.
UNUSED = frozenset({10, 26, 20, 21, 27, 29, 28})

_LEADER: Structure = {"id": INT32, "epoch": INT32}
_SNAPSHOT: Structure = {"offset": INT64, "epoch": INT32}
_REPLICAS = Array({"id": INT32, "end": INT64, "fetched": INT64, "caught_up": INT64})
_ERROR: Structure = {"error": INT16, "message": TEXT}
_OUTCOMES = Array({"name": TEXT, "partitions": Array({"partition": INT32, **_ERROR})})

FETCH: Structure = {
    "throttle": INT32, "error": INT16, "session": INT32,
    "topics": Array({"id": UUID, "partitions": Array({
        "partition": INT32, "error": INT16, "high_watermark": INT64, "last_stable": INT64,
        "log_start": INT64, "aborted": Array({"producer": INT64, "offset": INT64}),
        "read_replica": INT32, "records": BYTES,
        "diverging": Field({"epoch": INT32, "offset": INT64}, tag=0),
        "leader": Field(_LEADER, tag=1), "snapshot": Field(_SNAPSHOT, tag=2),
    })}),
}  # fmt: skip
FETCH_SNAPSHOT: Structure = {
    "throttle": INT32, "error": INT16,
    "topics": Array({"name": TEXT, "partitions": Array({
        "partition": INT32, "error": INT16, "snapshot": _SNAPSHOT, "size": INT64,
        "position": INT64, "content": BYTES,
    })}),
}  # fmt: skip
DESCRIBE_QUORUM: Structure = {
    "error": INT16,
    "topics": Array({"name": TEXT, "partitions": Array({
        "partition": INT32, "error": INT16, "leader": INT32, "epoch": INT32,
        "high_watermark": INT64, "voters": _REPLICAS, "observers": _REPLICAS,
    })}),
}  # fmt: skip
DESCRIBE_CLUSTER: Structure = {
    "throttle": INT32, **_ERROR, "endpoint_type": INT8, "cluster_id": TEXT, "controller": INT32,
    "nodes": Array({"id": INT32, "host": TEXT, "port": INT32, "rack": TEXT}), "operations": INT32,
}  # fmt: skip
DESCRIBE_CONFIGS: Structure = {
    "throttle": INT32,
    "resources": Array({**_ERROR, "kind": INT8, "name": TEXT, "settings": Array({
        "name": TEXT, "value": TEXT, "read_only": BOOL, "source": INT8, "sensitive": BOOL,
        "synonyms": Array({"name": TEXT, "value": TEXT, "source": INT8}), "type": INT8,
        "documentation": TEXT,
    })}),
}  # fmt: skip
BROKER_HEARTBEAT: Structure = {
    "throttle": INT32, "error": INT16, "caught_up": BOOL, "fenced": BOOL, "shut_down": BOOL,
}  # fmt: skip
UNREGISTER_BROKER: Structure = {"throttle": INT32, **_ERROR}
ALTER_CONFIGS: Structure = {
    "throttle": INT32, "resources": Array({**_ERROR, "kind": INT8, "name": TEXT}),
}  # fmt: skip
BROKER_REGISTRATION: Structure = {"throttle": INT32, "error": INT16, "epoch": INT64}
ALTER_PARTITION: Structure = {
    "throttle": INT32, "error": INT16,
    "topics": Array({"id": UUID, "partitions": Array({
        "partition": INT32, "error": INT16, "leader": INT32, "leader_epoch": INT32, "isr": _IDS,
        "recovering": INT8, "partition_epoch": INT32,
    })}),
}  # fmt: skip
ELECT_LEADERS: Structure = {"throttle": INT32, "error": INT16, "topics": _OUTCOMES}
UPDATE_FEATURES: Structure = {
    "throttle": INT32, **_ERROR, "features": Array({"name": TEXT, **_ERROR}),
}  # fmt: skip
