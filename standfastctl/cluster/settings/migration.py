"""The servers' settings while they speak to both quorums. They are made of those of both modes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from standfastctl.cluster.settings.catalogue import Setting

SECTION = "While standfastctl migrate moves the metadata from ZooKeeper to KRaft"
MIGRATES = Setting(
    "zookeeper.metadata.migration.enable",
    "true",
    "Once every broker has this, the controllers copy the metadata and take over. They write each "
    "change back to ZooKeeper until their own files lose it.",
    SECTION,
)
WAITS = Setting(
    "initial.broker.registration.timeout.ms",
    str(2**31 - 1),
    "On the way back the controllers stop first. By default a broker that starts then ends itself "
    "after a minute.",
    SECTION,
)
# A controller's second one, with the brokers' subject, which owns the tree. No consumer has a "_".
IDENTITY = "kafka_migration"
KRAFT_ALONE = ("process.roles", "node.id", "authorizer.class.name")
PROTOCOLS = "listener.security.protocol.map"


def of_broker(zookeeper: Sequence[Setting], kraft: Sequence[Setting]) -> list[Setting]:
    """A broker in ZooKeeper mode that registers with the controllers too, and obeys them."""
    kraft = [*(row for row in kraft if row.name != WAITS.name), WAITS]
    have = {(row.name, row.value) for row in zookeeper}
    new = {
        row.name: replace(row, section=SECTION)
        for row in kraft
        if row.name not in KRAFT_ALONE and (row.name, row.value) not in have
    }
    return [*(row for row in zookeeper if row.name not in new), *new.values(), MIGRATES]


def of_controller(own: Sequence[Setting], broker: Sequence[Setting]) -> list[Setting]:
    """A controller that also reaches ZooKeeper and the brokers, as a `broker` in that mode does."""
    links = [
        replace(row, section=SECTION, value=row.value.replace("/kafka/", f"/{IDENTITY}/"))
        for row in broker
        if row.name.startswith(("zookeeper.", "security.inter.broker."))
    ]
    rows = [replace(r, value=f"{r.value},SSL:SSL") if r.name == PROTOCOLS else r for r in own]
    return [*rows, *links, MIGRATES]
