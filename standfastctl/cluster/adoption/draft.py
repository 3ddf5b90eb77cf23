"""The inventory of a running cluster. The inventory's own checks decide which settings stay."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from standfast.common.formats import topic_of
from standfastctl.cluster.adoption.found import Found, Server, listable
from standfastctl.cluster.inventory.check_settings import PROMISED_DAYS
from standfastctl.cluster.inventory.load import checked
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import TopicSeen
from standfastctl.cluster.problems import Problem
from standfastctl.cluster.reassignment.throttle import COPIES, RATES
from standfastctl.cluster.settings.catalogue import names
from standfastctl.cluster.settings.disk import DAY_MS
from standfastctl.cluster.settings.legal import SECRET, whole
from standfastctl.cluster.settings.protocol import PROTOCOL, is_older, newest
from standfastctl.cluster.settings.record_size import USUAL
from standfastctl.cluster.settings.values import broker_defaults, cluster_facts

Settings = dict[str, Any]
AS_FOUND = "as it was before the adoption"
TIMESTAMPS, OFFSETS = "log.message.timestamp.type", "offsets.topic.num.partitions"
# Other keys of the inventory have these.
IDENTITY = re.compile(
    r"node\.id|broker\.(id|rack)|(advertised\.)?(listeners|port|host\.name)|log\.dirs?"
    rf"|zookeeper\.connect|{PROTOCOL}|data(Log)?Dir|clientPort(Address)?|server\.\d+"
)
# Kafka's defaults that Standfast's differ from, and that applications may rely on.
RELIED_ON = ("auto.create.topics.enable", "delete.topic.enable", TIMESTAMPS, OFFSETS)
# A topic keeps its effective value of these, also where that was the brokers' default.
PINNED = ("retention.ms", "retention.bytes", "cleanup.policy", "message.timestamp.type")
SAFETY = ("min.insync.replicas", "unclean.leader.election.enable", "flush.messages")
KEPT_AT_RISK = (TIMESTAMPS, OFFSETS, "message.max.bytes")
NEVER = {
    re.compile(r".*(\.class(es|\.name)?|reporters|Factory)"): "Standfast's servers have no plugins",
    re.compile(r"(log\.)?message\.format\.version"): "records are written in today's format",
    re.compile("|".join((*COPIES, *RATES))): "a reassignment sets its own throttle",
    re.compile(r"tickTime|(init|sync)Limit|m(in|ax)SessionTimeout|zookeeper\..*\.timeout\.ms"): (
        "Standfast's failover depends on its own timeouts"
    ),
}
LEAST_SIZE = 50 * 10**6  # bytes of a topic's `size`, and of a day


class Draft:
    """`tree` is the inventory, `dropped` has a sentence for each setting that it does not keep, and
    `problems` are what an operator must correct in it. `base` has the machines' names and
    addresses, the promise and the archives of a new cluster; `tree` begins as its inventory.
    """

    def __init__(self, base: Cluster, tree: Mapping[str, Any], found: Found, now: float) -> None:
        self.found, self.dropped = found, list[str]()
        self._base, self._now = base, now
        self._places: dict[str, tuple[Settings, str]] = {}  # of each setting, by its path
        brokers, voters = found.servers("kafka"), found.servers("zookeeper")
        disk = min(found.machines[name].disk[0] for name in brokers)
        self.tree: dict[str, Any] = {
            **{key: tree[key] for key in ("name", "metadata", "ssh")},
            "promise": {**tree["promise"], "disk": _size(disk)},
            "ports": found.ports,
            "hosts": {name: self._entry(name) for name in brokers},
            "witnesses": {name: self._entry(name) for name in voters if name not in brokers},
            "kafka": {**tree["kafka"], **_heap(brokers, 1024), "settings": self._of_brokers()},
            "zookeeper": {**tree["zookeeper"], **_heap(voters, 512), "settings": self._of_voters()},
            "topics": {},
            "consumers": {},
            "accept_risk": [{"setting": "security", "reason": AS_FOUND}],
        }
        self._settle()  # the topics follow the brokers' defaults that remain
        self._topics()
        self.problems = self._settle()

    def _entry(self, name: str) -> dict[str, Any]:
        entry: dict[str, Any] = {"address": self._base.nodes[name].address}
        for kind, key in (("kafka", "broker_id"), ("zookeeper", "voter_id")):
            for server in self.found.machines[name].servers[kind]:
                entry[key] = server.number
        rack = self.found.settings.get(name, {}).get("broker.rack")
        return entry | ({"rack": rack} if rack else {})

    def _of_brokers(self) -> Settings:
        every = []
        for name, broker in self.found.servers("kafka").items():
            effective = self.found.settings[name]
            keys = sorted({*broker.settings, *self.found.changed, *RELIED_ON})
            every.append({key: effective.get(key) or broker.settings.get(key, "") for key in keys})
        if offsets := self.found.topics.topics.get("__consumer_offsets"):
            every = [own | {OFFSETS: str(len(offsets.partitions))} for own in every]
        pin = is_older(self.found.protocol, newest(""))
        kept = self._kept("kafka.settings", every)
        kept.update({PROTOCOL: self.found.protocol} if pin else {})
        return kept

    def _of_voters(self) -> Settings:
        every = [voter.settings for voter in self.found.servers("zookeeper").values()]
        kept = self._kept("zookeeper.settings", every)
        kept["syncLimit"] = self.found.sync_limit
        return kept

    def _kept(self, path: str, every: list[Any]) -> Settings:
        """Return the settings that may stay. Of different values the most frequent one does."""
        kept: Settings = {}
        for key in sorted({key for own in every for key in own if not IDENTITY.fullmatch(key)}):
            (value, _), *others = Counter(own.get(key, "") for own in every).most_common()
            for other, _ in others:
                self._drop(path, key, other, "most servers have another value")
            why = next((why for pattern, why in NEVER.items() if pattern.fullmatch(key)), "")
            if key.startswith("log.retention.") and value == "-1" and key != "log.retention.bytes":
                why = "no disk holds a stream for ever; today's topics keep it, with a `size`"
            if why and value:
                self._drop(path, key, value, why)
            elif value:
                number = whole(value)
                kept[key] = value if number is None else number
                self._places[f"{path}.{key}"] = kept, key
        return kept

    def _drop(self, path: str, key: str, value: object, why: str) -> None:
        known = any(key in names(kind) for kind in ("broker", "topic", "zookeeper"))
        secret = SECRET.fullmatch(key) or "@" in str(value)
        shown = f"={value}" if known and not secret else ""  # a plugin has secrets too
        self.dropped.append(f"{path.removesuffix('.settings')}: {key}{shown}: {why}")

    def _topics(self) -> None:
        facts = cluster_facts(self._base)
        own = {key: str(value) for key, value in self.tree["kafka"]["settings"].items()}
        defaults = {"message.max.bytes": str(USUAL), **broker_defaults(facts, own)}
        promised, sizes, daily = int(str(facts["promised_ms"])), Counter[str](), Counter[str]()
        replicas = {n: of for m in self.found.machines.values() for n, of in m.replicas.items()}
        for name, size in self.found.sizes.items():
            days = (self._now - replicas[name][1]) * 1000 / DAY_MS
            sizes[topic_of(name)] += size
            daily[topic_of(name)] += int(size / min(max(1, days), 4 * PROMISED_DAYS))
        for name, topic in listable(self.found.topics).items():
            entry: dict[str, Any] = {"partitions": len(topic.partitions)}
            self.tree["topics"][name] = entry
            if (replication := max(len(one.replicas) for one in topic.partitions)) > 3:
                entry["replication"] = replication
            settings = self._kept(f"topics.{name}.settings", [_pinned(topic, defaults, promised)])
            if {"retention.ms", "retention.bytes", "cleanup.policy"} & settings.keys():
                entry["size"] = _size(max(LEAST_SIZE, 2 * sizes[name]))
                del daily[name]
            if "compact" in settings.get("cleanup.policy", ""):  # or compaction would wait for days
                self._accept(f"topics.{name}.settings.cleanup.policy")
            entry |= {"settings": settings} if settings else {}
        self.tree["promise"]["bytes_per_day"] = _size(max(LEAST_SIZE, daily.total()))

    def _accept(self, path: str) -> None:
        self.tree["accept_risk"].append({"setting": path, "reason": AS_FOUND})

    def _settle(self) -> list[Problem]:
        """Drop each setting that the checks refuse, or accept its risk where records or their
        readers depend on it. Returns the other problems.
        """
        found, _ = checked(self.tree, Path("/"))
        problems = [*found.problems, *(Problem(*item) for item in found.undeployable.items())]
        own = {one.path: one.message for one in problems if one.path in self._places}
        for path, message in own.items():
            settings, key = self._places[path]
            why, risky, _ = message.partition("; if you mean it")
            of_topic = path.startswith("topics.") and key not in SAFETY
            if risky and (of_topic or key in KEPT_AT_RISK):
                self._accept(path)
            else:
                self._drop(path.removesuffix(f".{key}"), key, settings.pop(key), why)
                del self._places[path]
        return self._settle() if own else problems


def _pinned(topic: TopicSeen, defaults: Mapping[str, str], promised_ms: int) -> dict[str, str]:
    """Return a topic's own settings, with the effective ones that the new brokers would change. A
    retention of the promised days is raised by those of an outage.
    """
    own = dict(topic.own)
    for key in (*PINNED, "max.message.bytes"):
        value = topic.settings[key]
        if key == "retention.ms" and int(value) >= PROMISED_DAYS * DAY_MS:
            value = str(max(int(value), promised_ms))
        own[key] = value
        if value == defaults[names("topic")[key]["broker_setting"]]:
            del own[key]
    return own


def _heap(servers: Mapping[str, Server], usual_mb: int) -> dict[str, str]:
    """Return the largest heap. `usual_mb` is that of Kafka's scripts."""
    sizes = (re.fullmatch(r"(\d+)([MG])", of.heap.upper()) for of in servers.values())
    most = max((int(n[1]) << 10 * (n[2] == "G") for n in sizes if n), default=usual_mb)
    return {"heap": f"{most}M"}


def _size(size: int) -> str:
    return f"{size // 10**9}GB" if size >= 10**11 else f"{size // 10**6}MB"
