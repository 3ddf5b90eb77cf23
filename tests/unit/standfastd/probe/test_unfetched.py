"""Which replicas count as not being fetched."""

from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from standfast.common.servers import questions
from standfast.common.servers.questions import Metadata, Partition
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.queries import look
from standfastd.on_disk.layout import RUN
from standfastd.probe import cluster_figures, cluster_seen, probe, unfetched
from standfastd.probe.checks import by_mode, is_stuck
from standfastd.probe.clock_back import BrokerClockBack, ClockBack
from standfastd.probe.unfetched import Unfetched
from standfastd.quorum.interface import Unknown
from standfastd.servers.local import Host, Server
from tests.unit import snapshots_base as captured

BROKER = Server("kafka", "kafka.service", "h:1", (), ("/none",), broker_id=1)
VOTERS, CONTROLLERS = {"voters": {"h": "h:9"}}, {"controllers": ("1001@h:9",)}
ZOOKEEPER = "standfastd.quorum.zookeeper.ZooKeeperQuorum.brokers"
KRAFT = "standfastd.kraft.controllers.Controllers.image"


@pytest.fixture
def world(monkeypatch):
    """Broker 1 follows broker 2, and lacks one record."""
    world = SimpleNamespace(ends={"h:1": 63, "h:2": 64}, isr=(2, 1), no_quorum=None)

    def log_ends(address, names, _):
        if address not in world.ends:
            raise TimeoutError
        return dict.fromkeys(names, world.ends[address])

    def metadata(_):
        return Metadata({1: "h:1", 2: "h:2"}, 2), {"trades-0": Partition(2, (2, 1), world.isr)}

    def quorum():
        if world.no_quorum:
            raise world.no_quorum

    monkeypatch.setattr(questions, "kafka_answer", lambda *_: b"")
    monkeypatch.setattr(questions, "parse_metadata", metadata)
    monkeypatch.setattr(unfetched, "log_ends", log_ends)
    world.symptom = Unfetched(BROKER, quorum)
    return world


def test_a_replica_is_named_while_it_lacks_records_and_gets_none(world):
    assert [world.symptom(), world.symptom()] == ["", "does not fetch trades-0"]
    world.ends = {"h:1": 64, "h:2": 70}
    assert world.symptom() == ""


@pytest.mark.parametrize(
    "changes",
    [
        pytest.param({"ends": {"h:1": 63, "h:2": 63}}, id="idle"),
        pytest.param({"ends": {"h:1": 63}}, id="the leader is silent"),
        pytest.param({"ends": {"h:2": 64}}, id="the broker is silent"),
        pytest.param({"isr": (2,)}, id="out of sync"),
        pytest.param({"no_quorum": TimeoutError()}, id="no controller"),
        pytest.param({"no_quorum": Unknown()}, id="no ZooKeeper"),
    ],
)
def test_what_a_restart_would_not_mend_is_no_symptom(world, changes):
    vars(world).update(changes)
    assert [world.symptom(), world.symptom()] == ["", ""]


@pytest.mark.parametrize(
    ("mode", "needed"),
    [
        pytest.param(VOTERS, [ZOOKEEPER], id="zookeeper"),
        pytest.param({"metadata": "kraft", **CONTROLLERS}, [KRAFT], id="kraft"),
        pytest.param({**VOTERS, **CONTROLLERS}, [ZOOKEEPER, KRAFT], id="migration"),
    ],
)
def test_a_broker_is_checked_in_each_mode_while_it_could_start_again(
    world, monkeypatch, mode, needed
):
    quorums = {name: Mock(return_value=SimpleNamespace(brokers={})) for name in needed}
    for name, quorum in quorums.items():
        monkeypatch.setattr(name, quorum)
    watch = probe.Watch(BROKER, 1.0, lambda _: None, 12.0, None)
    checks = by_mode(Host("h", servers={"kafka": BROKER}, **mode), [watch])
    (symptom,) = [one._symptom for one in checks if isinstance(one, ClockBack)]
    assert [symptom(), symptom()] == ["", "does not fetch trades-0"]
    for quorum in quorums.values():
        quorum.side_effect = Unknown
        assert symptom() == ""
        quorum.side_effect = None


@pytest.mark.parametrize("end", ["it fetches", "it is killed", "it is fenced", "it leaves the ISR"])
def test_status_says_that_writes_fail_until_that_is_over(world, monkeypatch, tmp_path, end):
    def verdict():
        answers["machines"]["kafka1"]["unfetched"] = look.unfetched()
        return captured.judged(snapshot(answers))

    answers = captured.answers("healthy")
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    within = Path(look.UNFETCHED).relative_to(RUN / "probe")
    monkeypatch.setattr(look, "UNFETCHED", tmp_path / within)
    watch = SimpleNamespace(server=BROKER, ready=lambda: None)
    check = BrokerClockBack(watch, Mock(side_effect=Unknown), lambda: world.fenced)
    world.symptom, world.fenced = check._symptom, ""  # no quorum, so nobody restarts it
    assert [world.symptom(), verdict().state, world.symptom()] == ["", "full", ""]
    assert verdict().line.startswith("down: writes fail on trades")
    assert "kafka on kafka1 stopped fetching" in verdict().line
    if end == "it fetches":
        world.ends["h:1"] += 1
        world.symptom()
    elif end == "it is killed":
        check.turn(0)
    elif end == "it is fenced":
        world.fenced = "stays fenced"
        world.symptom()
    else:
        answers["topics"]["topics"]["trades"]["partitions"][0] = [2, [1, 2, 3], [2, 3]]
    assert verdict().state != "down"


def test_a_finding_that_could_not_be_written_is_written_later(world, monkeypatch, tmp_path):
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    file, in_the_way = tmp_path / "metrics/unfetched.prom", tmp_path / "metrics/.unfetched.prom.new"
    world.symptom()
    in_the_way.mkdir()
    assert (world.symptom(), file.read_text()) == ("does not fetch trades-0", "")
    in_the_way.rmdir()
    world.symptom()
    assert "trades-0" in file.read_text()


def test_its_machine_publishes_the_state_down(world, monkeypatch):
    def published():
        world.symptom()
        cluster._servers()
        return {one.name: one.value for one in publish.call_args.args[1]}["standfast_cluster_state"]

    check = BrokerClockBack(SimpleNamespace(server=BROKER, ready=None), Mock())
    cluster = cluster_seen.Cluster(Host("h"), list, stuck=lambda: is_stuck([check]))
    world.symptom, publish = check.unfetched, Mock()
    monkeypatch.setattr(cluster_seen, "publish", publish)
    monkeypatch.setattr(cluster_figures, "rung", lambda *_: cluster_figures.FULL)
    assert [published(), published()] == [cluster_figures.FULL, cluster_figures.DOWN]
