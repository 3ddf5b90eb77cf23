"""An inventory for KRaft: what it needs, what it refuses, and which server gets which setting."""

from __future__ import annotations

import pytest

from standfastctl.cluster.settings.values import broker_settings, controller_settings
from tests.unit.inventory_base import KRAFT, loaded, problems


def kafka(setting: str) -> str:
    return f"kafka: {{settings: {{{setting}}}}}"


def controller(setting: str) -> str:
    return f"controller: {{settings: {{{setting}}}}}"


@pytest.mark.parametrize(
    ("over", "says"),
    [
        ("metadata: raft", "metadata: must be zookeeper or kraft, is raft"),
        ("metadata: [kraft]", "metadata: must be zookeeper or kraft, is a list"),
        ("security: REMOVED", "security: is missing, and `metadata: kraft` needs it"),
        ("zookeeper: {heap: 128M}", "zookeeper.archive: is missing"),
        ("ports: {zookeeper: 2181}", "ports.zookeeper: has no effect without"),
        ("ports: {kafka: 9093}", "ports.controller: 9093 is taken by ports.kafka"),
        ("controller: {heap: 64M}", "controller.heap: must be at least 128M, is 64M"),
        ("controller: {metadata_version: 4.4}", "is the number 4.4; put it into quotes"),
        ("controller: {metadata_version: '4.2'}", 'must be "3.9" or "4.3" or "4.4", is 4.2'),
        ("applications: {kafka-controller: {writes: [trades]}}", "is a name of Standfast's own"),
        ("hosts: {kafka2: {voter_id: 0}}", "hosts.kafka2.voter_id: must be at least 1, is 0"),
        ("hosts: {kafka2: {voter_id: 1}}", "hosts.kafka2.voter_id: 1 is taken by kafka1"),
        ("hosts: {kafka2: {zookeeper_id: 2}}", "zookeeper_id: unknown key"),
        ("hosts: {kafka2: {voter_id: REMOVED}}", "2 hosts with a voter_id and 2 witnesses"),
        ("witnesses: {witness1: {voter_id: REMOVED}}", "witnesses.witness1.voter_id: is missing"),
        (kafka("inter.broker.protocol.version: '3.9'"), "Kafka 4 has dropped it"),
        ("topics: {trades: {settings: {message.format.version: '3.0'}}}", "has dropped it"),
        (kafka("broker.id: 7"), "is decided by hosts.NAME.broker_id"),
        (kafka("controller.quorum.bootstrap.servers: a"), "the quorum is static"),
        (kafka("broker.session.timeout.ms: 3000"), "set broker.session.timeout.ms to 3100 or more"),
        (kafka("broker.heartbeat.interval.ms: 2000"), "interval.ms: a session of 7000 ms must"),
        (kafka("broker.heartbeat.interval.ms: soon"), "must be a whole number, is soon"),
        (kafka("controller.quorum.request.timeout.ms: 500"), "must be at least 600, is 500"),
        (controller("min.insync.replicas: 1"), "move it to kafka.settings"),
        (controller("log.retention.hours: 1"), "move it to kafka.settings"),
        (controller("super.users: 'User:x'"), "is decided by security"),
        (controller("controller.quorum.voters: 1@a:1"), "is decided by hosts, witnesses"),
        (controller("metadata.max.retention.ms: 604800000"), "give the reason under accept_risk"),
        (controller("metadata.max.idle.interval.ms: 0"), "give the reason under accept_risk"),
        (controller("ssl.key.password: x"), "is a secret"),
        (controller("num.io.thread: 2"), "did you mean num.io.threads?"),
    ],
)
def test_one_mistake_is_one_problem(tmp_path, over, says):
    (found,) = problems(tmp_path, KRAFT, over)
    assert says in found
    assert "ZooKeeper" not in found


@pytest.mark.parametrize("over", ["controller: {}", "ports: {controller: 9193}"])
def test_the_keys_of_kraft_are_refused_with_zookeeper(tmp_path, over):
    (found,) = problems(tmp_path, over)
    assert "has no effect without `metadata: kraft`" in found


def test_what_only_kraft_reserves_stays_free_with_zookeeper(tmp_path):
    own = "applications: {kafka-controller: {writes: [trades]}}\nports: {kafka: 9093}"
    assert not problems(tmp_path, own)
    assert not problems(tmp_path, KRAFT, "ports: {kafka: 2181}")


def test_the_controllers_follow_the_brokers_in_what_they_decide(tmp_path):
    shared = {
        "delete.topic.enable": "true",
        "num.partitions": "4",
        "log.retention.hours": "400",
        "leader.imbalance.check.interval.seconds": "30",
        "broker.session.timeout.ms": "6000",
    }
    risk = "accept_risk: [{setting: kafka.settings.delete.topic.enable, reason: we delete topics}]"
    over = ", ".join(f"{name}: {value}" for name, value in shared.items())
    own = kafka(f"{over}, num.io.threads: 16"), controller("num.network.threads: 2")
    cluster = loaded(tmp_path, KRAFT, *own, risk)
    rows = {row.name: row for row in controller_settings(cluster, cluster.witnesses["witness1"])}
    theirs = {name: row.value for name, row in rows.items()}
    brokers = {row.name: row.value for row in broker_settings(cluster, cluster.hosts["kafka1"])}
    shared |= {"min.insync.replicas": "2", "unclean.leader.election.enable": "false"}
    shared["log.retention.ms"] = str(10**17 + int(shared.pop("log.retention.hours")) * 3_600_000)
    assert shared.items() <= theirs.items() & brokers.items()
    assert rows["delete.topic.enable"].risk == "we delete topics"
    assert "num.io.threads" not in theirs and "num.network.threads" not in brokers
    assert (theirs["node.id"], theirs["listeners"]) == ("1004", "CONTROLLER://10.0.0.14:9093")
    assert theirs["controller.quorum.voters"] == brokers["controller.quorum.voters"]


def test_neither_end_of_a_controllers_connection_trusts_the_applications_authority(tmp_path):
    cluster = loaded(tmp_path, KRAFT)
    host = cluster.hosts["kafka1"]
    theirs = {row.name: row.value for row in controller_settings(cluster, host)}
    brokers = {row.name: row.value for row in broker_settings(cluster, host)}
    assert theirs["ssl.client.auth"] == "required"
    assert theirs["ssl.truststore.location"].endswith("/ca.crt")
    assert brokers["listener.name.controller.ssl.truststore.location"].endswith("/ca.crt")


@pytest.mark.parametrize("days", [1, 30])
def test_the_metadata_log_outlasts_the_promised_outage(tmp_path, days):
    cluster = loaded(tmp_path, KRAFT, f"promise: {{outage_days: {days}}}")
    rows = {row.name: row.value for row in controller_settings(cluster, cluster.hosts["kafka1"])}
    kept = int(rows["metadata.max.retention.ms"])
    assert kept - int(rows["metadata.log.max.snapshot.interval.ms"]) > days * 86_400_000


def test_no_setting_speaks_of_zookeeper(tmp_path):
    old = "applications: {old: {writes: [trades], password_file: secret}}"
    cluster = loaded(tmp_path, KRAFT, old)
    host = cluster.hosts["kafka1"]
    rows = broker_settings(cluster, host) + controller_settings(cluster, host)
    assert [row.name for row in rows if "zookeeper" in repr(row).lower()] == []
