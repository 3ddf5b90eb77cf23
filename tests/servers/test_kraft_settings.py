"""Kafka 4 takes the settings that are rendered for KRaft, and the right server acts on each."""

from __future__ import annotations

import re
import socket
from collections.abc import Iterator
from pathlib import Path
from zipfile import ZipFile

import pytest
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from standfastctl.archives import jars, launchers, stamp
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.security import identities
from standfastctl.connect import authority
from tests.servers import kraft
from tests.servers.ensemble import PATIENCE, eventually


@pytest.fixture(scope="module")
def secured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    folder = tmp_path_factory.mktemp("kraft")
    own = {"delete.topic.enable": "false", "num.partitions": "2"}
    cluster = kraft.cluster(authority=folder / "authority", settings=own)
    with kraft.Servers(folder) as servers:
        servers.start(cluster)
        yield cluster


def admin(cluster: Cluster, identity: identities.Identity, folder: Path) -> AdminClient:
    authority.write(folder, authority.of(cluster).files(identity))
    own = str(folder / identities.OWN)
    tls = {"ssl.ca.location": str(folder / identities.SERVERS), "ssl.key.location": own}
    tls |= {"ssl.certificate.location": own, "security.protocol": "SSL", "log_level": "0"}
    return AdminClient({"bootstrap.servers": cluster.bootstrap, **tls})


def refusal(futures) -> int:
    with pytest.raises(KafkaException) as raised:
        next(iter(futures.values())).result(PATIENCE)
    return raised.value.args[0].code()


def test_every_launcher_has_its_class():
    held = set()
    for jar in jars.fetch("kafka4", jars.read_lock(), stamp.CACHE).glob("kafka*.jar"):
        with ZipFile(jar) as opened:
            held |= set(opened.namelist())
    assert {f"{main.replace('.', '/')}.class" for main in launchers.KAFKA4.values()} <= held


def test_the_controller_creates_and_keeps_topics_as_the_brokers_settings_say(secured, tmp_path):
    client = admin(secured, identities.operator(secured), tmp_path / "operator")
    client.create_topics([NewTopic("kept")])["kept"].result(PATIENCE)
    kraft.until(lambda: "kept" not in client.list_topics(timeout=PATIENCE).topics)
    assert len(client.list_topics(timeout=PATIENCE).topics["kept"].partitions) == 2
    assert refusal(client.delete_topics(["kept"])) == KafkaError.TOPIC_DELETION_DISABLED


def test_the_controller_denies_what_a_broker_forwards_for_an_application(secured, tmp_path):
    client = admin(secured, identities.application(secured, "feed"), tmp_path / "feed")
    assert refusal(client.create_topics([NewTopic("own")])) == KafkaError.TOPIC_AUTHORIZATION_FAILED


@pytest.mark.drill
def test_a_broker_gives_a_slow_tls_handshake_more_time(tmp_path):
    cluster = kraft.cluster(authority=tmp_path / "authority", settings={}, number=1)
    address, port = cluster.voter_addresses["kafka1"].split(":")

    def impatient() -> str:
        log = (tmp_path / "broker-kafka1/out").read_text()
        waits = re.findall(r"connection setup timeout. The timeout value is (\d+) ms", log)
        return "" if any(int(ms) > 1500 for ms in waits) else f"it gave up after {waits} ms"

    # In the controller's place, the kernel accepts each connection and nobody answers.
    with kraft.Servers(tmp_path) as servers, socket.create_server((address, int(port))):
        servers.broker(cluster, "kafka1")
        kraft.until(impatient)


@pytest.mark.drill
def test_a_controller_gives_slow_voters_a_second_to_answer(tmp_path):
    """With less, controllers that are short of CPU may not finish an election."""
    cluster = kraft.cluster(controllers=3, settings={}, number=2)

    def waits() -> list[int]:
        log = (tmp_path / "kafka1/out").read_text()
        return [int(ms) for ms in re.findall(r"to Prospective.*?electionTimeoutMs=(\d+)", log)]

    with kraft.Servers(tmp_path) as servers:
        servers.controller(cluster, "kafka1")
        assert eventually(waits), "it asks for no votes"
    assert min(waits()) >= 1000
