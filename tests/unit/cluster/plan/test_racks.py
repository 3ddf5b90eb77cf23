"""With ZooKeeper, racks come or go before a cluster grows."""

from dataclasses import replace

import pytest

from standfastctl.cluster.plan.racks import refusals
from tests.unit.cluster.plan.test_refused import seen, with_setting
from tests.unit.verify_base import lab

THREE = ("kafka1", "kafka2", "kafka3")


def inventory(rack, new=False):
    hosts = dict(lab().hosts)
    if new:
        hosts["kafka4"] = replace(hosts["kafka3"], name="kafka4", broker_id=4, zookeeper_id=None)
    return replace(lab(), hosts={name: replace(host, rack=rack) for name, host in hosts.items()})


def machines(racked=()):
    found = {name: seen(name) for name in THREE}
    own = {n: with_setting(found[n], "kafka", "server.properties", "broker.rack=a") for n in racked}
    return found | own


@pytest.mark.parametrize(("rack", "racked", "old"), [("a", (), "none"), ("", THREE, "set")])
def test_a_new_broker_waits_for_the_roll_that_brings_or_removes_racks(rack, racked, old):
    four = inventory(rack, new=True)
    (found,) = refusals(four, machines(racked), [])
    assert (found.hosts, found.old) == (THREE, old)
    assert refusals(inventory(rack), machines(racked), [{"kind": "create"}]) == []
    assert refusals(four, machines(set(THREE) - set(racked)), []) == []
    assert refusals(replace(four, metadata="kraft"), machines(racked), []) == []


@pytest.mark.parametrize(("kind", "refused"), [("create", 1), ("partitions", 1), ("setting", 0)])
def test_half_way_through_that_roll_only_new_partitions_are_refused(kind, refused):
    assert len(refusals(inventory("a"), machines(["kafka1"]), [{"kind": kind}])) == refused


def test_a_first_deploy_and_a_replacement_are_not_refused():
    assert refusals(inventory("a"), {}, [{"kind": "create"}]) == []
    assert refusals(inventory("a"), {"kafka1": seen("kafka1")}, []) == []
