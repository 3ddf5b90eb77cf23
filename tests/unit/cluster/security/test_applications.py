"""Prefixes, groups, observers and an application's own topics: from the entry to the repair."""

from __future__ import annotations

from dataclasses import asdict, astuple, replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from standfastctl.cluster.files.render import FileSet, file_sets
from standfastctl.cluster.health.created import REPAIR, weak
from standfastctl.cluster.model import Application, Cluster
from standfastctl.cluster.observed.seen import Partition, TopicSeen, TopicsSeen
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.plan import consent, left_alone
from standfastctl.cluster.plan.deployed import parsed
from standfastctl.cluster.plan.plan import plan as planned
from standfastctl.cluster.recovery.access import with_access
from standfastctl.cluster.roll import gates
from standfastctl.cluster.security.grants import grants
from standfastctl.cluster.status.verdict import verdict
from standfastctl.tasks.plan.topics import differences
from standfastd.probe import topic_faults
from standfastd.probe.cluster_alarms import Seen, States
from standfastd.servers import local
from standfastd.topics import plan, repair
from tests.unit import snapshots_base as captured
from tests.unit.inventory_base import loaded
from tests.unit.verify_base import ARTIFACTS

ENTRIES = """
consumers: {mine: REMOVED}
sinks: {warehouse: {password_file: secret}}
applications:
  counts: {reads: [trades], writes: [agg-*], creates: [counts-*], transactional: counts-}
  report: {reads: [agg-*, counts-public], groups: [report-*]}
  lag: {observes: [agg-eu-*]}
  all: {observes: ["*"]}
"""
MIN_ISR = "min.insync.replicas"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Cluster:
    (root := tmp_path_factory.mktemp("applications")).joinpath("secret").write_text("hunter2")
    return loaded(root, ENTRIES)


def rendered(cluster: Cluster) -> list[FileSet]:
    return file_sets(cluster, cluster.hosts["kafka1"], ARTIFACTS)


def text(cluster: Cluster, service: str) -> str:
    return next(s for s in rendered(cluster) if s.service == service).files[f"{service}.toml"]


def may(cluster: Cluster, name: str) -> set[str]:
    mine = (g for g in grants(cluster) if g.principal.startswith(f"User:CN={name},"))
    return {f"{g.operation} {g.kind} {g.name}" for g in mine}


def test_an_application_manages_its_own_topics_but_not_their_settings(cluster: Cluster) -> None:
    own = {one.split()[0] for one in may(cluster, "counts") if one.endswith("topic counts-…")}
    assert own == {"create", "read", "write", "delete", "describe_configs"}
    assert {"write topic agg-…", "read group counts"} < may(cluster, "counts")
    assert {"read group report", "read group report-…"} < may(cluster, "report")


def test_an_observer_sees_the_groups_of_its_topics_and_reads_nothing(cluster: Cluster) -> None:
    assert may(cluster, "lag") == {
        "describe topic agg-eu-…",
        "describe_configs topic agg-eu-…",
        "describe group report",
        "describe group report-…",
    }
    assert may(cluster, "all") == {
        "describe topic *",
        "describe_configs topic *",
        "describe group *",
    }


def test_a_restore_writes_prefixes_and_wildcards_where_kafka_reads_them(cluster: Cluster) -> None:
    nodes = with_access({}, cluster, {}, b"salt")
    own = nodes["/kafka-acl-extended/prefixed/Topic/counts-"]["acls"]
    assert {one["operation"] for one in own} == {
        "Create",
        "Read",
        "Write",
        "Delete",
        "DescribeConfigs",
    }
    assert [one["operation"] for one in nodes["/kafka-acl/Group/*"]["acls"]] == ["Describe"]


def topic(name: str, *replicas: int, **own: str) -> TopicSeen:
    own = {key.replace("_", "."): value for key, value in own.items()}
    return TopicSeen(
        name, (Partition(replicas[0], replicas, replicas),), {MIN_ISR: "2", **own}, own
    )


