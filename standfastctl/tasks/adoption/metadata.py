"""What an adoption changes in the running cluster, and what it must leave as it was.

Settings are written into ZooKeeper as Kafka's own tools did, which every release understands, and
which also reaches the brokers' common defaults.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import Any, TypedDict

from standfast.common.formats import few
from standfast.supervision import turns
from standfastctl import connect, resume, tasks
from standfastctl.cluster.adoption.found import Found
from standfastctl.cluster.files.layout import ADOPTION
from standfastctl.cluster.health import servers as health
from standfastctl.cluster.migration import facts
from standfastctl.cluster.migration.facts import Facts
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import TopicSeen
from standfastctl.cluster.recovery.tree import SETTINGS
from standfastctl.cluster.settings.values import topic_values
from standfastctl.errors import RefusedError, RemoteError
from standfastctl.tasks import waiting
from standfastctl.tasks.adoption import survey
from standfastctl.tasks.backup import tree
from standfastctl.tasks.migration import compare
from standfastctl.tasks.reassignment.throttle import throttled
from standfastctl.tasks.replace import copies
from standfastctl.tasks.runner import Run
from standfastd.servers import ask_kafka, reassignments
from standfastd.servers.retention import released
from standfastd.topics.repair import filled

Configs = Mapping[str, Mapping[str, str]]  # by entity: "topics/trades", "brokers/<default>"
MIN_ISR = "min.insync.replicas"
INTERNAL = {MIN_ISR: str(health.INTERNAL_MIN_ISR), "unclean.leader.election.enable": "false"}


class Before(TypedDict):
    """The cluster before its adoption, as every machine keeps it. `pins` are what it then got."""

    protocol: str
    configs: Configs
    pins: Configs
    facts: Facts


def remember(cluster: Cluster, found: Found) -> Before:
    """Return what the way back and the comparison need."""
    configs = {
        path.removeprefix("/config/"): node["config"]
        for path, node in tree.without_hashes(found.nodes).items()
        if path.startswith((SETTINGS, "/config/brokers/"))
    }
    pins = {entity: _pins(cluster, entity) for entity in configs}
    return Before(protocol=found.protocol, configs=configs, pins=pins, facts=_facts(cluster))


def keep(cluster: Cluster, before: Before) -> None:
    """Leave it on every machine. Raises OSError."""
    command, content = compare.keeping(f"{ADOPTION}/before.json"), json.dumps(before).encode()
    tasks.all_of(connect.each(cluster.nodes, lambda n: tasks.feed(cluster, n, command, content)))


def _facts(cluster: Cluster) -> Facts:
    """Return the ids, the ends and the groups' positions. Replicas and settings change."""
    nodes, seen = tree.read(cluster.zookeeper_connect.split(",")), survey.topics(cluster)
    found = {
        name: value
        for name, value in facts.of_zookeeper(nodes).items()
        if name.endswith("its id") or not name.startswith(("topic ", "partition "))
    }
    ends = ask_kafka.end_offsets(list(seen.topics), cluster.bootstrap.split(",")).get("ends", {})
    for name, topic in seen.topics.items():
        for number in range(len(topic.partitions)):
            if (end := ends.get(name, {}).get(str(number))) is None:
                raise RemoteError(f"the end of {name}-{number} cannot be read: it has no leader")
            found[f"partition {name}-{number}: its end"] = end
    return found | {"the cluster id": nodes["/cluster/id"]["id"]} | compare.positions(cluster)


def same(run: Run, before: Before, accepted: bool) -> None:
    """Refuse to go on if an id has changed or an offset has fallen, unless that is `accepted`."""
    for _ in turns(compare.ANSWER, 1):  # a new leader or coordinator does not answer at once
        try:
            lost, unread = facts.lost(before["facts"], _facts(run.cluster)), None
        except RemoteError as error:
            unread = error
        if not (unread or lost):
            return
    if unread:
        raise unread
    what = "\n  ".join(["this differs from before:", *few(lost, compare.SHOWN, "\n").splitlines()])
    if not accepted:
        mine = f"if you or an application changed that: {resume.command(accept_differences=True)}"
        raise RefusedError(what, f"{mine}; otherwise standfastctl adopt --back")
    run.console.print(what)


