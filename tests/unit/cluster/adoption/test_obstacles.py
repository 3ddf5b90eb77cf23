"""What cannot be adopted is refused, and what an open adoption forbids to other commands."""

from dataclasses import replace
from pathlib import Path

import pytest

from standfastctl.cluster.adoption import obstacles
from standfastctl.cluster.model import Security
from standfastctl.cluster.plan import adoption
from standfastctl.cluster.plan.refused import refusals
from tests.unit import verify_base
from tests.unit.adoption_base import ADDRESSES, GB, found, loaded, topic

TLS = Security(Path("authority"))
KNOWN = {name: [at] for name, at in ADDRESSES.items()}
REFUSED = {
    "KRaft": found(broker={"process.roles": "broker"}),
    "not a single one": found(broker={"listeners": "PLAINTEXT://:9092,SSL://:9093"}),
    "security of its own": found(broker={"authorizer.class.name": "a.B"}),
    "chroot": found(broker={"zookeeper.connect": "a:2181/kafka"}),
    "container": found(kafka={"private": True}),
    "has the id 1001": found(kafka={"number": 1001}),
    "neither Kafka nor": found(machine={"servers": {"kafka": [], "zookeeper": []}}),
    "has files": found(machine={"occupied": True}),
    "their own names": found(machine={"addresses": KNOWN | {"kafka2": ["10.0.0.13"]}}),
    "name all of them": found(voter={"server.4": "other:2888:3888"}),
    "observer": found(voter={"server.3": "kafka3:2888:3888:observer"}),
    "three plaintext ports": found(voter={"server.3": "kafka3:2889:3889"}),
    "3.5.7": found(versions={"kafka1": "3.4.14"}),
    "/hbase": found(nodes={"/brokers": "", "/hbase": "", "/hbase/a": ""}),
    "has no id": found(nodes={"/brokers/topics/a": {"partitions": {}}}),
    "cannot resolve": found(resolved=KNOWN | {"kafka2": []}),
    "which is 203.0.113.5": found(resolved=KNOWN | {"kafka2": ["203.0.113.5"]}),
    "to 2.8 or later": found(broker={"inter.broker.protocol.version": "2.7-IV2"}),
    "orders: records have a format": found(machine={"replicas": {"orders-0": (9, 0, 1)}}),
    "old: records have a format": found(topic("old", own={"message.format.version": "0.10.2"})),
    "has kept every record of orders": found(
        topic(own={"cleanup.policy": "compact"}), broker={"log.cleaner.enable": "false"}
    ),
    "three replicas of everything": found(machine={"replicas": {}, "free": GB}),
    "to copy to": found(kafka={"moves": False}, machine={"disk": (10 * GB, GB)}),
    "connect to 10.9.9.9": found(machine={"sockets": [("10.9.9.9:9092", "10.9.9.1:50000")]}),
}


def first_obstacles(cluster, of):
    checks = (obstacles.of_machines, obstacles.of_metadata, obstacles.of_brokers)
    return next(filter(None, ("\n".join(check(cluster, of)) for check in checks)), "")


@pytest.mark.parametrize("words", REFUSED)
def test_it_is_refused(tmp_path, words):
    assert words in first_obstacles(loaded(tmp_path), REFUSED[words])


def test_kafkas_samples_are_not(tmp_path):
    here = {"addresses": KNOWN | {"kafka1": ["127.0.1.1"]}, "disk": (2 * GB, GB // 10)}
    here["sockets"] = [("127.0.0.1:9092", "127.0.0.1:50000"), ("10.9.9.9:22", "10.9.9.1:50000")]
    sample = found(broker={"zookeeper.connect": "localhost:2181"}, machine=here)
    assert first_obstacles(loaded(tmp_path), sample) == ""


def machines(stage):
    return {name: verify_base.machine(name, adoption=stage) for name in verify_base.lab().hosts}


def refused(cluster, stage):
    sets = {name: verify_base.sets(name) for name in cluster.hosts}
    return "adoption" in [one.what for one in refusals(cluster, sets, machines(stage))]


@pytest.mark.parametrize("stage", adoption.UNDER_WAY)
def test_only_the_adoption_deploys_while_it_is_under_way(stage):
    plain = replace(verify_base.lab(), security=None)
    assert (refused(plain, stage), refused(replace(plain, adopting=True), stage)) == (True, False)


def test_nothing_closes_the_way_back_but_finalize():
    plain = replace(verify_base.lab(), security=None)
    other = replace(plain.kafka, settings={"inter.broker.protocol.version": "3.6"})
    closing = [
        replace(plain, security=TLS),
        replace(plain, moving=True),
        replace(plain, kafka=other),
    ]
    assert [refused(cluster, "complete") for cluster in (plain, *closing)] == [False, *[True] * 3]
    assert not any(refused(cluster, "final") for cluster in closing)


def test_status_leads_on_step_by_step():
    whole = replace(verify_base.lab(), security=TLS)
    three = replace(whole, witnesses={})
    road = [(replace(three, security=None), "complete"), (replace(three, security=None), "final")]
    road += [(three, "final"), (whole, "final")]
    steps = [adoption.road(cluster, machines(stage))[1] for cluster, stage in road]
    words = [step.partition("standfastctl ")[2].split()[0] for step in steps]
    assert words == ["adopt", "secure", "move-voter", "migrate"]
    assert adoption.road(three, machines("")) is None