def answer(*topics: TopicSeen) -> dict[str, Any]:
    """As `standfast ask` tells of them."""
    return {
        t.name: {"partitions": [*map(astuple, t.partitions)], "settings": t.settings, "own": t.own}
        for t in topics
    }


@pytest.mark.parametrize(
    ("made", "fault"),
    [
        (topic("counts-a", 1, 2, 3, cleanup_policy="compact", min_insync_replicas="2"), ""),
        (topic("stranger", 1), ""),
        (topic("counts-a", 1, 2), "replicas=2"),
        (topic("counts-a", 1, 2, 0), "unknown brokers=0"),
        (topic("counts-a", 1, 2, 3, min_insync_replicas="1"), f"{MIN_ISR}=1"),
        (topic("counts-a", 1, 2, 3, min_insync_replicas="3"), f"{MIN_ISR}=3"),
        (topic("counts-a", 1, 2, 3, flush_messages="9"), "flush.messages=9"),
        (
            topic("counts-a", 1, 2, 3, unclean_leader_election_enable="TRUE"),
            "unclean.leader.election.enable=TRUE",
        ),
    ],
)
def test_status_deploy_and_probe_agree_on_what_is_unsafe(
    cluster: Cluster, tmp_path: Path, made: TopicSeen, fault: str
) -> None:
    seen = TopicsSeen({made.name: made})
    assert weak(cluster, seen) == ({made.name: [fault]} if fault else {})
    changes = [c for c in differences(rendered(cluster), seen) if c.kind == repair.REPAIR]
    assert [f"{c.what}={c.found}" for c in changes] == [fault] * bool(fault)
    (file := tmp_path / "probe.toml").write_text(text(cluster, "probe"))
    found = topic_faults.weak(
        local.read(file).created, (1, 2, 3), {"topics": {"topics": answer(made)}}
    )
    assert found == [f"{made.name} ({fault})"] * bool(fault)
    states, at = States(), Seen("kafka1", {"kafka1": "leader"}, weak=found)
    told = [word.cause for now in (0, 10) for word in states.take(at, now)]
    assert told == ["unsafe-topics"] * bool(fault)


def test_a_guardians_min_isr_is_not_the_applications_fault(cluster: Cluster) -> None:
    lowered = topic("counts-a", 1, 2, 3, min_insync_replicas="1")
    lowered = replace(lowered, partitions=(Partition(1, (1, 2, 3), (1,)),))
    assert weak(cluster, TopicsSeen({"counts-a": lowered}), ["counts-a"]) == {}
    desired = plan.parse(text(cluster, "topics"), "topics.toml")
    assert (
        topic_faults.weak(desired.created, (1, 2, 3), {"topics": {"topics": answer(lowered)}})
        is None
    )
    both = {"topics": {"topics": answer(lowered, topic("counts-b", 1))}}
    assert topic_faults.weak(desired.created, (1, 2, 3), both) == ["counts-b (replicas=1)"]
    changes = repair.differences(desired, {"counts-a": plan.Actual(((1, 2, 3),), lowered.own)})
    assert [change.topic for change in changes] == ["counts-a", repair.TRANSACTIONS]

    def possible(*alive: int) -> list[plan.Change]:
        one = SimpleNamespace(
            partitions={0: SimpleNamespace(leader=1, replicas=[1, 2, 3], isrs=alive)}
        )
        metadata = SimpleNamespace(brokers=dict.fromkeys(alive), topics={"counts-a": one})
        return repair.possible(desired, changes, metadata)

    assert possible(1) == possible(1, 2) == []
    assert possible(1, 2, 3) == changes


