"""Every Kafka request that Standfast encodes itself, named as in Kafka's protocol guide.

Nothing here does I/O: common.protocol.exchange sends a request, and its caller reads the answer.

Over 300 lines: the requests share their encoders, and one list shows all that Standfast sends.
"""

from __future__ import annotations

from enum import IntEnum
from struct import pack
from typing import TYPE_CHECKING, NamedTuple

from standfast.common.protocol.answer import CORRELATION
from standfast.common.protocol.flexible import unsigned

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

# No tagged fields. In a flexible version they end the header, each structure and the request.
TAGS = b"\0"
FALSE = b"\0"
NULL_TEXT, NULL_ARRAY, COMPACT_NULL = pack(">h", -1), pack(">i", -1), b"\0"
ANY, BROKER, DELETE = b"\1", b"\4", b"\1"  # an ACL filter; a resource type; a config operation
TOPIC = b"\2"  # a resource type
TRANSACTION = b"\1"  # a coordinator's key type
SET, CONTROLLERS = b"\0", b"\2"  # a config operation; an endpoint type
METADATA_TOPIC, METADATA_TOPIC_ID = "__cluster_metadata", pack(">qq", 0, 1)
NO_REPLICA = -1  # the leader keeps no record of a fetch from this id
ANY_REPLICA = -2  # a follower answers this id too
FETCH_BYTES = 8 << 20


class Api(IntEnum):
    """Kafka's API keys."""

    PRODUCE = 0
    FETCH = 1
    LIST_OFFSETS = 2
    METADATA = 3
    OFFSET_COMMIT = 8
    OFFSET_FETCH = 9
    FIND_COORDINATOR = 10
    LEAVE_GROUP = 13
    DESCRIBE_GROUPS = 15
    LIST_GROUPS = 16
    API_VERSIONS = 18
    DELETE_RECORDS = 21
    OFFSET_FOR_LEADER_EPOCH = 23
    DESCRIBE_ACLS = 29
    CREATE_ACLS = 30
    DELETE_ACLS = 31
    DESCRIBE_CONFIGS = 32
    DESCRIBE_LOG_DIRS = 35
    ELECT_LEADERS = 43
    INCREMENTAL_ALTER_CONFIGS = 44
    ALTER_PARTITION_REASSIGNMENTS = 45
    LIST_PARTITION_REASSIGNMENTS = 46
    OFFSET_DELETE = 47
    DESCRIBE_CLIENT_QUOTAS = 48
    ALTER_CLIENT_QUOTAS = 49
    DESCRIBE_USER_SCRAM_CREDENTIALS = 50
    DESCRIBE_QUORUM = 55
    ALTER_PARTITION = 56
    UPDATE_FEATURES = 57
    FETCH_SNAPSHOT = 59
    DESCRIBE_CLUSTER = 60
    BROKER_REGISTRATION = 62
    BROKER_HEARTBEAT = 63
    UNREGISTER_BROKER = 64
    LIST_TRANSACTIONS = 66


class Request(NamedTuple):
    """`content` is all that follows the client id."""

    key: int
    version: int
    content: bytes

    def framed(self, correlation: int = CORRELATION, client: str = "standfast-probe") -> bytes:
        """Return the bytes to send: size, header and content. The client id "" is sent as null."""
        head = pack(">hhi", self.key, self.version, correlation)
        whole = head + (_text(client) if client else NULL_TEXT) + self.content
        return pack(">i", len(whole)) + whole


def api_versions() -> Request:
    """Needs no authorization."""
    return Request(Api.API_VERSIONS, 0, b"")


def metadata(all_topics: bool) -> Request:
    """The brokers and the controller, with every topic or with none."""
    return Request(Api.METADATA, 1, NULL_ARRAY if all_topics else _array([]))


def metadata_with_ids(topics: Iterable[str] | None) -> Request:
    """None asks for all. Creates no topic, and asks for no authorized operations."""
    named = (bytes(16) + _compact_text(topic) + TAGS for topic in topics or ())  # no id
    asked = COMPACT_NULL if topics is None else _compact_array(named)
    return Request(Api.METADATA, 12, TAGS + asked + FALSE + FALSE + TAGS)


