"""Each rung of the ladder once, under one load: what `make drills` does two hundred times.

The tests go on from each other, in the order of this file.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path

import pytest

from standfast.feed.ledger import read_ledger
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.drills import faults
from standfastctl.drills.deploys import deploy
from standfastctl.drills.fab import fab
from standfastctl.drills.faults.damage import FLIP
from standfastctl.drills.faults.machines import blackout
from standfastctl.drills.ground import Entry, Ground
from standfastctl.drills.judge import ladder
from standfastctl.drills.judge.log import in_log
from standfastctl.drills.plan import Planned
from standfastctl.drills.spool import judge
from standfastctl.drills.spool.last_step import LastStep
from standfastctl.drills.spool.remote import producer_of
from standfastctl.lab.machine import Lab
from tests.drills.conftest import loaded, nothing_is_lost, said
from tests.drills.own_topic import judged, lost, send, topic
from tests.lab.conftest import Figure, inventory_with
from tests.lab.test_status import until

NEVER = str(2**63 - 1)
DEAD = 5.0  # seconds in which `fab status` answers, whoever is dead: the target
# What it says while machines are dead, by the rung: its word, and what its headline has.
STATES = {
    "machine": ("degraded", ""),
    "second machine": ("last stand", "takes all writes alone"),
}


@pytest.fixture(scope="module")
def ground(
    cluster: Cluster,
    lab: Lab,
    deployed: object,
    figure: Figure,
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[Ground]:
    """As the others', and `fab status` is asked while machines are dead."""
    dead: list[str] = []

    def asked(entry: Entry) -> None:
        said(entry)
        dead[:] = [*dead, *entry.targets] if entry.rung in STATES else []
        if entry.rung not in STATES or entry.error or entry.kind == "return":
            return
        word, headline = STATES[entry.rung]
        found, seconds = until(cluster, word)
        assert headline in found["headline"]
        assert found["next"].startswith(f"switch {' and '.join(sorted(dead))} on, or mend the")
        figure(f"standfastctl status, machines dead: {len(dead)}", seconds, DEAD)
        if word == "last stand":
            for task in (["plan"], ["roll", "--yes"]):
                refused = fab(cluster.path, *task)
                assert refused.code == 1
                assert "last stand" in refused.text

    with loaded(cluster, lab, tmp_path_factory.mktemp("ladder"), asked) as it:
        yield it


@pytest.fixture(scope="module")
def last_step(ground: Ground) -> Iterator[LastStep | None]:
    """None on a lab without a producer."""
    host = producer_of(ground.cluster, ground.stream.topic)
    step = LastStep(ground.lab, ground.stream, host) if host else None
    yield step
    if step:
        step.end()


def test_one_machine_dies_and_a_second_and_the_power_of_the_lone_survivor(ground: Ground) -> None:
    """The controller first. Then all are switched on again."""
    hosts = tuple(ground.cluster.hosts)
    faults.strike(ground, Planned("power cuts of all in turn", hosts, aim="controller", gap=6.0))


@pytest.mark.drill
def test_two_machines_die_at_once(ground: Ground) -> None:
    faults.strike(ground, Planned("silent deaths at once", tuple(ground.cluster.hosts)[1:]))
    ground.stream.whole()  # Kafka lets the preferred replicas lead again by itself


def test_the_power_is_cut_on_all_with_damaged_copies_and_a_change_that_was_not_rolled(
    ground: Ground, last_step: LastStep | None, tmp_path: Path
) -> None:
    """Each host has a damaged copy of another partition, the first a damaged ZooKeeper log too.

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
        ground.run(next(iter(cluster.hosts)), f"{flip} zookeeper -")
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


def test_what_was_spooled_with_all_hosts_down_is_in_every_sink_and_the_control_lost_records(
    last_step: LastStep | None,
) -> None:
    if not last_step:
        pytest.skip("the inventory has no producer")
    outcome = last_step.outcome()
    print(f"{outcome.spooled}; the control lost {judge.lost(outcome.control)}")
    assert outcome.problems() == []


def test_the_timeline_tells_it_in_its_order(ground: Ground) -> None:
    since = datetime.fromtimestamp(ground.entries[0].at // 1000).isoformat()
    done = fab(ground.cluster.path, "timeline", f"--since={since}")
    assert done.code == 0, done.text
    story = ("min ISR lowered for", "begins a deploy", "the machine has booted", "mended-kafka")
    assert re.search(".*".join(story), done.text, re.S), done.text
    assert "no answer from the broker" in done.text, "what the probes saw"


def test_no_acknowledged_record_is_lost_on_any_rung(ground: Ground, figure: Figure) -> None:
    nothing_is_lost(ground)
    for one in ladder.figures(ground.entries, []):
        if one.worst:  # how long the sinks stood still is not asked here
            figure(one.rung.name, one.worst, one.rung.median)
