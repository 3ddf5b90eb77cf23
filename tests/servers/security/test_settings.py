"""Java, librdkafka and kcat with a copy of the folder of `standfastctl identity`."""

from __future__ import annotations

import json
import re
import shutil
import socket
import time
from dataclasses import replace

import pytest
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient

from standfastctl.cluster.model import Application, Topic
from standfastctl.connect import authority
from standfastctl.demo.wait import wait_until
from standfastctl.tasks.identity import handout
from standfastctl.tasks.identity.settings import LIBRDKAFKA
from tests import needs
from tests.drills.programs import TOPIC, Programs, assert_counted_once, kafka_4, with_stores
from tests.servers.security.conftest import PATIENCE, QUICK, converge, serve
from tests.unit.inventory_base import loaded

ODD = """ä€😀 "quoted" \\n = # ${x} ;"""  # a password
OWN_TOPICS = ("words", "totals", "notes", "letters", "orders")
MAX_BLOCK = 60  # seconds; Kafka's default of max.block.ms


def copies(cluster, to):
    """Copy each application's folder elsewhere; `stores` is billing with its PKCS12 stores."""
    for name in cluster.applications:
        shutil.move(handout.write(cluster, name, stores=True), to)
    with_stores(shutil.copytree(to / "billing", to / "stores"))


def settings(folder):
    return json.loads((folder / LIBRDKAFKA).read_text())


def test_librdkafka_accepts_the_files(tmp_path, capfd):
    """Without a broker: the clients are left waiting at a socket that never answers."""
    both = "{reads: [trades], writes: [trades]"
    cluster = loaded(
        tmp_path, f"applications: {{billing: {both}}}, old: {both}, password_file: secret}}}}"
    )
    cluster.password_files["old"].write_text(ODD)
    authority.of(cluster)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        host, port = replace(cluster.hosts["kafka1"], address="127.0.0.1"), silent.getsockname()[1]
        ports = replace(cluster.ports, kafka=port, kafka_passwords=port)
        copies(replace(cluster, hosts={host.name: host}, ports=ports), tmp_path)
        for of in (settings(tmp_path / name) for name in cluster.applications):
            AdminClient(of["admin"]), Producer(of["producer"]), Consumer(of["consumer"]).close()
        assert "CONFWARN" not in capfd.readouterr().err


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    """A broker of this file's own: its servers and its cluster."""
    folder = tmp_path_factory.mktemp("settings")
    (odd := folder / "odd").write_text(ODD)
    applications = [
        Application("billing", ("words", "letters"), ("totals", "letters"), transactional="bill-"),
        Application("odd", ("notes",), ("notes",), password_file=odd),
        Application("shop", ("orders",), ("orders",)),
        Application(
            "counts", ("totals",), ("words",), transactional="counts-", creates=("counts-*",)
        ),
    ]
    for servers, cluster in serve(folder, QUICK, number=3):
        topics = {name: Topic(name, 1, 1) for name in OWN_TOPICS}
        ours = replace(
            cluster, topics=cluster.topics | topics, applications={a.name: a for a in applications}
        )
        converge(ours, folder)
        yield servers, ours


@pytest.fixture(scope="module")
def programs(served, tmp_path_factory):
    """The folders of that broker's applications."""
    needs.programs(kcat="kcat")
    copies(served[1], elsewhere := tmp_path_factory.mktemp("elsewhere"))
    return Programs(elsewhere, kafka_4())


@pytest.mark.drill
@pytest.mark.parametrize(("name", "topic"), [("billing", "letters"), ("odd", "notes")])
def test_every_client_writes_and_reads_with_a_certificate_or_a_password(programs, name, topic):
    assert programs.kcat(name, "-P", "-t", topic, "-K:", text="a:kcat\n").returncode == 0
    of = settings(programs.folder / name)
    producer = Producer(of["producer"])
    producer.produce(topic, b"python", b"b")
    assert producer.flush(PATIENCE) == 0
    answers = programs.java(f"{name} write {topic} 1", f"{name} write trades.dead-letter 1")
    assert answers == ["1", TOPIC]
    assert programs.kcat(name, "-C", "-t", topic, "-e").stdout == "kcat\npython\nword0\n"

    # The group's members go on from each other's commits.
    assert programs.kcat(name, "-G", name, "-c1", topic).stdout == "kcat\n"
    consumer = Consumer(of["consumer"])
    consumer.subscribe([topic])
    assert wait_until(lambda: consumer.poll(1), PATIENCE, "a record").value() == b"python"
    consumer.commit(asynchronous=False)
    consumer.close()
    assert programs.java(f"{name} read {topic} 1") == ["0:word0"]


@pytest.mark.drill
def test_librdkafka_needs_only_an_id_for_transactions(programs):
    producer = Producer(
        settings(programs.folder / "billing")["producer"] | {"transactional.id": "bill-1"}
    )
    producer.init_transactions(PATIENCE)
    producer.begin_transaction()
    producer.produce("words", b"aborted")
    producer.flush(PATIENCE)
    producer.abort_transaction(PATIENCE)


@pytest.mark.drill
def test_streams_counts_what_a_client_with_the_stores_wrote(programs):
    with programs.counting("counts", "words", "totals"):
        written, totals = programs.java(
            "stores write words 50 transactional.id=bill-2", "stores read totals 50"
        )
    assert written == "50"
    assert_counted_once(totals, 50)
    streams = (programs.folder / "Counts.log").read_text()  # each client logs its settings
    assert set(re.findall(r"\tmax\.block\.ms = (\d+)", streams)) == {f"{MAX_BLOCK}000"}


@pytest.mark.drill
def test_javas_producer_fails_no_record_in_a_long_outage(served, programs):
    servers, cluster = served
    (host,) = cluster.hosts
    with programs.living("shop", "orders", 10) as java:
        first = ("shop", "-C", "-t", "orders", "-c1", "-e")
        wait_until(lambda: programs.kcat(*first).stdout, PATIENCE, "a record")
        servers.stop(f"broker-{host}")
        time.sleep(MAX_BLOCK + 10)
        servers.broker(cluster, host)
        sent, acknowledged, _, log, _ = java.communicate("end\n", 3 * PATIENCE)[0].splitlines()
    assert acknowledged == sent
    assert log.split() == [str(number) for number in range(int(sent))]
