"""The state that the metadata log adds up to: brokers, topics and settings. Pure."""

from __future__ import annotations

import json
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, NamedTuple, Self

from standfast.kraft import notes
from standfast.kraft.partition import NO_LEADER, Partition, with_eligible
from standfast.kraft.records import committed, id_text

if TYPE_CHECKING:
    from collections.abc import Iterable

    from standfast.kraft.records import Record
    from standfast.protocol.flexible import Values

__all__ = ["BROKER", "CLUSTER", "NO_LEADER", "TOPIC", "Broker", "Image", "Partition", "Topic"]

TOPIC, BROKER = 2, 4  # Kafka's types of config resources
CLUSTER = (BROKER, "")  # the resource of the defaults for all brokers, which holds the notes
NOTE = "standfast."  # what the key of a note begins with
MIN_ISR = "min.insync.replicas"
_SAME_LEADER = -2
_LISTS = ("replicas", "isr", "adding", "removing")
_FORMAT = 1  # of a checkpoint


class Broker(NamedTuple):
    """A registration. `endpoints` has "host:port" by listener; `epoch` is new with each start."""

    endpoints: dict[str, str]
    epoch: int
    fenced: bool
    in_controlled_shutdown: bool = False


class Topic(NamedTuple):
    """`id` is as Kafka prints it. `config` has only the topic's own settings."""

    id: str
    config: dict[str, str]
    partitions: dict[int, Partition]


