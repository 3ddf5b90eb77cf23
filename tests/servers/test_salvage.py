"""On real brokers: a gate keeps what an older leader lacks, and `salvage` sends it again."""

import json
import shutil
from contextlib import closing

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from standfast.__main__ import main
from standfast.host.on_disk import formatted
from standfast.host.on_disk.copies import Data
from standfast.host.quorum import kraft as quorum
from tests.servers import kraft
from tests.servers.ensemble import PATIENCE, eventually

ALONE = {"min.insync.replicas": "1", "transaction.state.log.min.isr": "1"}


def send(producer, *values):
    for value in values:
        producer.produce("trades", value, key=b"key", headers={"of": value})
    assert producer.flush(PATIENCE) == 0


def read(client):
    own = {"group.id": "none", "enable.auto.commit": False, "enable.partition.eof": True}
    with closing(Consumer({**client, **own})) as consumer:
        consumer.assign([TopicPartition("trades", 0, 0)])
        found = []
        while not (message := consumer.poll(PATIENCE)).error():
            assert (message.key(), message.headers()) == (b"key", [("of", message.value())])
            found.append(message.value().strip())
    return found


def test_what_an_older_leader_lacks_comes_back_once(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(quorum, "HOME", tmp_path / "none")
    cluster = kraft.cluster(1, 2, settings={**kraft.PATIENT, **ALONE})
    voters, first = ",".join(cluster.controllers.values()), cluster.brokers["kafka1"]
    client = {"bootstrap.servers": first, "log_level": "0"}
    with kraft.Servers(tmp_path) as servers:
        older, intact = servers.data("kafka1"), servers.data("kafka2")
        servers.start(cluster)
        admin = AdminClient(client)
        topic = NewTopic("trades", 1, replica_assignment=[[1, 2]])
        admin.create_topics([topic])["trades"].result(PATIENCE)
        plain = Producer({**client, "enable.idempotence": True, "compression.type": "zstd"})
        send(plain, b"early")
        shutil.copytree(older / "trades-0", tmp_path / "snapshot")
        send(plain, b"compressed" + 999 * b" ", b"late")
        trader = Producer({**client, "transactional.id": "trader"})
        trader.init_transactions(PATIENCE)
        ends = {b"committed": trader.commit_transaction, b"aborted": trader.abort_transaction}
        for value, end in {**ends, b"open": lambda _: None}.items():
            trader.begin_transaction()
            send(trader, value)
            end(PATIENCE)
        assert eventually(lambda: Data(intact).high("trades-0") > 1)

        for number in (2, 1):  # so that the older one is the last in sync
            servers.stop(f"broker-kafka{number}")
            host, _, port = cluster.brokers[f"kafka{number}"].partition(":")
            line = f"--broker-id {number} --host {host} --port {port} --deadline {PATIENCE}"
            assert main(["deregister", "--controllers", voters, *line.split()]) == 0
        shutil.rmtree(older / "trades-0")
        shutil.copytree(tmp_path / "snapshot", older / "trades-0")
        servers.broker(cluster, "kafka1", formatted=False)  # past its gate
        servers.wait("broker-kafka1")
        send(Producer(client), b"new")
        formatted.remember(intact, formatted.read(intact))
        line = f"--broker-id 2 --flush --data {intact} --aside {tmp_path}/damaged"
        assert main(["gate", "kafka", "--controllers", voters, *line.split()]) == 0
        assert (
            "alarm salvage: broker 2: its leader lacks trades-0 offsets 1 to 7"
            in capsys.readouterr().err
        )
        servers.broker(cluster, "kafka2", formatted=False)
        assert eventually(lambda: Data(intact).tail("trades-0") == Data(older).tail("trades-0"))
        assert read(client) == [b"early", b"new"]

        rows = []
        for _ in range(2):
            assert (
                main(["salvage", f"--brokers={first}", f"--data={intact}", "--send=trades-0"]) == 0
            )
            rows += json.loads(capsys.readouterr().out)["tails"]
        assert [(row["records"], row["open"], row["sent"]) for row in rows] == [(3, 1, True)]
        assert read(client) == [b"early", b"new", b"compressed", b"late", b"committed"]
