"""An upgrade of Kafka has two rolls, and the way back is open until the second."""

from __future__ import annotations

from dataclasses import replace
from functools import cache

import pytest

from standfastctl.cluster.files.render import Artifact, FileSet, file_sets
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import MachineSeen, Registry, Snapshot, TopicsSeen
from standfastctl.cluster.plan import upgrade
from standfastctl.cluster.plan.plan import Plan, plan
from standfastctl.cluster.plan.refused import Refusal
from standfastctl.cluster.settings.protocol import PROTOCOL, is_older, newest
from standfastctl.cluster.status.notes import upgraded
from tests.unit.cluster.plan.plan_base import archives
from tests.unit.verify_base import ARTIFACTS, lab, machine, set_seen

OLD, NEW = "3.8.1", "3.9.2"
Machines = dict[str, MachineSeen]


@cache
def asked(version: str, protocol: str = "") -> tuple[Cluster, dict[str, list[FileSet]]]:
    """The lab with an archive, the protocol named or not, and the sets of its brokers."""
    settings = {**lab().kafka.settings, **({PROTOCOL: protocol} if protocol else {})}
    cluster = replace(lab(), kafka=replace(lab().kafka, settings=settings), consumers={})
    return cluster, {n: file_sets(cluster, h, archives(version)) for n, h in cluster.hosts.items()}


def running(version: str, protocol: str = "") -> Machines:
    """The lab's brokers, each well with that."""
    _, sets = asked(version, protocol)
    return {
        name: replace(machine(name, meta_properties={}), sets={s.service: set_seen(s) for s in of})
        for name, of in sets.items()
    }


def planned(there: Machines, version: str, protocol: str = "") -> Plan:
    cluster, sets = asked(version, protocol)
    return plan(cluster, sets, Snapshot(0.0, {}, Registry(), {}, TopicsSeen(), there), [])


def refused(there: Machines, version: str, protocol: str = "") -> list[Refusal]:
    return [r for r in planned(there, version, protocol).refused if r.what == PROTOCOL]


def test_a_new_kafka_that_would_raise_the_protocol_at_once_is_refused_with_what_to_write() -> None:
    (found,) = refused(running(OLD), NEW)
    assert (found.old, found.new, found.hosts) == ("3.8", "3.9", tuple(lab().hosts))
    assert "Kafka 3.8.1 does not know it yet" in found.why
    assert 'inter.broker.protocol.version: "3.8" under kafka.settings' in found.instead


def test_the_first_roll_brings_the_new_kafka_with_the_old_protocol() -> None:
    found = planned(running(OLD), NEW, "3.8")
    assert found.refused == ()
    (step,) = [step for step in found.steps if step.service == "kafka"]
    assert step.kind == "restart"
    changed = {change.file: change.what for change in step.changes}
    assert "kafka/3.8.1-0123456789ab/libs/*" in changed["kafka.service"].split(" -> ")[-2]
    assert "server.properties" not in changed


def test_the_protocol_is_not_raised_before_every_broker_has_the_new_kafka() -> None:
    there = running(NEW, "3.8") | {"kafka3": running(OLD)["kafka3"]}
    (found,) = refused(there, NEW)
    assert found.hosts == ("kafka3",)


def test_the_protocol_is_not_raised_while_a_broker_is_down_that_may_have_the_old_kafka() -> None:
    there = running(NEW, "3.8")
    del there["kafka2"]
    (found,) = refused(there, NEW)
    assert found.hosts == ("kafka2",)
    assert "could not be queried" in found.why
    assert refused(there, NEW, "3.8") == []


def test_between_the_rolls_the_way_back_is_open_and_the_second_closes_it() -> None:
    there = running(NEW, "3.8")
    stands = (
        "the brokers run Kafka 3.9.2 with protocol 3.8: a downgrade to Kafka 3.8 is still possible"
    )
    assert planned(there, NEW, "3.8").notes == (stands,)
    found = planned(there, NEW)
    assert found.notes == (f"{stands}; the next roll finalizes the upgrade",)
    (change,) = [c for step in found.steps for c in step.changes]
    assert change.what == f"{PROTOCOL}: 3.8 -> 3.9"
    assert not found.refused
    assert planned(there, OLD).refused == ()
    assert "kafka/3.9.2-" in planned(there, OLD).steps[0].changes[0].what


def test_once_the_protocol_is_raised_no_older_kafka_comes_back() -> None:
    for protocol in ("", "3.8"):
        (found,) = refused(running(NEW), OLD, protocol)
        assert (found.old, found.new) == ("3.9", "3.8")
        assert "an older Kafka may not be able to read" in found.why
    assert refused(running(NEW), "3.9.1") == []
    assert planned(running(NEW), NEW).notes == ()


def test_a_broker_whose_kafka_is_unknown_is_given_no_newer_protocol() -> None:
    """Its set is of an older Standfast, whose archives' folders had no version."""
    there = running(NEW, "3.8")
    unknown = replace(ARTIFACTS, kafka=Artifact("/opt/standfast/kafka/0123456789ab"))
    cluster, _ = asked(NEW, "3.8")
    sets = file_sets(cluster, cluster.hosts["kafka1"], unknown)
    there["kafka1"] = replace(there["kafka1"], sets={s.service: set_seen(s) for s in sets})
    (found,) = refused(there, NEW)
    assert found.hosts == ("kafka1",)


def test_the_status_says_where_an_upgrade_stands_and_how_it_ends() -> None:
    def noted(there: Machines) -> list[str]:
        seen = Snapshot(0.0, {}, Registry(), {}, TopicsSeen(), there)
        return [f"{cause.what}; {cause.do}" for cause in upgraded(seen)]

    (found,) = noted(running(NEW, "3.8"))
    assert found.startswith("the brokers run Kafka 3.9.2 with protocol 3.8")
    assert "remove inter.broker.protocol.version" in found
    assert noted(running(NEW)) == noted(running(OLD)) == noted({}) == []


def test_half_way_both_versions_are_named() -> None:
    there = running(OLD) | {"kafka1": running(NEW, "3.8")["kafka1"]}
    assert "run Kafka 3.8.1 and 3.9.2 with protocol 3.8" in upgrade.stands(there.values())


@pytest.mark.parametrize(
    ("one", "other", "older"),
    [
        ("3.8", "3.9", True),
        ("3.9", "3.8", False),
        ("3.9", "3.10", True),
        ("3.9-IV0", "3.9", False),
        ("3.9", "3.9-IV0", False),
        ("3.7-IV0", "3.7", True),
        ("0.11.0", "1.0", True),
    ],
)
def test_protocols_have_an_order(one: str, other: str, older: bool) -> None:
    assert is_older(one, other) is older


def test_a_kafka_knows_the_protocol_of_its_release() -> None:
    assert (newest("3.8.1"), newest("3.10.0"), newest("")) == ("3.8", "3.10", "3.9")