def _configure(cluster: Cluster, change: Callable[[str, dict[str, str]], Any]) -> None:
    """Give each topic and broker the settings that `change` makes of its entity and its own."""
    with tree.session(cluster.zookeeper_connect.split(",")) as client:
        for kind in ("topics", "brokers"):
            for name in client.get_children_async(f"/config/{kind}").get(timeout=tree.ANSWER):
                path = f"/config/{kind}/{name}"
                data, stat = client.get_async(path).get(timeout=tree.ANSWER)
                node = json.loads(data)
                if (config := change(f"{kind}/{name}", node["config"])) == node["config"]:
                    continue
                told = json.dumps({"version": 2, "entity_path": f"{kind}/{name}"}).encode()
                both = client.transaction()
                both.set_data(path, json.dumps(node | {"config": config}).encode(), stat.version)
                both.create("/config/changes/config_change_", told, sequence=True)
                results = both.commit_async().get(timeout=tree.ANSWER)
                if any(isinstance(result, Exception) for result in results):
                    raise RemoteError(f"somebody changed the settings of {name} meanwhile")


def _pins(cluster: Cluster, entity: str) -> dict[str, str]:
    """Kafka goes on deleting until the probes can: only the last deploy holds the retention."""
    topic = cluster.topics.get(name := entity.removeprefix("topics/"))
    return released(topic_values(cluster, topic)) if topic else INTERNAL if name[:2] == "__" else {}


def pin(cluster: Cluster, min_isr: bool) -> None:
    """Set the inventory's values on each topic, so that no broker's default decides them. The
    `min_isr` can follow only when the replicas are there.
    """

    def change(entity: str, own: dict[str, str]) -> dict[str, str]:
        return own | {k: of for k, of in _pins(cluster, entity).items() if min_isr or k != MIN_ISR}

    _configure(cluster, change)


def unpin(cluster: Cluster, before: Before) -> None:
    """Undo `pin`. A value that was changed since stays: the old one could delete records."""

    def change(entity: str, own: dict[str, str]) -> dict[str, str]:
        ours = {
            key for key, value in before["pins"].get(entity, {}).items() if own.get(key) == value
        }
        old = {key: of for key, of in before["configs"].get(entity, {}).items() if key in ours}
        return {key: value for key, value in own.items() if key not in ours} | old

    _configure(cluster, change)


def drop_overrides(cluster: Cluster) -> None:
    """Remove the brokers' dynamic settings, which would win over their new files."""
    _configure(cluster, lambda entity, own: {} if entity.startswith("brokers/") else own)


def release(cluster: Cluster, before: Before) -> None:
    """Give the brokers their dynamic settings back, and let them delete: no probe does any more."""

    def change(entity: str, own: dict[str, str]) -> Mapping[str, str]:
        is_broker = entity.startswith("brokers/")
        return before["configs"].get(entity, own) if is_broker else released(own)

    _configure(cluster, change)


def compacted(cluster: Cluster) -> list[str]:
    """Return the compacted topics. `pin` has set each one's policy, and Kafka its own topics'."""
    nodes = tree.read(cluster.zookeeper_connect.split(","))
    own = {path: of["config"] for path, of in nodes.items() if path.startswith(SETTINGS)}
    found = (path for path, of in own.items() if "compact" in of.get("cleanup.policy", ""))
    return [path.removeprefix(SETTINGS) for path in found]


def delete(cluster: Cluster, path: str) -> None:
    """Delete a node of ZooKeeper's with all below it, if it is there."""
    with tree.session(cluster.zookeeper_connect.split(",")) as client:
        client.delete(path, recursive=True)


def replicate(run: Run, rate: int) -> None:
    """Add the replicas that the topics lack, at `rate` bytes a second, and wait for them."""
    cluster = run.cluster
    racks = {host.broker_id: host.rack for host in cluster.hosts.values()}

    def lacking(topics: Mapping[str, TopicSeen]) -> dict[tuple[str, int], list[int]]:
        now = {(n, i): p.replicas for n, of in topics.items() for i, p in enumerate(of.partitions)}
        counts = {n: cluster.topics[n].replication if n in cluster.topics else 3 for n in topics}
        return {
            place: to
            for count in set(counts.values())
            for place, to in filled(now, [n for n in topics if counts[n] == count], count, racks)
        }

    wanted = lacking(topics := survey.topics(cluster).topics)
    copied: dict[str, dict[int, Any]] = {}
    for name, topic in topics.items():  # with those that an interrupted run began
        for number, now in enumerate(topic.partitions):
            if to := set(wanted.get((name, number), now.replicas)) - set(now.isr):
                copied.setdefault(name, {})[number] = now.isr, to
    with throttled(cluster, copied, rate):
        if wanted:
            reassignments.begin(cluster.bootstrap.split(","), wanted)
        what = "the brokers to list the new replicas"
        waiting.until(lambda: few(lacking(survey.topics(cluster).topics)), run.wait, what)
        for host in cluster.hosts.values():
            copies.fill(cluster, run.console, host)
