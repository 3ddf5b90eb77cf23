"""A broker that only clients reach still claims to lead."""

from __future__ import annotations

import re
import time
from pathlib import Path

import pytest

from drills.faults import cuts
from drills.ground import Ground
from drills.judge import checker, history, readback
from standfast.common.servers import questions
from standfastctl.cluster.model import Cluster
from standfastctl.demo.fab import fab
from standfastctl.demo.outside import outside
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import Overdue, now, wait_until
from standfastctl.tasks.audit.audit import command
from tests.drills.common import nothing_is_lost, servers
from tests.drills.own_topic import topic
from tests.lab.common import Figure

pytestmark = pytest.mark.lab("deployed", kraft="long")


def outgoing(*ports: int) -> str:
    return cuts.rules([], [f"tcp dport {port} drop" for port in ports])


def brokers_disagree(cluster: Cluster) -> bool:
    """Whether the brokers give different lists of those that are alive."""
    answers = questions.each(questions.kafka_metadata, cluster.brokers, 3).values()
    return len({frozenset(answer.brokers) for answer in answers if answer.brokers}) > 1


def test_a_feed_finds_the_new_leader_while_the_old_one_still_answers(
    ground: Ground, figure: Figure, tmp_path: Path
) -> None:
    cluster = ground.cluster
    leader, replicas = next(iter(cluster.hosts)), [h.broker_id for h in cluster.hosts.values()]
    others = [machine.address for name, machine in cluster.voters.items() if name != leader]
    with (
        topic(cluster, "one-leader", replicas[:3], min_insync_replicas="2") as name,
        Stream(cluster, tmp_path / name, topic=name, rate=100) as stream,
    ):
        replay = ("refill", "--topic", name, "--since", "1h", "--into", str(tmp_path / "replay"))
        stream.start()
        stream.calm()
        with stream.fault("the only leader is cut off"):
            ground.run(leader, cuts.between(others))
            try:
                stream.flows(90, since=now() + 1000)  # not what was under way at the cut
                refused = fab(cluster.path, *replay)  # the old leader's log ends at the cut
                for _ in range(10):  # each new client picks a broker at random
                    with pytest.raises(Overdue):
                        Stream(cluster, tmp_path / "asking").in_sync(1)
            finally:
                ground.run(leader, "nft delete table inet drill")
        ground.in_sync()
        assert stream.stop()
        figure("a feed's only leader is cut off: its pause", stream.faults[0].acknowledged.longest)
        readback.write(cluster, name, stream.feed, stream.folder)
        found = history.load(stream.folder)
        assert checker.lost(found) == checker.twice(found) == []
        assert (refused.code, "the brokers disagree" in refused.text) == (1, True), refused.text
        assert fab(cluster.path, *replay).code == 0
        assert len((tmp_path / "replay").read_text().splitlines()) == stream.acknowledged


def test_a_network_that_drops_out_restarts_no_server_and_loses_nothing(ground: Ground) -> None:
    """Around the time after which a guardian takes a machine for dead, and within a session."""
    before = servers(ground.cluster)
    for host, seconds in zip(ground.cluster.hosts, (1, 2, 3), strict=True):
        with ground.stream.fault(f"{host} has no link for {seconds} s"):
            with outside():
                ground.lab.link_down(host)
                time.sleep(seconds)
                ground.lab.link_up(host)
            ground.flows()
        ground.in_sync()
    assert servers(ground.cluster) == before
    nothing_is_lost(ground)


def test_an_audit_refuses_while_its_hosts_could_read_the_old_leader(ground: Ground) -> None:
    cluster, stream = ground.cluster, ground.stream
    host = next(iter(cluster.hosts))
    audit = ("audit", "--collector", "collector", "--since", "1m")
    stream.whole(elect=True)
    with stream.fault("a broker reaches no voter"):
        ground.run(host, outgoing(cluster.ports.zookeeper, cluster.ports.controller))
        try:
            ground.run(host, "systemctl stop standfast-probe")  # it could kill the broker first
            wait_until(lambda: brokers_disagree(cluster), 90, "its session to end")
            stream.flows(90)
            refused = fab(cluster.path, *audit)
            assert (refused.code, "the brokers disagree" in refused.text) == (1, True), refused.text
            with pytest.raises(OSError, match="the brokers disagree"):  # as behind a jump host
                ground.run(list(cluster.hosts)[-1], command(cluster, "collector", "audit", ""), 120)
            assert f"kafka on {host}" in fab(cluster.path, "status").text
            ground.run(host, re.findall("`(.+?)`", " ".join(refused.text.split()))[-1])
            again = fab(cluster.path, *audit)
            assert again.code == 0, again.text
        finally:
            ground.run(host, "nft delete table inet drill; systemctl start standfast-probe")
    ground.in_sync()
