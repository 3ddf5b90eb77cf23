"""What others left on a machine, found before a first deploy changes anything."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from standfastctl.cluster.model import Application, Cluster, Security
from standfastctl.cluster.observed import look_at
from standfastctl.cluster.observed.seen import FolderSeen, Listener, MachineSeen
from standfastctl.cluster.plan import occupied
from tests.unit.verify_base import lab, machine, sets

KAFKA = "/etc/systemd/system/kafka.service"
NOT_FOUND = {"LoadState": "not-found"}


def new(name: str = "kafka1", **changes: Any) -> MachineSeen:
    """A machine on which nothing of Standfast ever was."""
    units = {s.unit: NOT_FOUND for s in sets(name) if s.unit}
    bare: dict[str, Any] = {"sets": {}, "links": {}, "listeners": (), "meta_properties": {}}
    return machine(name, **{**bare, "units": units, "folders": {}, **changes})


def refused(**seen: MachineSeen) -> list[str]:
    return [str(r) for r in occupied.refusals(lab(), {name: sets(name) for name in seen}, seen)]


def test_a_new_machine_and_one_that_runs_are_refused_nothing() -> None:
    assert refused(kafka1=new(), kafka2=machine("kafka2"), witness1=new("witness1")) == []


def test_machines_may_differ_in_release_and_python() -> None:
    assert refused(kafka1=new(python="3.12"), kafka2=new("kafka2", release="")) == []


@pytest.mark.parametrize(("port", "adopting"), [(9092, True), (2181, True), (9140, False)])
def test_somebody_elses_server_is_not_adopted(port: int, adopting: bool) -> None:
    (said,) = refused(kafka1=new(listeners=(Listener("*", port, "java", 7),)))
    assert (occupied.ADOPTING in said) is adopting


def unit(load: str) -> dict[str, dict[str, str]]:
    return {**new().units, "kafka.service": {"LoadState": load}}


FOUND: dict[str, tuple[dict[str, Any], str]] = {
    "a unit made by hand": ({"units": unit("loaded")}, "kafka.service: not Standfast's -> Stand"),
    "a unit that is kept from starting": (
        {"units": unit("masked"), "links": {KAFKA: "/dev/null"}},
        "kafka.service: not Standfast's",
    ),
    "another program at a port": (
        {"listeners": (Listener("*", 9092, "java", 7),)},
        "*:9092: java -> kafka.service: another program listens there",
    ),
    "a link for a directory": (
        {"links": {"/var/lib/zookeeper": "/srv/zk"}},
        "/var/lib/zookeeper: a link to /srv/zk -> a directory",
    ),
    "a disk mounted one folder too deep": (
        {"folders": {"/var/lib/kafka/data/lost+found": FolderSeen("root", 0o700)}},
        "/var/lib/kafka/data: a disk's top",
    ),
}


@pytest.mark.parametrize("name", FOUND)
def test_what_a_first_deploy_would_take_over_is_refused(name: str) -> None:
    changes, sentence = FOUND[name]
    (said,) = refused(kafka1=new(**changes), kafka2=new("kafka2"))
    assert said.startswith(f"kafka1: {sentence}")


def test_a_program_at_the_port_for_passwords_is_refused_where_that_will_be_used() -> None:
    seen = {"kafka1": new(listeners=(Listener("*", 9094, "java", 7),))}
    old = {"old": Application("old", password_file=Path("secret"))}
    found = [
        occupied.refusals(cluster, {"kafka1": sets("kafka1")}, seen)
        for cluster in (lab(), replace(lab(), applications=old, security=Security(Path("a"))))
    ]
    assert found[0] == []
    assert str(found[1][0]).startswith("kafka1: *:9094: java -> kafka.service")


def test_a_program_at_the_external_port_is_refused_beside_a_broker_that_runs() -> None:
    hosts = {n: replace(h, external=f"{n}.example.com:19092") for n, h in lab().hosts.items()}
    cluster, running = replace(lab(), hosts=hosts), machine()
    port, own = cluster.ports.kafka_external, running.processes["kafka.service"].pid

    def said(cluster: Cluster, pid: int) -> list[str]:
        seen = replace(running, listeners=(Listener("*", port, "nginx", pid),))
        return [r.instead for r in occupied.refusals(cluster, {"kafka1": []}, {"kafka1": seen})]

    assert said(cluster, 7) == ["set another port in ports.kafka_external"]
    assert said(cluster, own) == said(lab(), 7) == []


def test_a_unit_of_ours_whose_set_is_lost_is_no_others() -> None:
    links = {KAFKA: "/etc/standfast/kafka/current/kafka.service"}
    assert refused(kafka1=new(units=unit("loaded"), links=links)) == []


def test_the_disk_of_another_cluster_is_named_and_not_those_that_served() -> None:
    other = {"cluster.id": "other"}
    strange = new("kafka3", meta_properties=other)
    (said,) = refused(
        kafka2=new("kafka2", meta_properties=other), kafka1=machine(), kafka3=machine("kafka3")
    )
    assert said.startswith("kafka2: cluster.id: other -> abc") and occupied.ADOPTING in said
    found = refused(kafka1=machine(), kafka2=new("kafka2", meta_properties=other), kafka3=strange)
    assert [line.split(":")[0] for line in found] == ["kafka2", "kafka3"]


def test_a_deploy_looks_at_all_of_it() -> None:
    asked = look_at.asked(lab().hosts["kafka1"], sets("kafka1"), disks=False)
    assert {KAFKA, "/var/lib/kafka", "/var/lib/zookeeper/log"} <= set(asked["links"])
    assert look_at.LOST in asked["folders"]