def produce(topic: str, number: int, batch: bytes, seconds: float) -> Request:
    """One batch with acks=all, outside a transaction."""
    topics = _partitions({(topic, number): compact_count(len(batch)) + batch})
    return Request(
        Api.PRODUCE, 9, TAGS + COMPACT_NULL + pack(">h", -1) + _ms(seconds) + topics + TAGS
    )


def fetch_partitions(wanted: Mapping[tuple[str, int], tuple[int, int]], most: int) -> Request:
    """As a consumer that reads uncommitted transactions too, at once. The first batch is whole.
    `wanted` has the leader's epoch (-1: any) and the offset, by topic and partition.
    """
    head = pack(">iiiibii", NO_REPLICA, 0, 0, most, 0, 0, -1)
    topics = _partitions({at: pack(">iqiqi", *of, -1, -1, most) for at, of in wanted.items()})
    forgotten, rack = _compact_array([]), _compact_text("")
    return Request(Api.FETCH, 12, TAGS + head + topics + forgotten + rack + TAGS)


def list_offsets(epochs: Mapping[tuple[str, int], int], first: bool, stable: bool) -> Request:
    """The high watermarks, or else the `first` or the last `stable` offsets. `epochs` has the
    leader's (-1: any), by topic and partition.
    """
    topics = _partitions({at: pack(">iq", of, -2 if first else -1) for at, of in epochs.items()})
    return Request(Api.LIST_OFFSETS, 6, TAGS + pack(">ib", NO_REPLICA, stable) + topics + TAGS)


def log_ends(partitions: Iterable[tuple[str, int]]) -> Request:
    """Where the asked broker's replicas end, with the records that are not committed yet."""
    topics = _partitions(dict.fromkeys(partitions, pack(">iq", -1, -1)))
    return Request(Api.LIST_OFFSETS, 6, TAGS + pack(">ib", ANY_REPLICA, False) + topics + TAGS)


def offsets_for_time(partitions: Iterable[tuple[str, int]], unix_ms: int) -> Request:
    """The first offset whose timestamp is that one or later."""
    topics = _partitions(dict.fromkeys(partitions, pack(">iq", -1, unix_ms)))
    return Request(Api.LIST_OFFSETS, 6, TAGS + pack(">ib", NO_REPLICA, False) + topics + TAGS)


def delete_records(starts: Mapping[tuple[str, int], int], seconds: float) -> Request:
    """Move the start of these partitions' logs."""
    topics = _partitions({at: pack(">q", offset) for at, offset in starts.items()})
    return Request(Api.DELETE_RECORDS, 2, TAGS + topics + _ms(seconds) + TAGS)


def list_transactions() -> Request:
    """All that the broker which is asked coordinates, in any state."""
    return Request(Api.LIST_TRANSACTIONS, 0, TAGS + 2 * _compact_array([]) + TAGS)


def offset_for_leader_epoch(epochs: Mapping[tuple[str, int], int]) -> Request:
    """Where these epochs end, by topic and partition, whatever the leader's present epoch."""
    asked = _partitions({at: pack(">ii", -1, epoch) for at, epoch in epochs.items()})
    return Request(Api.OFFSET_FOR_LEADER_EPOCH, 4, TAGS + pack(">i", NO_REPLICA) + asked + TAGS)


def find_coordinator(group: str) -> Request:
    """The broker that coordinates a consumer group."""
    return Request(Api.FIND_COORDINATOR, 0, _text(group))


def find_transaction_coordinator(transactional_id: str) -> Request:
    """Also makes Kafka create its topic for transactions, if that is missing."""
    return Request(Api.FIND_COORDINATOR, 1, _text(transactional_id) + TRANSACTION)


def describe_groups(group: str) -> Request:
    """One group, without its authorized operations."""
    return Request(Api.DESCRIBE_GROUPS, 4, _array([_text(group)]) + FALSE)


def leave_group(group: str, instance: str) -> Request:
    """Remove a static member, whatever its member id."""
    return Request(Api.LEAVE_GROUP, 3, _text(group) + _array([_text("") + _text(instance)]))


def list_groups() -> Request:
    """Those that the broker which is asked coordinates."""
    return Request(Api.LIST_GROUPS, 3, TAGS + TAGS)


