"""The ladder: each rung once, under one load.

The tests go on from each other, in the order of this file.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path

import pytest

from drills import faults
from drills.faults.blackouts import LAST
from drills.faults.damage import FLIP
from drills.faults.machines import blackout
from drills.ground import Entry, Ground
from drills.judge import checker, copies, evidence, ladder, readback
from drills.judge.log import in_log
from drills.judge.recorder import Recorder
from drills.plan import Planned
from drills.way_back import Operator
from standfast.feed.ledger import read_ledger
from standfastctl import connect
from standfastctl.cluster.files.layout import CONTROLLER, DATA, KAFKA
from standfastctl.cluster.model import Cluster
from standfastctl.demo import hosts
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import fab
from standfastctl.demo.spool import judge
from standfastctl.demo.spool.last_step import LastStep
from standfastctl.demo.spool.remote import producer_of
from standfastctl.demo.wait import LONG, now, wait_until
from standfastctl.lab.machine import Lab
from tests.drills.common import loaded, nothing_is_lost, said
from tests.drills.own_topic import judged, lost, send, topic
from tests.lab.common import Figure, inventory_with, until
from tests.lab.limits import starts_cheaper

NEVER = str(2**63 - 1)
DEAD = 5.0  # seconds in which `standfastctl status` answers, whoever is dead: the target
# What it says while machines are dead, by the rung: its word, and what its headline has.
STATES = {
    "machine": ("degraded", ""),
    "second machine": ("last stand", "accepts all writes alone"),
}
kraft = pytest.mark.lab("deployed", kraft="lab")
once = pytest.mark.lab("deployed", zookeeper="lab", kraft="long")
pytestmark = pytest.mark.lab("deployed", zookeeper="lab", kraft="lab")


@pytest.fixture(scope="module")
def ground(
    cluster: Cluster,
    lab: Lab,
    figure: Figure,
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[Ground]:
    """As the others', and `standfastctl status` is asked while machines are dead."""
    dead: list[str] = []

    def asked(entry: Entry) -> None:
        said(entry)
        dead[:] = [*dead, *entry.targets] if entry.rung in STATES else []
        if entry.rung not in STATES or entry.error or entry.kind == "return":
            return
        word, headline = STATES[entry.rung]
        found, seconds = until(cluster, word)
        assert headline in found["headline"]
        assert found["next"].startswith(f"switch {' and '.join(sorted(dead))} on, or fix the")
        figure(f"standfastctl status, machines dead: {len(dead)}", seconds, DEAD)
        if word == "last stand":
            for task in (["plan"], ["roll", "--yes"]):
                refused = fab(cluster.path, *task)
                assert refused.code == 1
                assert "last stand" in refused.text

    with loaded(cluster, lab, tmp_path_factory.mktemp("ladder"), asked) as it:
        recorder = Recorder(cluster, it.stream.folder / "observed.jsonl")
        recorder.start()
        yield it
        recorder.stop()


@pytest.fixture(scope="module")
def last_step(ground: Ground) -> Iterator[LastStep | None]:
    """None on a lab without a producer."""
    host = producer_of(ground.cluster, ground.stream.topic)
    step = LastStep(ground.lab, ground.stream, host) if host else None
    yield step
    if step:
        step.end()


@kraft
def test_a_crashed_broker_is_unregistered_at_once(ground: Ground) -> None:
    host = next(iter(ground.cluster.hosts))
    ground.stream.calm(10)
    faults.strike(ground, Planned("kill -9 of kafka", (host,), "kafka"))
    said = hosts.journal(ground.cluster, host, "kafka", ground.entries[-1].at)
    assert f"registered broker {ground.cluster.hosts[host].broker_id}" in said, said[-3000:]


@pytest.mark.lab("deployed", kraft="long")
def test_killed_servers_start_from_their_class_data_archives(ground: Ground) -> None:
    cluster, host = ground.cluster, next(iter(ground.cluster.hosts))
    for server in (cluster.quorum.service, "kafka"):
        with starts_cheaper(cluster, host, server):
            faults.strike(ground, Planned(f"kill -9 of {server}", (host,), server))


