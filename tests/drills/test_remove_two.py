"""Two dead brokers of five are removed during the last stand."""

import pytest
import yaml

from drills.ground import Ground
from standfastctl.cluster.inventory.load import load
from standfastctl.demo.fab import fab
from standfastctl.demo.stream import Stream
from tests.drills.common import (
    follow,
    no_limit_is_left,
    nothing_is_lost,
    replicas,
    staged,
    went_well,
)
from tests.lab.common import until
from tests.lab.states import anew

pytestmark = pytest.mark.lab("own", kraft="long", on="five")
DEAD = ("kafka4", "kafka5")


@pytest.fixture
def inventory(cluster, tmp_path):
    """The lab, deployed with no vote on the last two hosts."""
    tree, path = yaml.safe_load(cluster.path.read_text()), tmp_path / "five.yml"
    for name in DEAD:
        tree["hosts"][name] = {key: tree["hosts"][name][key] for key in ("address", "broker_id")}
    path.write_text(yaml.safe_dump(tree, sort_keys=False))
    anew(cluster, path, bare=[])
    staged(path)
    return path


def forget(inventory, host):
    tree = yaml.safe_load(inventory.read_text())
    del tree["hosts"][host]
    inventory.write_text(yaml.safe_dump(tree, sort_keys=False))


def test_two_dead_brokers_are_removed(inventory, lab, tmp_path):
    five = load(inventory)
    with Stream(five, tmp_path, name="two", rate=100) as stream:
        ground = Ground(five, lab, stream, tmp_path / "faults.jsonl", print)
        stream.start()
        stream.flows()
        ground.kill(*DEAD)
        until(five, "last stand")
        stream.flows()
        for host, options in (("kafka4", ["--without=kafka5"]), ("kafka5", [])):
            went_well(fab(inventory, "remove", host, *options))
            assert {frozenset(of) for of in replicas(five).values()} == {frozenset({1, 2, 3})}
            forget(inventory, host)
            for words in (["deploy", "--yes"], ["roll"], ["refill"]):
                went_well(fab(inventory, *words, *options))
        went_well(fab(inventory, "verify"))
        follow(stream, inventory)
        until(stream.cluster, "full")
        no_limit_is_left(stream.cluster)
        nothing_is_lost(ground)
