"""KRaft's active controller in memory: it writes the records that Kafka's would, into an Image."""

from __future__ import annotations

import base64
from collections.abc import Callable, Collection, Mapping, Sequence

from standfast.kraft.controllers import STALE_EPOCH, Declined
from standfast.kraft.image import NO_LEADER, TOPIC, Image, Partition
from standfast.kraft.records import Record

CLUSTER_ID = "c" * 22


def address(broker: int) -> str:
    return f"10.0.0.{broker}:9092"


class Controller:
    """Stands for Controllers. `asked` lists the requests; `before` has what happens just before the
    next one of a name.
    """

    def __init__(self, brokers: Sequence[int] = (1, 2, 3)) -> None:
        self.now = Image(CLUSTER_ID, default_min_isr=2)
        self.asked: list[str] = []
        self.before: dict[str, Callable[[], object]] = {}
        for broker in brokers:
            self.start(broker)

    def write(self, record: str, **fields: object) -> None:
        self.now.apply(Record(record, fields, offset=self.now.offset, epoch=1))

    def create(self, name: str, replicas: Sequence[int], own: Mapping[str, str]) -> None:
        topic_id = name.encode().ljust(16, b".")
        self.write("Topic", name=name, topic_id=topic_id)
        self.configure({(TOPIC, name): own})
        new = {"leader": replicas[0], "leader_epoch": 0, "partition_epoch": 0}
        self.write(
            "Partition", topic_id=topic_id, partition=0, replicas=replicas, isr=replicas, **new
        )

    def partition(self, name: str = "trades") -> Partition:
        return self.now.topics[name].partitions[0]

    def change(self, name: str = "trades", **fields: object) -> None:
        topic_id = base64.urlsafe_b64decode(self.now.topics[name].id + "==")
        self.write("PartitionChange", topic_id=topic_id, partition=0, **fields)

    def configure(self, changes: Mapping[tuple[int, str], Mapping[str, str | None]]) -> None:
        for (kind, resource), settings in changes.items():
            for name, value in settings.items():
                self.write("Config", kind=kind, resource=resource, name=name, value=value)

    def live(self, brokers: Sequence[int]) -> list[int]:
        return [b for b in brokers if b in self.now.brokers and not self.now.brokers[b].fenced]

    def start(self, broker: int) -> None:
        """A new process registers, and is unfenced."""
        host, _, port = address(broker).partition(":")
        endpoints = [{"name": "SSL", "host": host, "port": port}]
        epoch = self.now.offset
        self.write("RegisterBroker", broker=broker, endpoints=endpoints, epoch=epoch, fenced=False)
        for name in self.now.topics:
            if self.partition(name)[1:3] == ((broker,), NO_LEADER):
                self.change(name, leader=broker)

    def fence(self, *brokers: int) -> None:
        for broker in brokers:
            for name in self.now.topics:
                _, isr, leader, *_ = self.partition(name)
                rest = [b for b in isr if b != broker]
                if leader == broker:
                    self.change(name, isr=rest or isr, leader=[*self.live(rest), NO_LEADER][0])
                elif broker in isr and rest:
                    self.change(name, isr=rest)
            self.write("FenceBroker", broker=broker)

    # --- as Controllers ---

    def _request(self, name: str) -> None:
        self.before.pop(name, lambda: None)()
        self.asked.append(name)

    def close(self) -> None: ...

    def image(self, timeout: float) -> Image:
        self.before.pop("image", lambda: None)()
        return self.now.copy()

    def files(self, timeout: float) -> dict[str, bytes]:
        return {f"{7:020}.log": b"the present"}

    def heartbeat(self, broker: int, epoch: int, fence: bool, timeout: float) -> bool:
        self._request("fence" if fence else "heartbeat")
        if broker not in self.now.brokers or self.now.brokers[broker].epoch != epoch:
            raise Declined(STALE_EPOCH)
        if fence:
            self.fence(broker)
        return self.now.brokers[broker].fenced

    def unregister(self, broker: int, timeout: float) -> bool:
        self._request("unregister")
        self.fence(broker)
        self.write("UnregisterBroker", broker=broker)
        return True

    def alter_configs(
        self, changes: Mapping[tuple[int, str], Mapping[str, str | None]], timeout: float
    ) -> None:
        self._request("alter_configs")
        self.configure(changes)

    def reorder(self, wanted: Mapping[tuple[str, int], Sequence[int]], timeout: float) -> None:
        self._request("reorder")
        for (name, _), replicas in wanted.items():
            assert sorted(replicas) == sorted(self.partition(name).replicas), "it would move data"
            if not set(replicas) <= self.now.brokers.keys():
                raise Declined(39, "no such broker is registered")
            self.change(name, replicas=replicas)

    def elect(self, partitions: Collection[tuple[str, int]], unclean: bool, timeout: float) -> None:
        self._request("elect")
        for name, _ in partitions:
            if unclean and self.partition(name).leader == NO_LEADER:
                first = self.live(self.partition(name).replicas)[0]
                self.change(name, isr=[first], leader=first)