def offset_fetch(groups: Iterable[str]) -> Request:
    """All offsets that these groups have committed; those of open transactions do not count."""
    asked = _compact_array(_compact_text(group) + COMPACT_NULL + TAGS for group in groups)
    return Request(Api.OFFSET_FETCH, 8, TAGS + asked + FALSE + TAGS)


def offset_commit(group: str, offsets: Mapping[tuple[str, int], tuple[int, str]]) -> Request:
    """For a group without members. `offsets` has the offset and its metadata."""
    member = pack(">i", -1) + _compact_text("") + COMPACT_NULL
    fields = {at: pack(">qi", n, -1) + _compact_text(text) for at, (n, text) in offsets.items()}
    content = _compact_text(group) + member + _partitions(fields)
    return Request(Api.OFFSET_COMMIT, 8, TAGS + content + TAGS)


def offset_delete(group: str, partitions: Iterable[tuple[str, int]]) -> Request:
    """Kafka refuses it for a topic to which a member subscribes."""
    topics: dict[str, list[bytes]] = {}
    for topic, number in partitions:
        topics.setdefault(topic, []).append(pack(">i", number))
    asked = _array(_text(topic) + _array(of) for topic, of in topics.items())
    return Request(Api.OFFSET_DELETE, 0, _text(group) + asked)


def describe_acls() -> Request:
    """Any resource type, name, pattern type, principal, host, operation and permission."""
    return Request(Api.DESCRIBE_ACLS, 1, ANY + NULL_TEXT + ANY + 2 * NULL_TEXT + ANY + ANY)


def describe_write_denial(principal: str) -> Request:
    """The ACL that denies a principal to write to any topic."""
    return Request(Api.DESCRIBE_ACLS, 1, _write_denial(principal))


def create_write_denials(principals: Iterable[str]) -> Request:
    """Such an ACL for each principal."""
    return Request(Api.CREATE_ACLS, 1, _array(map(_write_denial, principals)))


def delete_write_denial(principal: str) -> Request:
    """Exactly that ACL."""
    return Request(Api.DELETE_ACLS, 1, _array([_write_denial(principal)]))


def _write_denial(principal: str) -> bytes:
    topic, literal, write, deny = b"\2", b"\3", b"\4", b"\2"
    return topic + _text("*") + literal + _text(principal) + _text("*") + write + deny


def describe_log_dirs(replicas: bool = True, version: int = 4) -> Request:
    """The disk of the broker that is asked, with every replica on it or with none."""
    topics = COMPACT_NULL if replicas else _compact_array([])
    return Request(Api.DESCRIBE_LOG_DIRS, version, TAGS + topics + TAGS)


def incremental_alter_configs(broker: int, delete: Iterable[str]) -> Request:
    """Delete dynamic settings of one broker."""
    settings = _array(_text(name) + DELETE + NULL_TEXT for name in delete)
    resources = _array([BROKER + _text(str(broker)) + settings])
    return Request(Api.INCREMENTAL_ALTER_CONFIGS, 0, resources + FALSE)  # validate_only


def alter_partition_reassignments(
    wanted: Mapping[tuple[str, int], Sequence[int] | None], seconds: float
) -> Request:
    """`wanted` has the replicas by topic and partition. None cancels a reassignment."""
    asked = _partitions({
        at: COMPACT_NULL if ids is None else _compact_array(pack(">i", one) for one in ids)
        for at, ids in wanted.items()
    })  # fmt: skip
    return Request(Api.ALTER_PARTITION_REASSIGNMENTS, 0, TAGS + _ms(seconds) + asked + TAGS)


def list_partition_reassignments(seconds: float) -> Request:
    """Those of every topic."""
    return Request(Api.LIST_PARTITION_REASSIGNMENTS, 0, TAGS + _ms(seconds) + COMPACT_NULL + TAGS)


def describe_client_quotas() -> Request:
    """Every quota: no filter, and not strict."""
    return Request(Api.DESCRIBE_CLIENT_QUOTAS, 0, _array([]) + FALSE)


def alter_client_quotas(quotas: Iterable[tuple[str, str, float]]) -> Request:
    """Set each (user, key, value); the value 0 removes it. KRaft takes one entry for a user."""
    changes: dict[str, list[bytes]] = {}
    for user, key, value in quotas:
        changes.setdefault(user, []).append(_text(key) + pack(">d?", value, not value))
    entries = _array(
        _array([_text("user") + _text(who)]) + _array(of) for who, of in changes.items()
    )
    return Request(Api.ALTER_CLIENT_QUOTAS, 0, entries + FALSE)  # validate_only


