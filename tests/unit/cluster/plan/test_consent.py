"""What deletes records or shuts out a peer needs ALLOW; what the inventory drops is undone."""

import json
from dataclasses import asdict, replace

import pytest
from pyinfra.api.exceptions import DeployError

from cluster.files.render import file_sets
from cluster.model import Firewall
from cluster.plan import consent
from cluster.plan.deployed import removed
from cluster.plan.plan import plan
from roles.consent import require
from standfast.servers.grants import Grant
from standfast.topics import plan as topics
from tests.unit.cluster.plan.test_plan import lab_with, seen
from tests.unit.inventory_base import problems
from tests.unit.verify_base import ARTIFACTS, machine, set_seen

LAB = replace(lab_with()[0], consumers={})
LONG = replace(LAB, promise=replace(LAB.promise, retention_days=30))


def sets(cluster):
    return {"kafka1": file_sets(cluster, cluster.hosts["kafka1"], ARTIFACTS)}


def running(cluster, *peers):
    return {
        "kafka1": machine(
            sets={s.service: set_seen(s) for s in sets(cluster)["kafka1"]}, peers=peers
        )
    }


def names(old, new, *peers, live=None):
    return {r.allow for r in consent.needed(new, sets(new), running(old, *peers), live)}


def with_topic(settings):
    return replace(
        LAB, topics={**LAB.topics, "trades": replace(LAB.topics["trades"], settings=settings)}
    )


def test_shorter_retention_is_refused_until_the_printed_names_are_allowed(monkeypatch):
    every = "broker-retention,retention:trades,retention:trades.dead-letter"
    monkeypatch.setenv("ALLOW", "retention:trades")
    with pytest.raises(DeployError, match=f"ALLOW={every} make deploy"):
        require(LAB, sets(LAB), running(LONG), None)
    monkeypatch.setenv("ALLOW", every)
    require(LAB, sets(LAB), running(LONG), json.dumps([]))
    assert names(LAB, LONG) == set()


@pytest.mark.parametrize("own", [{"retention.bytes": "9"}, {"cleanup.policy": "compact"}])
def test_other_ways_to_delete_need_consent(own):
    assert names(LAB, with_topic(own)) == {"retention:trades"}


def test_a_connected_client_is_not_shut_out():
    old = replace(LAB, firewall=Firewall(("10.0.9.1",), ("10.0.1.0/24",)))
    new = replace(LAB, firewall=Firewall(("10.0.9.1",)))
    assert names(old, new, ("10.0.1.7", 9092), ("10.0.9.1", 22)) == {"peer:10.0.1.7"}
    assert names(new, new, ("10.0.1.7", 9092)) == set()


def test_a_broker_is_dropped_only_when_dead_and_drained():
    host = replace(
        LAB.hosts["kafka1"], name="kafka4", address="198.18.0.16", broker_id=4, zookeeper_id=0
    )
    four = replace(LAB, hosts={**LAB.hosts, "kafka4": host})
    assert names(four, LAB, (host.address, 2181)) == {"peer:198.18.0.16"}
    assert names(four, LAB, (host.address, 9092)) == set()
    held = topics.unlisted_brokers(
        topics.Desired((), (1, 2, 3), ()), {"t": topics.Actual(((1, 4),), {})}
    )
    assert names(four, LAB, live=[asdict(c) for c in held]) == {"broker:4"}


def test_only_a_setting_that_the_inventory_dropped_is_unset():
    own = {"max.message.bytes": "8388608"}
    pairs = removed(LAB, running(with_topic(own)))
    assert pairs == [("trades", "max.message.bytes")]
    desired = topics.unsetting(topics.Desired((), (1,), (topics.Topic("trades", 1, 1),)), pairs)
    there = topics.Actual(((1,),), own | {"leader.replication.throttled.replicas": "0:1"})
    (change,) = topics.differences(desired, {"trades": there})
    assert (change.kind, change.what) == ("unset", "max.message.bytes")


def test_a_plan_tells_rights_in_words_and_shows_no_diff_of_the_list():
    wanted = [Grant("User:billing", "topic", name, "read") for name in "ab"]
    new = with_topic({"segment.ms": "7200000"})
    snapshot = replace(seen(), machines=running(LAB))
    found = plan(new, sets(new), snapshot, [asdict(c) for c in topics.not_allowed(wanted, [])])
    assert [c.what for c in found.topics] == ["grants User:billing: read on a and read on b"]
    assert [len(f.lines) for f in found.files if f.service == "topics"] == [1]


@pytest.mark.parametrize(
    ("over", "says"),
    [
        ("kafka: {settings: {ssl.principal.mapping.rules: DEFAULT}}", "decided by security"),
        ("kafka: {settings: {listener.name.ssl.ssl.client.auth: none}}", "decided by security"),
        ("zookeeper: {settings: {ssl.clientAuth: none}}", "decided by security"),
        ("feed: {settings: {enable.ssl.certificate.verification: false}}", "decided by security"),
        ("kafka: {settings: {queued.max.requests: 2147483648}}", "type's limit"),
        ("promise: {outage_days: 24}", "producer.id.expiration.ms is computed"),
    ],
)
def test_security_and_type_limits_hold_for_every_setting(tmp_path, over, says):
    (problem,) = problems(tmp_path, over)
    assert says in problem