def test_a_broker_that_runs_unregistered_is_restarted(ground: Ground) -> None:
    *_, host = ground.cluster.hosts
    faults.strike(ground, Planned("live broker unregistered", (host,)))
    said = hosts.journal(ground.cluster, host, "standfast-probe", ground.entries[-1].at)
    assert "alarm unregistered: " in said, said[-3000:]


@kraft
def test_the_active_controller_does_not_vote_with_a_damaged_log(ground: Ground) -> None:
    """Kafka would cut the log short at the damage, and vote with the rest."""
    host = ground.voters.serve()
    faults.strike(ground, Planned("bit flipped in a controller's log", (host,)))
    assert ".log" in ground.run(host, f"ls -R {CONTROLLER}/damaged")


def test_one_machine_dies_and_a_second_and_the_power_of_the_lone_survivor(ground: Ground) -> None:
    """The controller first. Then all are switched on again."""
    order = tuple(ground.cluster.hosts)
    faults.strike(ground, Planned("power cuts of all in turn", order, aim="controller", gap=6.0))
    assert "controller" in ground.entries[-4].aimed


@kraft
def test_after_a_power_cut_the_emptied_replica_that_kafka_would_elect_does_not_lead(
    ground: Ground,
) -> None:
    """It is the last in every ISR, and starts first."""
    kind = "power cut on all with one replica emptied"
    faults.strike(ground, Planned(kind, tuple(ground.cluster.hosts)[:1], aim=LAST))
    (host,) = ground.entries[-2].targets
    assert "last one in sync" in hosts.journal(ground.cluster, host, "kafka", ground.entries[-2].at)


@pytest.mark.lab("deployed", kraft="long")
def test_after_a_power_cut_two_hosts_take_writes_while_the_last_in_sync_stays_dead(
    ground: Ground,
) -> None:
    kind = "power cut on all with one host staying dead"
    faults.strike(ground, Planned(kind, tuple(ground.cluster.hosts)[:1], aim=LAST))


@pytest.mark.lab("deployed", kraft="long")
def test_a_wholly_emptied_disk_waits_for_an_operator_and_status_says_what_to_do(
    ground: Ground,
) -> None:
    """No start formats a disk: it may only have failed to mount."""
    cluster, host = ground.cluster, next(iter(ground.cluster.hosts))
    ground.run(host, f"systemctl stop kafka; find {DATA} -mindepth 1 -delete; sync -f {KAFKA}", 90)
    at = now()
    ground.run(host, "systemctl start --no-block kafka")
    wait_until(
        lambda: "must not start" in hosts.journal(cluster, host, "kafka", at), LONG, "the gate"
    )
    ground.flows()
    assert "meta.properties" not in ground.run(host, f"ls {DATA}")
    Operator(cluster, ground.lab, (), print).restore()


@pytest.mark.lab("deployed", kraft="long")
def test_two_machines_die_at_once(ground: Ground) -> None:
    faults.strike(ground, Planned("silent deaths at once", tuple(ground.cluster.hosts)[1:]))
    ground.stream.whole()  # the probes elect the preferred leaders


