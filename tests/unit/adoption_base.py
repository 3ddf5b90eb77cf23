"""A cluster that was installed by hand, as a survey finds it."""

from dataclasses import replace
from pathlib import Path

import yaml

from standfastctl.cluster.adoption.draft import Draft
from standfastctl.cluster.adoption.found import Found, Machine, Server
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.observed.seen import Partition, TopicSeen, TopicsSeen

GB, DAY_MS, NOW = 10**9, 86_400_000, 2e9
ADDRESSES = {f"kafka{n}": f"10.0.0.1{n}" for n in (1, 2, 3)}
TREE = {
    "name": "old", "metadata": "zookeeper", "ssh": {}, "security": {"authority": "authority"},
    "promise": {"retention_days": 7, "outage_days": 7, "bytes_per_day": "50MB", "disk": "4GB"},
    "hosts": {
        name: {"address": at, "broker_id": n, "voter_id": n}
        for n, (name, at) in enumerate(ADDRESSES.items(), 1)
    },
    "kafka": {"heap": "512M", "archive": "build/dist/kafka-3.9.2.tar"},
    "zookeeper": {"heap": "96M", "archive": "build/dist/zookeeper-3.9.7.tar"},
    "topics": {"trades": {"partitions": 1}}, "consumers": {},
}  # fmt: skip
VOTER = {"clientPort": "2181", **{f"server.{n}": f"kafka{n}:2888:3888" for n in (1, 2, 3)}}
BROKER = {
    "inter.broker.protocol.version": "2.8-IV1", "auto.create.topics.enable": "true",
    "delete.topic.enable": "true", "log.message.timestamp.type": "CreateTime",
    "offsets.topic.num.partitions": "50", "default.replication.factor": "1",
}  # fmt: skip
TOPIC = {
    "retention.ms": str(7 * DAY_MS), "retention.bytes": "-1", "cleanup.policy": "delete",
    "message.timestamp.type": "CreateTime", "max.message.bytes": "1048588",
    "min.insync.replicas": "1", "unclean.leader.election.enable": "false",
    "flush.messages": str(2**63 - 1),
}  # fmt: skip


def topic(name="orders", replicas=(0,), isr=None, own=None, default=None):
    """`default` has the settings that it gets from the brokers."""
    partition = Partition(replicas[0], replicas, isr or replicas)
    return TopicSeen(name, (partition,), TOPIC | (default or {}) | (own or {}), own or {})


def topics(*some):
    return TopicsSeen({one.name: one for one in some})


def found(*some, broker=None, voter=None, machine=None, kafka=None, **changes):
    """`broker` and `voter` are settings; `machine` and `kafka` change kafka1 and its broker."""
    machines = {}
    for n, name in enumerate(ADDRESSES):
        first = name == "kafka1"
        log = Server(n, "/opt/server.properties", broker or {}, ["/srv/log"], "1G", moves=True)
        log = replace(log, **(kafka or {}) if first else {})
        tree = Server(n + 1, "/opt/zoo.cfg", VOTER | (voter or {}), ["/srv/zookeeper"])
        known = {other: [at] for other, at in ADDRESSES.items()}
        one = Machine(
            {"kafka": [log], "zookeeper": [tree]}, {"orders-0": (GB, NOW - 4 * 86_400, 2)},
            100 * GB, (200 * GB, 100 * GB), False, known, [],
        )  # fmt: skip
        machines[name] = replace(one, **(machine or {}) if first else {})
    usual = Found(
        machines, dict.fromkeys(ADDRESSES, "3.5.9"), {"/brokers": "", "/cluster/id": {"id": "a"}},
        {name: f"{name}:9092" for name in ADDRESSES}, {n: [at] for n, at in ADDRESSES.items()},
        dict.fromkeys(ADDRESSES, BROKER | (broker or {})), frozenset(), topics(*some or [topic()]),
    )  # fmt: skip
    return replace(usual, **changes)


def loaded(folder: Path, tree=TREE):
    (path := folder / "old.yml").write_text(yaml.safe_dump(tree, sort_keys=False))
    return load(path, folder)


def drafted(folder, of):
    """The draft, and the cluster that it describes."""
    draft = Draft(loaded(folder), TREE, of, NOW)
    assert draft.problems == []
    return draft, loaded(folder, draft.tree)
