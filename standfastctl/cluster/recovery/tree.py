"""Rebuild ZooKeeper's tree from the brokers' disks and from a backup's tree. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from standfastctl.cluster.recovery.rebuild import (
    Disks,
    Known,
    Rebuilt,
    Settings,
    first_producer_id,
    rebuilt,
    unthrottled,
)

Nodes = dict[str, Any]  # contents by path
TOPICS, SETTINGS, CLUSTER = "/brokers/topics/", "/config/topics/", "/cluster/id"
PRODUCERS = "/latest_producer_id_block"
BLOCK = 1000  # producer ids that a broker takes at once
# Transient nodes: registrations, pending requests and notifications. A new ensemble numbers its
# notifications from 0, and a broker that has seen an old one skips every lower number.
MOMENTS = (
    "/zookeeper", "/brokers/ids", "/controller", "/controller_epoch", "/admin", "/config/changes",
    "/isr_change_notification", "/log_dir_event_notification", "/standfast/gates",
    "/kafka-acl-changes", "/kafka-acl-extended-changes", "/delegation_token/token_changes",
    "/standfast/disks",
)  # fmt: skip


@dataclass(frozen=True)
class Tree(Rebuilt):
    """`nodes` lacks only the cluster id, which lets the brokers start."""

    nodes: Nodes


def restored(
    before: Mapping[str, Any],
    copies: Disks,
    settings: Settings,
    replication: Mapping[str, int],
    now: float,
) -> Tree:
    """Build the tree from a backup's (`before`, or {}). `now` is in Unix seconds. For the other
    arguments see `rebuilt`.
    """
    made = rebuilt(_known(before), copies, settings, replication)
    gone = {f"{folder}{topic}" for topic in made.left_out for folder in (TOPICS, SETTINGS)}
    transient = tuple(f"{path}/" for path in (*MOMENTS, CLUSTER))  # older backups have some
    nodes = {
        path: _unthrottled(content)
        for path, content in before.items()
        if not (path in gone or f"{path}/".startswith(transient))
    }
    for name, topic in made.topics.items():
        for number, of in enumerate(topic.partitions):
            nodes[f"{TOPICS}{name}/partitions/{number}/state"] = {
                "version": 1, "controller_epoch": 0, "leader": -1, "leader_epoch": of.epoch,
                "isr": of.isr,
            }  # fmt: skip
        nodes[f"{TOPICS}{name}"] = {
            "version": 3,
            **({"topic_id": topic.id} if topic.id else {}),
            "partitions": {str(number): of.replicas for number, of in enumerate(topic.partitions)},
            "adding_replicas": {},
            "removing_replicas": {},
        }
        nodes[f"{SETTINGS}{name}"] = {"version": 1, "config": topic.config}
    end = first_producer_id(now)
    taken = {"block_start": str(end - BLOCK + 1), "block_end": str(end)}
    nodes[PRODUCERS] = {"version": 1, "broker": 0, **taken}
    return Tree(**vars(made), nodes=nodes)


def topic_configs(tree: Mapping[str, Any]) -> dict[str, Mapping[str, str]]:
    """Return the settings that a tree has on each topic."""
    paths = (path for path in tree if path.startswith(SETTINGS))
    return {path.removeprefix(SETTINGS): tree[path].get("config", {}) for path in paths}


def _known(tree: Mapping[str, Any]) -> dict[str, Known]:
    found = {}
    for path, topic in tree.items():
        if path.startswith(TOPICS):
            name, leaving = path.removeprefix(TOPICS), topic.get("removing_replicas", {})
            replicas = {
                int(number): [n for n in of if n not in leaving.get(number, [])]
                for number, of in topic.get("partitions", {}).items()
            }
            found[name] = Known(replicas, tree.get(f"{SETTINGS}{name}", {}).get("config"))
    return found


def _unthrottled(content: Any) -> Any:
    if not isinstance(content, dict) or "config" not in content:
        return content
    return {**content, "config": unthrottled(content["config"])}