@once
def test_the_power_is_cut_on_all_with_damaged_copies_and_a_change_that_was_not_rolled(
    ground: Ground, last_step: LastStep | None, tmp_path: Path
) -> None:
    """Each host has a damaged copy of another partition, the first a damaged voter's log too.

    Beside the load two topics that differ in one setting: what is not flushed must be lost, or
    this cuts nothing; and the judge must see it. While the hosts are down, the producer loses
    power too.
    """

    def meanwhile() -> None:
        if last_step:
            last_step.cut()
            last_step.boot(print)

    cluster = ground.cluster
    (tmp_path / "changed").mkdir()
    changed = inventory_with(
        cluster, tmp_path / "changed", kafka__settings={"queued.max.requests": "600"}
    )
    staged = deploy(changed)
    assert staged.code == 0, staged.last_words
    with (
        topic(cluster, "control-flushed", 3, flush_messages="1", min_insync_replicas="2") as kept,
        topic(
            cluster, "control-unflushed", 3, flush_messages=NEVER, min_insync_replicas="2"
        ) as careless,
    ):
        if last_step:
            last_step.start()
        flip = f"python3 -c {shlex.quote(FLIP)}"
        for number, host in enumerate(cluster.hosts):
            ground.run(host, f"{flip} active {ground.stream.topic} {number}")
        log = {"zookeeper": "zookeeper", "kraft": "metadata"}[cluster.metadata]
        ground.run(next(iter(cluster.hosts)), f"{flip} {log} -")
        streams = [send(cluster, tmp_path / name, name, 300) for name in (kept, careless)]
        blackout(ground, meanwhile)
        ledgers = [read_ledger(stream.ledger) for stream in streams]
        verdicts = [
            judged(in_log(cluster, s.topic, s.feed), of)
            for s, of in zip(streams, ledgers, strict=False)
        ]
        assert verdicts[0].good
        assert verdicts[0].stored == verdicts[0].acknowledged > 300
        assert verdicts[1].missing, "nothing was lost: this power cut cuts nothing"
        assert lost(careless, streams[1]), "the drills' own judge does not see it"
    assert fab(cluster.path, "salvage", "--dismiss").code == 0  # a follower may have had more
    for number, host in enumerate(cluster.hosts):
        aside = connect.run(cluster, host, "ls -R /var/lib/kafka/damaged")
        assert f"{ground.stream.topic}-{number}" in aside, f"{host} leads with a damaged copy"
        runs = connect.run(cluster, host, "cat /run/standfast/kafka/fingerprint").strip()
        live, waiting = (
            connect.run(cluster, host, f"readlink /etc/standfast/kafka/{link}").strip()
            for link in ("current", "staged")
        )
        assert runs == live != waiting, f"{host} came back on what was merely staged"
    assert deploy(cluster.path).code == 0


@pytest.mark.lab("deployed", zookeeper="lab", on="full")
def test_what_was_spooled_with_all_hosts_down_is_in_every_sink_and_the_control_lost_records(
    last_step: LastStep,
) -> None:
    outcome = last_step.outcome()
    print(f"{outcome.spooled}; the control lost {judge.lost(outcome.control)}")
    assert outcome.problems() == []


@once
def test_the_timeline_tells_it_in_its_order(ground: Ground) -> None:
    since = datetime.fromtimestamp(ground.entries[0].at // 1000).isoformat()
    done = fab(ground.cluster.path, "timeline", f"--since={since}")
    assert done.code == 0, done.text
    story = ("min ISR lowered for", "begins a deploy", "the machine has booted", "mended-kafka")
    assert re.search(".*".join(story), done.text, re.S), done.text
    assert "cannot reach the broker" in done.text, "what the probes saw"


def test_no_acknowledged_record_is_lost_on_any_rung(ground: Ground, figure: Figure) -> None:
    """By the judge of `make drills`: a sink keeps what it has read, even if the log loses it."""
    cluster, stream = ground.cluster, ground.stream
    evidence.write(stream.folder / "sinks.json", evidence.sinks(nothing_is_lost(ground)))
    evidence.write(stream.folder / "copies.json", copies.compare(cluster))
    readback.write(cluster, stream.topic, stream.feed, stream.folder)
    # Here the voters may have no quorum for half of the time.
    assert [of for of in checker.judge(stream.folder).problems if "the registry in" not in of] == []
    for one in ladder.figures(ground.entries, []):
        if one.worst:  # how long the sinks stood still is not asked here
            figure(one.rung.name, one.worst, one.rung.median)


def test_no_healthy_disk_was_taken_for_an_older_one(ground: Ground) -> None:
    since = f"journalctl -u kafka -u standfast-probe --since @{ground.entries[0].at // 1000}"
    wrong = f"{since} | grep -E 'on it may become leader|alarm (older-disk|rollback)' || true"
    assert "".join(ground.run(name, wrong) for name in ground.cluster.nodes) == ""


@kraft
def test_verify_passes_afterwards(ground: Ground, figure: Figure) -> None:
    ground.stream.whole(elect=True)
    done = fab(ground.cluster.path, "verify")
    assert done.code == 0, done.text
    figure("verify", done.seconds)