def describe_user_scram_credentials() -> Request:
    """Those of every user."""
    return Request(Api.DESCRIBE_USER_SCRAM_CREDENTIALS, 0, TAGS + COMPACT_NULL + TAGS)


def describe_quorum() -> Request:
    """The voters and observers of the metadata log, with the times of their last fetches."""
    return Request(Api.DESCRIBE_QUORUM, 1, TAGS + _metadata_log(b"") + TAGS)


def describe_cluster() -> Request:
    """For a controller, and without the authorized operations."""
    return Request(Api.DESCRIBE_CLUSTER, 1, TAGS + FALSE + CONTROLLERS + TAGS)


def fetch(leader_epoch: int, offset: int, last_epoch: int) -> Request:
    """The metadata log from `offset` on, at once. `last_epoch` is that of the record before it."""
    # No wait and no minimum; isolation level 0; no fetch session.
    head = pack(">iiiibii", NO_REPLICA, 0, 0, FETCH_BYTES, 0, 0, -1)
    partition = pack(">iiqiqi", 0, leader_epoch, offset, last_epoch, -1, FETCH_BYTES) + TAGS
    topics = _compact_array([METADATA_TOPIC_ID + _compact_array([partition]) + TAGS])
    forgotten, rack = _compact_array([]), _compact_text("")
    return Request(Api.FETCH, 13, TAGS + head + topics + forgotten + rack + TAGS)


def fetch_snapshot(leader_epoch: int, offset: int, epoch: int, position: int) -> Request:
    """The metadata snapshot that ends at `offset` in `epoch`, from byte `position` on."""
    asked = pack(">iqi", leader_epoch, offset, epoch) + TAGS + pack(">q", position)
    head = pack(">ii", NO_REPLICA, FETCH_BYTES)
    return Request(Api.FETCH_SNAPSHOT, 0, TAGS + head + _metadata_log(asked) + TAGS)


def describe_configs(node: str, key: str) -> Request:
    """One setting of the node that is asked, without synonyms and documentation."""
    resource = BROKER + _compact_text(node) + _compact_array([_compact_text(key)]) + TAGS
    return Request(
        Api.DESCRIBE_CONFIGS, 4, TAGS + _compact_array([resource]) + FALSE + FALSE + TAGS
    )


def describe_topic_configs(topics: Iterable[str], keys: Sequence[str]) -> Request:
    """Some effective settings of these topics, without synonyms and documentation."""
    asked = _compact_array(map(_compact_text, keys)) + TAGS
    resources = _compact_array(TOPIC + _compact_text(topic) + asked for topic in topics)
    return Request(Api.DESCRIBE_CONFIGS, 4, TAGS + resources + FALSE + FALSE + TAGS)


def broker_heartbeat(broker: int, epoch: int, fence: bool, offset: int = -1) -> Request:
    """Claims to have read the metadata up to `offset`; -1 never unfences. Asks for no shutdown."""
    fields = pack(">iqq?", broker, epoch, offset, fence) + FALSE
    return Request(Api.BROKER_HEARTBEAT, 0, TAGS + fields + TAGS)


def broker_registration(
    broker: int,
    cluster: str,
    incarnation: bytes,
    listeners: Mapping[str, str],
    features: Mapping[str, int],
    directories: Iterable[bytes],
) -> Request:
    """`listeners` has "host:port" by name; each speaks TLS. Names no rack."""

    def listener(name: str, address: str) -> bytes:
        host, _, port = address.rpartition(":")
        return _compact_text(name) + _compact_text(host) + pack(">Hh", int(port), 1) + TAGS

    content = pack(">i", broker) + _compact_text(cluster) + incarnation
    content += _compact_array(map(listener, listeners, listeners.values()))
    content += _compact_array(
        _compact_text(name) + pack(">hh", level, level) + TAGS for name, level in features.items()
    )
    content += COMPACT_NULL + FALSE + _compact_array(directories)  # not in ZooKeeper mode
    return Request(Api.BROKER_REGISTRATION, 2, TAGS + content + TAGS)


