"""KRaft's controllers: who is active, the metadata, and whether their logs are equal."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

lazy from confluent_kafka.admin import AdminClient

from standfastctl.cluster.files.layout import METADATA
from standfastctl.cluster.model import CONTROLLER, Cluster
from standfastctl.demo.digests import digests
from standfastctl.demo.voters.base import PATIENCE, TRIES, Registered, Vote, Voters
from standfastd.kraft import notes
from standfastd.kraft.controllers import Controllers, describe

LOG = "__cluster_metadata-0"


class KRaft(Voters):
    """Kafka's controller is the voter that leads: the active one."""

    controlling = CONTROLLER
    leading = "controller"
    session = (CONTROLLER, "broker.session.timeout.ms")

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self._controllers = Controllers(list(cluster.controllers.values()))

    def vote(self, address: str, timeout: float) -> Vote:
        state = describe(address, timeout)
        if state.is_leader:
            return Vote("leader", state.epoch, max(0, state.high_watermark))
        return Vote("" if state.leader is None else "follower", max(0, state.epoch))

    def controller(self, admin: AdminClient) -> str:
        return self.leader()  # a broker's Metadata names any broker

    def last_stand(self) -> bool:
        with Controllers(list(self.cluster.controllers.values())) as own:
            return bool(notes.under(notes.LOWERED, own.image(5 * PATIENCE).notes))

    def registered(self) -> Registered:
        image = self._controllers.image(PATIENCE)
        return Registered(
            sorted(number for number, broker in image.brokers.items() if not broker.fenced),
            self._controllers.state.leader,
            bool(notes.under(notes.LOWERED, image.notes)),
            {
                f"{name}/{n}": {
                    "leader": p.leader,
                    "isr": list(p.isr),
                    "version": p.partition_epoch,
                }
                for name, topic in image.topics.items()
                for n, p in topic.partitions.items()
            },
            {name: dict(topic.config) for name, topic in image.topics.items()},
        )

    def unregister(self, host: str) -> None:
        with Controllers(list(self.cluster.controllers.values())) as controllers:
            controllers.unregister(self.cluster.hosts[host].broker_id, 10)

    def close(self) -> None:
        self._controllers.close()

    def compare(self) -> tuple[dict[str, str], list[str]]:
        """The active controller appends all the time, and one that was refilled from a snapshot
        begins later. So this compares from the latest beginning up to one high watermark.
        """

        def read(least: int, most: int | None) -> dict[str, dict[str, Any]]:
            return digests(self.cluster, self.cluster.voters, METADATA, {LOG: (least, most)})[LOG]

        for _ in range(TRIES):
            begin = max(log["first"] or 0 for log in read(0, 0).values())
            end = self._controllers.quorum(5 * PATIENCE).high_watermark
            logs = read(begin, end)
            if not (unlike := unequal(logs, begin, end)):
                break
            time.sleep(2)
        return {name: log["digest"] for name, log in logs.items()}, unlike


def unequal(logs: Mapping[str, Mapping[str, Any]], begin: int, end: int) -> list[str]:
    """Say where the controllers' logs differ between two offsets. `logs` are from `digests`."""
    found = [f"{name}: {log['damage']}" for name, log in logs.items() if log["damage"]]
    found += [
        f"{name}: its log ends at {log['end']}, and {end} is committed"
        for name, log in logs.items()
        if log["end"] < end
    ]
    if begin >= end:
        found.append(f"no committed batch is in every log: one begins at {begin}")
    if not found and len({log["digest"] for log in logs.values()}) > 1:
        said = ", ".join(f"{name} {log['digest'][:12]}" for name, log in logs.items())
        found.append(f"the logs differ between the offsets {begin} and {end}: {said}")
    return found