@dataclass
class Image:
    """The metadata before `offset`. `epoch` is that of the last record in it."""

    cluster_id: str = ""
    offset: int = 0
    epoch: int = 0
    features: dict[str, int] = field(default_factory=dict)
    brokers: dict[int, Broker] = field(default_factory=dict)
    topics: dict[str, Topic] = field(default_factory=dict)
    # Dynamic settings by broker id as text; "" has the defaults for all.
    broker_configs: dict[str, dict[str, str]] = field(default_factory=dict)
    default_min_isr: int = 1  # that of the brokers' files, which the log does not have
    _names: dict[str, str] = field(default_factory=dict, repr=False, compare=False)  # by topic id

    @property
    def notes(self) -> dict[str, str]:
        """Standfast's own entries, by their whole keys."""
        return {k: v for k, v in self.broker_configs.get("", {}).items() if k.startswith(NOTE)}

    def min_isr(self, topic: str) -> int:
        """The lowest min ISR that a leader of this topic may apply."""
        if MIN_ISR in (own := self.topics[topic].config):
            return int(own[MIN_ISR])
        found = {
            name: int(of[MIN_ISR]) for name, of in self.broker_configs.items() if MIN_ISR in of
        }
        return min({"": self.default_min_isr, **found}.values())

    @classmethod
    def of_snapshot(
        cls, records: Iterable[Record], offset: int, epoch: int, default_min_isr: int = 1
    ) -> Self:
        """The image of the snapshot that ends before `offset`, in `epoch`."""
        image = cls(offset=offset, epoch=epoch, default_min_isr=default_min_isr)
        for record in records:
            image.apply(record._replace(offset=offset - 1, epoch=epoch))
        return image

    def follow(self, records: Iterable[Record]) -> None:
        """Apply the log's records from `offset` on. Stops before a transaction that is open."""
        for record in committed(records):
            if record.offset >= self.offset:
                self.apply(record)

    def apply(self, record: Record) -> None:
        """Apply one record. Raises OSError if it names a topic or broker that is not there."""
        try:
            self._apply(record.kind, record.fields, record.offset)
        except KeyError as error:
            what = f"the {record.kind}Record at offset {record.offset}"
            raise OSError(f"{what} names {error}, which the metadata does not have") from error
        self.offset, self.epoch = record.offset + 1, record.epoch

    def copy(self) -> Self:
        """An image that later records do not change."""
        return replace(
            self,
            features=dict(self.features),
            brokers=dict(self.brokers),
            topics={
                n: Topic(t.id, dict(t.config), dict(t.partitions)) for n, t in self.topics.items()
            },
            broker_configs={name: dict(of) for name, of in self.broker_configs.items()},
            _names=dict(self._names),
        )

    def dump(self) -> str:
        """A checkpoint, as JSON."""
        public = {name: value for name, value in vars(self).items() if not name.startswith("_")}
        return json.dumps({"format": _FORMAT, **public}, separators=(",", ":"))

    @classmethod
    def load(cls, text: str) -> Self:
        """The reverse of dump. Raises OSError if `text` is no checkpoint of this format."""
        try:
            found = json.loads(text)
            if found.pop("format") != _FORMAT or found.keys() != json.loads(cls().dump()).keys() - {
                "format"
            }:
                raise ValueError("it has another format")
            found["brokers"] = {int(n): Broker(*of) for n, of in found["brokers"].items()}
            for name, (topic_id, config, partitions) in found["topics"].items():
                found["topics"][name] = Topic(topic_id, config, {
                    int(n): Partition._make(tuple(v) if isinstance(v, list) else v for v in of)
                    for n, of in partitions.items()
                })  # fmt: skip
            return cls(**found, _names={t.id: name for name, t in found["topics"].items()})
        except (ValueError, TypeError, KeyError, AttributeError) as error:
            raise OSError(f"not a checkpoint of the metadata: {error}") from error

    def _apply(self, kind: str, of: Values, offset: int) -> None:
        match kind:
            case "FeatureLevel" if of["level"]:
                self.features[of["name"]] = of["level"]
            case "FeatureLevel":
                self.features.pop(of["name"], None)
            case "RegisterBroker":
                endpoints = {at["name"]: f"{at['host']}:{at['port']}" for at in of["endpoints"]}
                leaving = of.get("in_controlled_shutdown", False)
                self.brokers[of["broker"]] = Broker(endpoints, of["epoch"], of["fenced"], leaving)
            case "UnregisterBroker":
                del self.brokers[of["broker"]]
            case "FenceBroker" | "UnfenceBroker":
                broker = self.brokers[of["broker"]]
                self.brokers[of["broker"]] = broker._replace(fenced=kind == "FenceBroker")
            case "BrokerRegistrationChange":
                changed = {n: of[n] > 0 for n in ("fenced", "in_controlled_shutdown") if of.get(n)}
                self.brokers[of["broker"]] = self.brokers[of["broker"]]._replace(**changed)
            case "Topic":
                self.topics[of["name"]] = Topic(id_text(of["topic_id"]), {}, {})
                self._names[id_text(of["topic_id"])] = of["name"]
            case "RemoveTopic":
                del self.topics[self._names.pop(id_text(of["topic_id"]))]
            case "Partition" | "PartitionChange":
                self._partition(kind == "Partition", of, offset)
            case "Config" if of["kind"] in (TOPIC, BROKER):
                self._config(of, offset)

    def _partition(self, whole: bool, of: Values, offset: int) -> None:
        name = self._names[id_text(of["topic_id"])]
        partitions = self.topics[name].partitions
        changed: Values = {key: tuple(of[key]) for key in _LISTS if of.get(key) is not None}
        if whole:
            changed |= {key: of[key] for key in ("leader", "leader_epoch", "partition_epoch")}
            before, now = None, Partition(**changed)
        else:
            before = partitions[of["partition"]]
            if of.get("leader", _SAME_LEADER) != _SAME_LEADER:
                changed |= {"leader": of["leader"], "leader_epoch": before.leader_epoch + 1}
            now = before._replace(**changed, partition_epoch=before.partition_epoch + 1)
        min_isr = self.min_isr(name)
        # A broker applies an ISR before a setting that precedes it in the log, and learns of its
        # own ISR changes from the controller's answer. So a restored min ISR counts once confirmed.
        if len(now.isr) < min_isr and notes.restoring(now.leader, self.broker_configs.get("", {})):
            min_isr = 1
        partitions[of["partition"]] = with_eligible(before, now, min_isr, offset)

    def _config(self, of: Values, offset: int) -> None:
        resource = of["resource"]
        if of["kind"] == BROKER:
            config, affected = self.broker_configs.setdefault(resource, {}), list(self.topics)
        elif resource in self.topics:
            config, affected = self.topics[resource].config, [resource]
        else:  # Kafka tolerates a setting that outlived its topic
            return
        if of["value"] is None:
            config.pop(of["name"], None)
        else:
            config[of["name"]] = of["value"]
        for name in affected if of["name"] == MIN_ISR else ():
            partitions, min_isr = self.topics[name].partitions, self.min_isr(name)
            for number, now in partitions.items():
                partitions[number] = with_eligible(now, now, min_isr, offset)