def test_new_replicas_join_the_old_ones_on_other_racks_and_idle_brokers() -> None:
    replicas = {("own", 0): [1], ("own", 1): [4, 3, 1], ("trades", 0): [3, 2]}
    racks = {1: "a", 2: "a", 3: "b", 4: "c", 5: "b"}
    assert dict(repair.filled(replicas, {"own"}, 3, racks)) == {("own", 0): [1, 5, 4]}
    assert dict(repair.filled(replicas, {"own"}, 3, {1: "", 2: ""})) == {("own", 0): [1, 2]}
    assert dict(repair.filled({("own", 0): [0, 1, 3]}, {"own"}, 3, racks, {0})) == {
        ("own", 0): [1, 3, 4]
    }


def test_the_hosts_know_the_racks(cluster: Cluster) -> None:
    hosts = {name: replace(host, rack=f"of-{name}") for name, host in cluster.hosts.items()}
    desired = plan.parse(text(replace(cluster, hosts=hosts), "topics"), "topics.toml")
    assert desired.racks == {1: "of-kafka1", 2: "of-kafka2", 3: "of-kafka3"}


def test_status_plan_and_the_gates_name_a_deploy_for_an_unsafe_topic() -> None:
    own = {"counts": Application("counts", creates=("counts-*",))}
    lab, answers = replace(captured.LAB, applications=own), captured.answers("healthy")
    answers["topics"]["topics"] |= answer(topic("counts-safe", 1, 2, 3))
    assert verdict(lab, snapshot(answers), {}, {}).state == "full"
    assert not [note for note in left_alone.notes(lab, snapshot(answers)) if "counts-" in note]
    answers["topics"]["topics"] |= answer(topic("counts-a", 1))
    seen = snapshot(answers)
    found = verdict(lab, seen, {}, {})
    assert found.state == "degraded"
    assert [(c.what, c.do) for c in found.causes if "counts-" in c.what] == [
        ("an application created an unsafe topic: counts-a (replicas=1)", REPAIR)
    ]
    assert [one.look for one in gates.replicas(lab, seen.topics)] == [REPAIR]
    change = plan.Change("counts-a", repair.REPAIR, "replicas", "3", "1")
    rows = planned(lab, captured.SETS, seen, [asdict(change)]).topics
    assert [row.what for row in rows] == ["counts-a: replicas: 1 -> 3"]


def test_a_prefix_over_topics_that_exist_needs_consent_once(cluster: Cluster) -> None:
    def needed(seen: TopicsSeen) -> list[str]:
        changes = [asdict(c) for c in differences(rendered(cluster), seen, brokers=True)]
        return [one.allow for one in consent.of_topics(cluster, {}, changes)]

    there = TopicsSeen({"counts-old": topic("counts-old", 1, 2, 3)})
    assert needed(TopicsSeen()) == []
    assert needed(there) == ["adopt:counts-*"]
    for who, names in (("CN=counts.2,O=test", []), ("CN=another,O=test", ["adopt:counts-*"])):
        earlier = frozenset({(f"User:{who}", "topic", "counts-…", "delete")})
        assert needed(replace(there, grants=earlier)) == names


def test_a_restore_needs_that_consent_too(cluster: Cluster) -> None:
    def needed(*lists: str) -> list[str]:
        return [one.allow for one in consent.of_restore(cluster, parsed(lists), {"counts-old": {}})]

    assert needed() == ["adopt:counts-*"]
    assert needed(text(cluster, "topics")) == []


def test_a_revoked_name_is_denied_as_a_certificate_and_as_a_user(tmp_path):
    cluster = loaded(tmp_path, "security: {authority: authority, revoked: [old]}")
    denied = {one.principal for one in grants(cluster) if one.operation == "not all"}
    assert denied == {"User:old", "User:CN=old,OU=applications,O=test"}


def test_collectors_that_share_a_sink_see_the_ids_of_each_others_topics(cluster: Cluster) -> None:
    (first,) = (one for one in cluster.collectors.values() if not cluster.in_parts(one.name))
    second = replace(first, name="second", topics=("orders",))
    both = replace(cluster, consumers={first.name: first, "second": second})
    seen = {g.name for g in grants(both) if "second" in g.principal and g.operation == "describe"}
    assert seen == {*first.topics, "second+control"}
