"""A rewind, its undo, a skip and a topic's deletion, each killed midway and resumed.

The tests go on from each other, in the order of this file.
"""

from __future__ import annotations

import json
import time
from collections import Counter

import pytest
import yaml
from confluent_kafka.admin import NewTopic

from standfastctl import connect, tasks
from standfastctl.cluster.files.layout import MOVES, STATE
from standfastctl.cluster.inventory.load import load
from standfastctl.demo import hosts
from standfastctl.demo.fab import Running, fab
from standfastctl.demo.wait import LONG, wait_until
from standfastctl.tasks.topics.log import opened
from tests.drills.common import staged, wait_for_the_lock, went_well
from tests.lab.common import processes, status
from tests.lab.states import anew

pytestmark = pytest.mark.lab("own", kraft="long", on="three")
AGES = range(115, 0, -10)  # minutes; each is a record's value
BACKDATED = {"message.timestamp.type": "CreateTime"}
MOVE = ("move-consumer", "noting")


@pytest.fixture(scope="module")
def own(cluster, tmp_path_factory):
    """New hosts that forbid topic deletion, and a handler that has read two hours of `orders`."""
    tree = yaml.safe_load(cluster.path.read_text())
    del tree["kafka"]["settings"], tree["sinks"]
    tree["topics"] = {"orders": {"partitions": 1, "settings": BACKDATED}, "dead": {"partitions": 1}}
    risk = {"setting": "topics.orders.settings.message.timestamp.type", "reason": "an hour at once"}
    tree["accept_risk"] = [risk]
    handler = {"handler": "noting:handle", "files": ["tests/drills/consumers/noting.py"]}
    tree["consumers"] = {"noting": handler | {"topics": ["orders"], "dead_letter": "dead"}}
    inventory = tmp_path_factory.mktemp("tasks") / "tasks.yml"
    inventory.write_text(yaml.safe_dump(tree, sort_keys=False))
    own = load(inventory)
    anew(cluster, inventory, bare=[])
    staged(inventory)
    connect.begin("testing")
    send(own, "orders", AGES)
    wait_until(lambda: position(own) == len(AGES), LONG, "the handler to catch up")
    return own


def send(cluster, topic, ages, value=""):
    producer = connect.producer(cluster, {"acks": "all", "enable.idempotence": "true"})
    for age in ages:
        producer.produce(topic, value or str(age), timestamp=int((time.time() - 60 * age) * 1000))
    assert producer.flush(LONG) == 0


def position(cluster):
    with opened(cluster, "noting") as log:
        return log.committed(["orders/0"]).get("orders/0")


def killed(cluster, at, *words):
    with Running(cluster.path, *words) as running:
        running.says(at, 3 * LONG)
        running.kill()
        print(running.text)
    wait_for_the_lock(cluster)


def ran(cluster, *words):
    done = went_well(fab(cluster.path, *words))
    print(f"{done.text}[{done.seconds:.0f} s]")
    return done.text


def handled(cluster):
    read = tasks.run_on(cluster, cluster.hosts, f"sh -c 'cat {STATE}/noting/seen; true'")
    return Counter(" ".join(tasks.all_of(read).values()).split())


def test_a_rewind_by_an_hour_and_its_undo(own):
    hosts.everywhere(own, own.hosts, f"touch {STATE}/noting/hold")
    killed(own, "waiting until the group is empty", *MOVE, "--since=1h")
    assert "standfastctl move-consumer noting" in status(own)[0]["next"]
    assert "resuming" in ran(own, *MOVE)
    wait_until(lambda: position(own) == AGES.index(25), LONG, "the handler to read again")
    killed(own, "waiting until the group is empty", *MOVE, "--undo")
    assert "resuming" in ran(own, *MOVE, "--undo")
    assert position(own) == len(AGES)
    assert handled(own) == {str(age): 1 + (25 < age < 60) for age in AGES}


def test_a_skip(own):
    send(own, "orders", [0], "odd")
    send(own, "orders", [0])
    assert "  odd\n" in ran(own, "records", "orders/0:12")
    killed(own, "saved the record", *MOVE, "--skip=orders/0:12")
    assert "it is a dead letter" in ran(own, *MOVE, "--skip=orders/0:12")
    wait_until(lambda: position(own) == len(AGES) + 2, LONG, "the handler to go on")
    assert (handled(own)["0"], handled(own)["25"]) == (1, 1)
    assert "standfast-dead-reason: skipped by" in ran(own, "records", "dead")
    saved = tasks.all_of(tasks.run_on(own, own.hosts, f"sh -c 'cat {MOVES}/noting.skipped-*'"))
    assert [json.loads(line)["value"] for line in saved.values()] == ["odd"] * len(own.hosts)


def test_a_topic_that_stops_every_roll_is_deleted_and_deletion_is_disabled_again(own):
    admin = connect.admin(own)
    admin.create_topics([NewTopic("old", 1, 1, config=BACKDATED)])["old"].result(LONG)
    send(own, "old", [5])
    assert "--discard" in fab(own.path, "delete-topic", "old").text
    brokers = {host: of["kafka.service"].pid for host, of in processes(own).items() if of}
    killed(own, "old is deleted", "delete-topic", "old", "--discard")
    ran(own, "delete-topic", "old", "--discard")
    assert "old" not in admin.list_topics(timeout=LONG).topics
    with pytest.raises(Exception, match="TOPIC_DELETION_DISABLED"):
        admin.delete_topics(["dead"])["dead"].result(LONG)
    assert {host: processes(own)[host]["kafka.service"].pid for host in brokers} == brokers
    ran(own, "plan")
