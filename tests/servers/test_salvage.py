"""On real brokers: a gate keeps what an older leader lacks, and `salvage` sends it again."""

import json
import shutil
from contextlib import closing

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from standfast.records import FEED_HEADER, SEQUENCE_HEADER
from standfastd.__main__ import main
from standfastd.on_disk import formatted
from standfastd.on_disk.copies import Data
from standfastd.probe.unfetched import log_ends
from standfastd.quorum import kraft as quorum
from standfastd.salvage import store
from standfastd.salvage.leader import Leader
from standfastd.salvage.unpack import records
from tests.servers import kraft
from tests.servers.ensemble import PATIENCE, eventually

ALONE = {"min.insync.replicas": "1", "transaction.state.log.min.isr": "1"}
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")  # in the order of their numbers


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
    cluster = kraft.cluster(
        1, 2, settings={**kraft.PATIENT, **ALONE, "log.cleaner.backoff.ms": "500"}
    )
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
        for broker in cluster.brokers.values():  # the follower too, and past an open transaction
            assert log_ends(broker, ["trades-0", "none-0"], PATIENCE) == {"trades-0": 8}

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
        assert [(row["records"], row["open"], row["sent"]) for row in rows] == [(3, 1, 3)]
        assert read(client) == [b"early", b"new", b"compressed", b"late", b"committed"]

        thinned_batches_come_back_whole(tmp_path / "other/data", client, first, capsys)


def thinned_batches_come_back_whole(data, client, broker, capsys):
    """Kafka's own cleaner thins a batch in each codec. Its records then go to another topic."""
    admin, thinned = AdminClient(client), {"cleanup.policy": "compact", "segment.ms": "1"}
    thinned |= {"min.cleanable.dirty.ratio": "0", "message.timestamp.type": "CreateTime"}
    on_first = [[1]] * len(CODECS)
    topics = [
        NewTopic("thin", len(CODECS), replica_assignment=on_first, config=thinned),
        NewTopic("copy", len(CODECS), replica_assignment=on_first),
    ]
    for done in admin.create_topics(topics).values():
        done.result(PATIENCE)
    tails = []
    for number, codec in enumerate(CODECS):
        producer = Producer({**client, "compression.type": codec, "linger.ms": 5000})
        producer.list_topics("thin", PATIENCE)
        for step, keys in enumerate(("abc", "b", "d", "e"), 1):
            for key in keys:
                value = key.encode() + 40_000 * b" "  # more than one block of each codec
                fed = {FEED_HEADER: "f", SEQUENCE_HEADER: str(ord(key))} if step < 3 else {}
                at = 10**12 + 1000 * step
                producer.produce("thin", value, key, number, timestamp=at, headers=fed)
            assert producer.flush(PATIENCE) == 0
    for number, codec in enumerate(CODECS):
        with closing(Leader(broker, PATIENCE)) as leader:

            def fetched(number=number, leader=leader):
                return list(leader.batches(f"thin-{number}", 0))

            assert eventually(lambda: [one.offset for one in records(fetched()[0])] == [0, 2])
            assert fetched()[0][22] & 7 == number, codec
            (replica := data / f"copy-{number}").mkdir(parents=True)
            (replica / f"{0:020}.log").write_bytes(b"".join(fetched()))
        tails.append(store.Tail(replica.name, 0, 6, 0, 6, 0))
    store.keep(data, tails, acknowledged=True)
    for which, count in (("numbered", 3), ("numbered", 0), ("all", 2)):
        assert main(["salvage", f"--brokers={broker}", f"--data={data}", f"--send={which}"]) == 0
        rows = json.loads(capsys.readouterr().out)["tails"]
        assert [(row["sent"], row.get("error")) for row in rows] == len(CODECS) * [(count, None)]
    with closing(Consumer({**client, "group.id": "none", "enable.auto.commit": False})) as consumer:
        for number in range(len(CODECS)):
            consumer.assign([TopicPartition("copy", number, 0)])
            found = [(one.offset(), one.value().strip()) for one in consumer.consume(5, PATIENCE)]
            assert found == list(enumerate([b"a", b"c", b"b", b"d", b"e"]))