def alter_partition(
    leader: int, isr: Mapping[int, int], partitions: Mapping[tuple[bytes, int], tuple[int, int]]
) -> Request:
    """Set an ISR in its leader's name. `isr` has each member's broker epoch; `partitions` has the
    leader epoch and the partition epoch by topic id and number.
    """
    members = _compact_array(pack(">iq", *member) + TAGS for member in isr.items())
    topics: dict[bytes, list[bytes]] = {}
    for (topic, number), (leader_epoch, epoch) in partitions.items():
        fields = pack(">ii", number, leader_epoch) + members + pack(">bi", 0, epoch)  # recovered
        topics.setdefault(topic, []).append(fields + TAGS)
    asked = _compact_array(topic + _compact_array(of) + TAGS for topic, of in topics.items())
    return Request(Api.ALTER_PARTITION, 3, TAGS + pack(">iq", leader, isr[leader]) + asked + TAGS)


def unregister_broker(broker: int) -> Request:
    """Names no broker epoch, so it removes whichever registration there is."""
    return Request(Api.UNREGISTER_BROKER, 0, TAGS + pack(">i", broker) + TAGS)


def alter_configs(
    changes: Mapping[tuple[int, str], Mapping[str, str | None]], validate_only: bool = False
) -> Request:
    """IncrementalAlterConfigs, by resource type and name. None deletes a setting."""

    def setting(key: str, value: str | None) -> bytes:
        change = DELETE + COMPACT_NULL if value is None else SET + _compact_text(value)
        return _compact_text(key) + change + TAGS

    resources = _compact_array(
        bytes([kind]) + _compact_text(name) + _compact_array(map(setting, of, of.values())) + TAGS
        for (kind, name), of in changes.items()
    )
    return Request(
        Api.INCREMENTAL_ALTER_CONFIGS, 1, TAGS + resources + bytes([validate_only]) + TAGS
    )


def elect_leaders(partitions: Iterable[tuple[str, int]], unclean: bool, seconds: float) -> Request:
    """An unclean or a preferred election, by topic and partition."""
    topics: dict[str, list[bytes]] = {}
    for topic, number in partitions:
        topics.setdefault(topic, []).append(pack(">i", number))
    asked = _compact_array(_compact_text(t) + _compact_array(of) + TAGS for t, of in topics.items())
    return Request(Api.ELECT_LEADERS, 2, TAGS + bytes([unclean]) + asked + _ms(seconds) + TAGS)


def update_features(name: str, level: int, seconds: float) -> Request:
    """Raise one feature. Kafka refuses a lower level than it has."""
    update = _compact_text(name) + pack(">hb", level, 1) + TAGS  # 1: only an upgrade
    content = _ms(seconds) + _compact_array([update]) + FALSE  # validate_only
    return Request(Api.UPDATE_FEATURES, 1, TAGS + content + TAGS)


def compact_count(of: int) -> bytes:
    """Write how many items or bytes follow: one more than that, seven bits a byte."""
    return unsigned(of + 1)


def _metadata_log(fields: bytes) -> bytes:
    """A list of topics with the metadata log's one partition, whose other `fields` are given."""
    return _partitions({(METADATA_TOPIC, 0): fields})


def _partitions(fields: Mapping[tuple[str, int], bytes]) -> bytes:
    """A list of topics with their partitions, whose other `fields` are given."""
    topics: dict[str, list[bytes]] = {}
    for (topic, number), of in fields.items():
        topics.setdefault(topic, []).append(pack(">i", number) + of + TAGS)
    return _compact_array(_compact_text(t) + _compact_array(of) + TAGS for t, of in topics.items())


def _ms(seconds: float) -> bytes:
    return pack(">i", int(1000 * seconds))


def _text(content: str) -> bytes:
    return pack(">h", len(content.encode())) + content.encode()


def _compact_text(content: str) -> bytes:
    return compact_count(len(content.encode())) + content.encode()


def _array(items: Iterable[bytes]) -> bytes:
    found = list(items)
    return pack(">i", len(found)) + b"".join(found)


def _compact_array(items: Iterable[bytes]) -> bytes:
    found = list(items)
    return compact_count(len(found)) + b"".join(found)
