"""A drafted inventory deletes nothing that the running cluster keeps, and hides no change."""

from dataclasses import replace

import pytest

from standfastctl import init
from standfastctl.cluster.adoption import match
from standfastctl.cluster.adoption.risks import risks
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.settings.retention import real_ms
from standfastctl.cluster.settings.values import topic_values
from standfastctl.errors import RefusedError
from standfastctl.tasks.adoption import survey
from tests.unit.adoption_base import ADDRESSES, DAY_MS, GB, drafted, found, topic, topics

PROTOCOL = "inter.broker.protocol.version"


def values(cluster, name="orders"):
    return topic_values(cluster, cluster.topics[name])


def test_it_has_the_ids_and_ports_and_fits_the_cluster(tmp_path):
    old = found(voter={"clientPort": "2182", "tickTime": "6000"})
    _, cluster = drafted(tmp_path, old)
    assert [(h.broker_id, h.voter_id) for h in cluster.hosts.values()] == [(0, 1), (1, 2), (2, 3)]
    assert (cluster.ports.zookeeper, cluster.kafka.heap) == (2182, "1024M")
    assert cluster.kafka.settings["offsets.topic.num.partitions"] == "50"
    assert cluster.zookeeper.settings["syncLimit"] == "5"
    assert cluster.promise.bytes_per_day == GB // 4
    assert [*match.of_sections(cluster), *match.of_ports(cluster, old)] == []
    assert [*match.of_protocol(cluster, "2.8-IV1"), *match.of_topics(cluster, old.topics)] == []


@pytest.mark.parametrize("where", ["own", "default"])
@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("cleanup.policy", "compact"),
        ("cleanup.policy", "compact,delete"),
        ("retention.ms", "-1"),
        ("retention.ms", str(400 * DAY_MS)),
        ("retention.ms", "3600000"),
        ("retention.bytes", "1000000"),
        ("max.message.bytes", "20000000"),
        ("message.timestamp.type", "LogAppendTime"),
    ],
)
def test_a_topic_keeps_what_decides_about_its_records(tmp_path, where, key, value):
    _, cluster = drafted(tmp_path, found(topic(**{where: {key: value}})))
    kept = values(cluster)[key]
    assert (str(real_ms(int(kept))) if key == "retention.ms" else kept) == value
    assert "min.compaction.lag.ms" not in values(cluster)


def test_a_topic_becomes_safe_and_keeps_its_timestamps(tmp_path):
    unsafe = {"min.insync.replicas": "1", "unclean.leader.election.enable": "true"}
    draft, cluster = drafted(tmp_path, found(topic(own=unsafe)))
    now = values(cluster)
    assert [now[key] for key in (*unsafe, "message.timestamp.type")] == ["2", "false", "CreateTime"]
    assert real_ms(int(now["retention.ms"])) == 14 * DAY_MS
    assert all(any(key in line for line in draft.dropped) for key in unsafe)


def test_each_setting_is_kept_or_listed_and_no_secret_is_shown(tmp_path):
    kept = {"num.io.threads": "16", "log.retention.hours": "720", "message.max.bytes": "9000000"}
    lost = {
        "auto.create.topics.enable": "true", "metric.reporters": "a.B", "log.retention.ms": "-1",
        "ssl.key.password": "hunter2", "plugin.license": "hunter3", "no.such": "1",
    }  # fmt: skip
    old = found(broker=kept | lost)
    one = old.settings["kafka3"] | {"num.io.threads": "4"}
    draft, cluster = drafted(tmp_path, replace(old, settings=old.settings | {"kafka3": one}))
    said = "\n".join(draft.dropped)
    assert kept.items() <= cluster.kafka.settings.items()
    assert [key for key in lost if key in cluster.kafka.settings or key not in said] == []
    assert ("num.io.threads=4" in said, "hunter" in said) == (True, False)


def test_the_newest_protocol_is_not_pinned(tmp_path):
    _, cluster = drafted(tmp_path, found(broker={PROTOCOL: "3.9-IV0"}))
    assert PROTOCOL not in cluster.kafka.settings
    assert list(match.of_protocol(cluster, "3.9-IV0")) == []
    assert list(match.of_protocol(cluster, "3.6-IV2")) != []


@pytest.mark.parametrize(
    ("now", "word"),
    [
        (topic(default={"cleanup.policy": "compact"}), "cleanup.policy must be compact"),
        (topic(own={"retention.ms": "-1"}), "retention.ms must be -1"),
        (topic(replicas=(0, 1, 2, 3)), "replication must be 4"),
        (topic("newer"), "topics.newer is missing"),
    ],
)
def test_an_inventory_that_would_delete_records_is_refused(tmp_path, now, word):
    (said,) = match.of_topics(drafted(tmp_path, found())[1], topics(now))
    assert word in said


def test_the_report_names_only_the_ways_that_are_open():
    safe = topic(replicas=(0, 1, 2), own={"min.insync.replicas": "2", "flush.messages": "1"})
    careless = topic("clicks", own={"retention.ms": "60000"})
    said = list(risks(found(safe, careless, kafka={"volatile": True})))
    assert [line.split()[0] for line in said if "(clicks)" in line] == [
        "One", "min.insync.replicas=1:", "No", "Records",
    ]  # fmt: skip
    assert not any("orders" in line for line in said)
    assert any("/tmp" in line and line.endswith("(kafka on kafka1)") for line in said)


@pytest.mark.parametrize("protocol", ["2.8-IV1", "2.7-IV2"])
def test_init_reports_even_on_a_cluster_that_it_refuses(tmp_path, monkeypatch, capsys, protocol):
    old = found(broker={PROTOCOL: protocol}, positions={"group My Shop: orders-0": 5})
    monkeypatch.setattr(survey, "states", lambda _: {})
    monkeypatch.setattr(survey, "survey", lambda _: old)
    monkeypatch.setenv("STANDFAST_IDENTITY", "")
    path = tmp_path / "inventory/production.yml"
    try:
        init.main(tmp_path, ",".join(ADDRESSES.values()), "", "", "", adopt=True)
    except RefusedError:
        assert (protocol, path.exists()) == ("2.7-IV2", False)
    else:
        assert load(path, tmp_path).kafka.settings[PROTOCOL] == protocol == "2.8-IV1"
        assert (path.read_text().count("delete this line"), "my-shop" in path.read_text()) == (2, 1)
    assert "One replica" in capsys.readouterr().out
