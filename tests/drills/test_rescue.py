"""`rescue` after a partition's only in-sync host is destroyed."""

from __future__ import annotations

import re
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import KafkaException, TopicPartition

from drills.judge.log import in_log
from standfast import clients
from standfast.feed.ledger import read_ledger
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.demo.fab import fab
from standfastctl.demo.outside import outside
from standfastctl.demo.wait import LONG, NotYet, wait_until
from standfastctl.lab.machine import Lab
from tests.drills.own_topic import send, topic, whole

pytestmark = pytest.mark.lab("deployed", zookeeper="long")


def commit(cluster, consumer, reading_on, name, offset):
    """Set a consumer's offset in the drill's topic. Kafka allows that only in an empty group."""
    unit, group = f"consumer-{consumer}.service", cluster.groups_of(consumer)[reading_on]
    try:
        for host in cluster.hosts:
            connect.run(cluster, host, f"systemctl stop {unit}", seconds=90)
        with closing(clients.reader(group, cluster.bootstrap.split(","))) as client:

            def committed():
                try:
                    place = TopicPartition(name, 0, offset)
                    return client.commit(offsets=[place], asynchronous=False)
                except KafkaException as error:
                    raise NotYet(str(error)) from None

            wait_until(committed, LONG, f"the group {group} to be empty", every=1)
    finally:
        for host in cluster.hosts:
            connect.run(cluster, host, f"systemctl start --no-block {unit}")


def test_what_an_election_out_of_sync_costs_is_said_before_and_is_exactly_what_is_lost(
    cluster: Cluster, lab: Lab, tmp_path: Path
) -> None:
    destroyed, left, *_ = cluster.hosts
    replicas = [cluster.hosts[name].broker_id for name in (destroyed, left)]
    assert "nothing to rescue" in fab(cluster.path, "rescue").text
    with topic(cluster, "rescued", replicas, min_insync_replicas="1") as name:
        stream = send(cluster, tmp_path, name, 300)
        before = len(in_log(cluster, name, stream.feed).sequences)
        try:
            connect.run(cluster, left, "systemctl stop kafka.service", seconds=90)
            stream.start(resume=True)
            wait_until(lambda: stream.acknowledged > before + 300, 60, "300 records more")
            assert stream.stop()
            after = len(in_log(cluster, name, stream.feed).sequences)
            commit(cluster, next(iter(cluster.consumers)), left, name, after)
            with outside():
                lab.kill(destroyed)
            early = fab(cluster.path, "rescue", "--elect", f"{name}/0", "--yes")
            connect.run(cluster, left, "systemctl start kafka.service", seconds=90)

            def shown() -> str:
                done = fab(cluster.path, "rescue")
                if f"standfastctl rescue --elect {name}/0" not in done.text:
                    raise NotYet(done.text)
                assert done.code == 1
                return done.text

            text = wait_until(shown, LONG, "the rescue to say what can be done", every=3)
            ends = [line.split()[-2].replace(",", "") for line in text.splitlines()
                    if line.startswith(f"{name}/0") and f" {left} " in line]  # fmt: skip
            assert ends == [str(before)], text
            assert f"from offset {before} on are lost" in text
            assert f"offsets {before} to {after - 1} at least" in " ".join(text.split())
            wrong = fab(cluster.path, "rescue", "--elect", "trades/0", "--yes")
            assert wrong.code == 2, wrong.text
            asked = fab(cluster.path, "rescue", "--elect", f"{name}/0")
            assert asked.code == 2, "nobody can be asked, and it did it all the same"
            done = fab(cluster.path, "rescue", "--elect", f"{name}/0", "--yes")
            assert done.code == 0, done.text
            assert re.search(rf"{name}/0: {left} is the leader, from offset {before} on", done.text)
            ledger = read_ledger(stream.ledger)
            missing = ledger.acknowledged - in_log(cluster, name, ledger.feed).sequences
            assert len(missing) == after - before, "another number than it had said"
            assert early.code in (0, 1), early.text

            with outside():
                lab.boot(destroyed)  # it was not, after all
            stream.in_sync()
            sent = fab(cluster.path, "salvage", "--send", "all")
            assert sent.code == 0, sent.text  # the probe may have been faster
            assert not ledger.acknowledged - in_log(cluster, name, ledger.feed).sequences
        finally:
            whole(cluster, lab, stream, tmp_path)
    assert "nothing to rescue" in fab(cluster.path, "rescue").text
