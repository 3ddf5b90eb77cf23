"""An external listener serves a client behind a real NAT.

The tests run in order on one lab of their own.
"""

from __future__ import annotations

import json
import subprocess
import sys
import uuid
from pathlib import Path

import pytest
import yaml

from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.security import identities
from standfastctl.connect import authority
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import fab, roll
from standfastctl.lab import nat
from standfastctl.lab.machine import Lab
from tests.drills.common import loaded, nothing_is_lost, staged, went_well
from tests.lab.common import Figure, inventory_with
from tests.lab.states import anew

pytestmark = pytest.mark.lab("own", zookeeper="long")
# Two hosts share a name; the third has an address, and another port than its listener.
EXTERNAL = {
    "kafka1": "kafka.outside.test:19091",
    "kafka2": "kafka.outside.test:19092",
    "kafka3": "198.19.1.13:9092",
}
# argv: bootstrap, the identity's folder, a mark. Writes the mark to every partition, reads it back.
CLIENT = """
import json, sys
from confluent_kafka import Consumer, Producer, TopicPartition

bootstrap, folder, mark = sys.argv[1:]
settings = {
    "bootstrap.servers": bootstrap, "security.protocol": "ssl",
    "ssl.ca.location": f"{folder}/ca.crt", "ssl.endpoint.identification.algorithm": "https",
    "ssl.key.location": f"{folder}/identity.pem",
    "ssl.certificate.location": f"{folder}/identity.pem",
}
producer, stored, denied = Producer({**settings, "enable.idempotence": True}), [], []
known = producer.list_topics("visits", 30)
for n in known.topics["visits"].partitions:
    producer.produce("visits", mark, partition=n, on_delivery=lambda e, m: e or stored.append(m))
producer.flush(30)
producer.produce("trades", mark, on_delivery=lambda error, _: denied.append(error.name()))
producer.flush(30)
consumer = Consumer({**settings, "group.id": "partner", "enable.auto.commit": False})
consumer.assign([TopicPartition("visits", one.partition(), one.offset()) for one in stored])
read = [one for one in consumer.consume(len(stored), 30) if one.value() == mark.encode()]
consumer.commit(asynchronous=False)
consumer.close()
brokers = sorted(f"{one.host}:{one.port}" for one in known.brokers.values())
print(json.dumps({"brokers": brokers, "read": len(read), "denied": denied}))
"""


@pytest.fixture(scope="module")
def cluster(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Cluster:
    """The lab's three hosts, deployed without a second network."""
    tree = yaml.safe_load(cluster.path.read_text())
    for key in ("witnesses", "databases", "monitors", "producers", "hardened"):
        tree.pop(key, None)
    tree["sinks"].pop("warehouse", None)
    tree["consumers"] = {"collector": tree["consumers"]["collector"]}
    tree["topics"]["visits"] = {"partitions": 3}
    tree["applications"] = {"partner": {"reads": ["visits"], "writes": ["visits"]}}
    inventory = tmp_path_factory.mktemp("inside") / "networks.yml"
    inventory.write_text(yaml.safe_dump(tree, sort_keys=False))
    anew(cluster, inventory, bare=["kafka2"])
    staged(inventory)
    return load(inventory)


@pytest.fixture(scope="module")
def exposed(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Cluster:
    """The same cluster with a second network, whose NAT is built."""
    gateway = str(nat.gateway(Lab.load(cluster.path).plan))
    changes: dict[str, object] = {f"hosts__{n}__external": at for n, at in EXTERNAL.items()}
    changes["hosts__kafka1__names"] = ["one.inside.test", "first.inside.test"]
    changes["firewall__external"] = [gateway]
    changes["firewall__also"] = {"vrrp": [gateway], "8000-8010/udp": [gateway]}
    inventory = inventory_with(cluster, tmp_path_factory.mktemp("exposed"), **changes)
    nat.build(Lab.load(inventory).plan)
    return load(inventory)


def behind_nat(cluster: Cluster, program: str, *words: str) -> str:
    command = nat.command(Lab.load(cluster.path).plan, sys.executable, "-c", program, *words)
    done = subprocess.run(command, capture_output=True, text=True, timeout=180)
    assert done.returncode == 0, done.stderr
    return done.stdout


def serves_the_second_network(cluster: Cluster) -> None:
    folder = authority.load(cluster).kept(identities.application(cluster, "partner"))
    said = behind_nat(cluster, CLIENT, EXTERNAL["kafka1"], str(folder), uuid.uuid4().hex)
    assert json.loads(said) == {
        "brokers": sorted(EXTERNAL.values()),
        "read": 3,
        "denied": ["TOPIC_AUTHORIZATION_FAILED"],
    }


def verified(cluster: Cluster, *words: str) -> dict[str, set[str]]:
    """The outcomes of each check."""
    text = fab(cluster.path, "verify", "--json", *words).text
    found: dict[str, set[str]] = {}
    for result in json.JSONDecoder().raw_decode(text, text.index("[\n"))[0]:
        found.setdefault(result["check"], set()).add(result["outcome"])
    return found


def test_it_is_added_by_a_deploy_and_a_roll_under_a_load(
    cluster: Cluster, exposed: Cluster, tmp_path: Path, figure: Figure
) -> None:
    planned = " ".join(fab(exposed.path, "plan").text.split())
    assert "should be 198.18.0.11, one.inside.test, first.inside.test, kafka.outside" in planned
    before = verified(exposed, "-k", "names or advertises")
    assert before["presents the inventory's names"] == {"failed"}
    assert before["external listener, asked from inside"] == {"failed"}
    with loaded(cluster, Lab.load(cluster.path), tmp_path) as ground:
        staged(exposed.path)
        done = went_well(roll(exposed.path))
        nothing_is_lost(ground)
    figure("the roll that adds the external listener", done.seconds)
    serves_the_second_network(exposed)
    went_well(fab(exposed.path, "plan"))


def test_verify_passes_and_says_what_it_could_not_check(exposed: Cluster) -> None:
    found = verified(exposed)
    assert [check for check, outcomes in found.items() if "failed" in outcomes] == []
    assert found["external listener, asked from inside"] == {"passed"}
    assert found["external address leads to its broker"] == {"skipped"}


def test_a_renewal_keeps_the_names(exposed: Cluster) -> None:
    went_well(fab(exposed.path, "renew", "--identity", "kafka"))
    serves_the_second_network(exposed)


def test_it_is_not_removed_under_a_connected_client(cluster: Cluster, exposed: Cluster) -> None:
    plan = Lab.load(exposed.path).plan
    stays = "import socket; own = socket.create_connection(('198.19.1.13', 9092)); print(); input()"
    command = nat.command(plan, sys.executable, "-c", stays)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        assert client.stdout and client.stdout.readline()
        refused = deploy(cluster.path)
        client.communicate(b"\n", timeout=30)
    assert (refused.code, f"peer:{nat.gateway(plan)}" in refused.text) == (1, True), refused.text
