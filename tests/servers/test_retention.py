"""On a real broker of each mode: taking a topic over from Kafka's clock, holding and releasing."""

import json
import time
from dataclasses import replace

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from standfast.common.servers import group_offsets, proofs
from standfast.common.servers.group_offsets import Commit
from standfastctl import connect, paths
from standfastctl.errors import RefusedError
from standfastctl.tasks import runner
from standfastctl.tasks.space import readers
from standfastctl.tasks.topics import release
from standfastd.__main__ import main
from standfastd.retention import rule
from standfastd.retention.retention import Retention
from standfastd.servers import ask_kafka
from standfastd.servers.retention import HOLD
from tests.servers.ensemble import PATIENCE, eventually
from tests.servers.offsite_base import Site

DAY = 86_400
TRADES = ("trades", 0)


def send(broker, topic, days_old, **settings):
    producer = Producer({"bootstrap.servers": broker, "log_level": "0", **settings})
    if settings:
        producer.init_transactions(PATIENCE)
        producer.begin_transaction()
    for days in days_old:
        producer.produce(topic, b"x", timestamp=int((time.time() - days * DAY) * 1000))
        assert producer.flush(PATIENCE) == 0
    if settings:
        producer.commit_transaction(PATIENCE)


@pytest.mark.parametrize("metadata", ["zookeeper", "kraft"])
def test_from_kafkas_retention_to_a_release(metadata, tmp_path, monkeypatch, capsys):
    with Site(metadata, tmp_path) as site:
        cluster = replace(site.cluster, consumers={}, lab="none")
        brokers = [broker := cluster.bootstrap]
        admin = AdminClient({"bootstrap.servers": broker, "log_level": "0"})
        kafkas = {"retention.ms": str(14 * DAY * 1000), "message.timestamp.type": "CreateTime"}
        topics = {"trades": kafkas, "own": kafkas, "default": {}}
        for made in admin.create_topics(
            [NewTopic(n, 1, 1, config=of) for n, of in topics.items()]
        ).values():
            made.result(PATIENCE)
        for name in ("trades", "own"):
            send(broker, name, [13.9, 13.9, 13.9, 10, 1])
        send(broker, "default", [0], **{"transactional.id": "one"})

        # The deploy: the records keep their ages, and Kafka's clock rules no more.
        (file := tmp_path / "topics.toml").write_text(
            f'bootstrap = {json.dumps(brokers)}\nbrokers = [1]\n[[topic]]\nname = "trades"\n'
            f"partitions = 1\nreplication = 1\n"
            f'settings."retention.ms" = "{HOLD + 14 * DAY * 1000}"\n'
        )
        assert main(["topics", str(file), "--apply"]) == 0
        for topic, offset in (("trades", 4), ("default", 1)):
            group_offsets.commit("billing", {(topic, 0): Commit(offset)}, brokers, PATIENCE)

        log, clock = readers.log_of(cluster), [0.0]
        policy = rule.Policy({"archive+audit": ("trades",)})
        retention = Retention(policy, log, {"kafka1": 1}, lambda: clock[0])

        def after(days, proven=5):
            clock[0] += days * DAY
            log.look([1])
            proof = proofs.Proof(proven, log.partitions["trades-0"].topic_id, int(time.time()))
            proofs.write("archive", {TRADES: proof}, brokers, PATIENCE)
            report = [retention.turn(100 * DAY) for _ in range(2)][-1]
            starts = log.offsets(["trades-0", "own-0", "default-0"], first=True)
            return [starts[f"{name}-0"] for name in topics], report

        assert after(0)[0] == after(0.05)[0] == [0, 0, 0]
        assert after(0.5, proven=2)[0] == [2, 0, 0]
        assert after(3)[0] == [3, 0, 0]
        starts, report = after(20)
        assert starts == [4, 0, 1]  # the marker that follows the record of "default" is no hold
        assert [(of.holder, of.topics, of.records) for of in report.holds] == [
            ("billing", "trades", 1)
        ]
        assert report.disk_days
        assert eventually(lambda: ask_kafka.offsets([], brokers).get("lag")) == {"billing": 2}
        assert readers.passed(cluster, [TRADES], False) == {
            TRADES: (4, "billing has not read them")
        }

        monkeypatch.setattr(connect, "begin", lambda _: cluster)
        monkeypatch.setattr(release.Release, "machines", lambda *_: ())
        monkeypatch.setattr(paths, "PROJECT", tmp_path)
        with pytest.raises(RefusedError, match="no offset"):
            release.chosen(cluster, log.all_commits(), "biling", "", brokers)
        capsys.readouterr()
        assert runner.run("release", release.Release("billing", "trades"), dry=True) == 0
        assert "1 records of trades were never read" in capsys.readouterr().out
        assert after(0)[0] == [4, 0, 1]
        member = release.members.Member("", "app", "127.0.0.1", (("default", 0),))
        monkeypatch.setattr(release.members, "members", lambda *_: [member])
        assert runner.run("release", release.Release("billing", ""), yes=True) == 0
        said = capsys.readouterr().out
        assert "is released in trades;" in said and "still holds the records of default" in said
        assert after(0)[0] == [5, 0, 1]
