"""Controls: clusters and clients that must lose data, and must be caught by the same judgement.

A power cut without flushing is another: test_ladder.py has it.
"""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from confluent_kafka import TopicPartition

from standfast import clients
from standfast.audit.union import FeedTotal, Verdict
from standfast.common.kraft.controllers import Controllers
from standfast.feed.ledger import read_ledger
from standfast.ranges import Ranges
from standfastctl import connect
from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.model import Cluster
from standfastctl.drills.faults.blackouts import held, last_in_sync, release
from standfastctl.drills.ground import DROPIN, Entry, Ground
from standfastctl.drills.judge.log import in_log
from standfastctl.drills.outside import outside
from standfastctl.drills.stream import Stream
from standfastctl.drills.wait import LONG, wait_until
from standfastctl.lab.machine import Lab
from tests.drills.own_topic import RATE, judged, lost, send, topic, whole

pytestmark = [pytest.mark.usefixtures("deployed"), pytest.mark.drill]
TEMPTED = 10.0  # seconds in which a guardian could elect


def test_a_machines_death_with_one_replica_is_caught_losing_records(
    cluster: Cluster, lab: Lab, tmp_path: Path
) -> None:
    host = list(cluster.hosts)[1]
    with topic(cluster, "control-single", 1, min_insync_replicas="1") as name:
        stream = send(cluster, tmp_path, name, 600)
        ledger = read_ledger(stream.ledger)
        assert judged(in_log(cluster, name, ledger.feed), ledger).good, (
            "lost before anything happened"
        )
        try:
            with outside():
                lab.kill(host)
            verdict = judged(in_log(cluster, name, ledger.feed, seconds=40, dead=True), ledger)
        finally:
            whole(cluster, lab, stream, tmp_path)
        assert verdict.missing, f"{host} died with the only copy, and nothing is missing"


@contextmanager
def written(cluster: Cluster, lab: Lab, folder: Path) -> Iterator[Ground]:
    """A topic with safe settings and acknowledged records; afterwards the lab is whole."""
    safe = {"min_insync_replicas": "2", "flush_messages": "1"}
    with topic(cluster, "control-election", 3, **safe) as name:
        stream = send(cluster, folder, name, 300)
        try:
            yield Ground(cluster, lab, stream, folder / "faults.jsonl", print)
        finally:
            whole(cluster, lab, stream, folder)


def leaders(it: Ground) -> set[int]:
    """The brokers that lead the partitions of the stream's topic; -1 for none."""
    found = it.voters.registered().isr
    return {of["leader"] for name, of in found.items() if name.startswith(f"{it.stream.topic}/")}


@pytest.mark.metadata("kraft")
def test_without_its_gate_an_emptied_replica_leads_and_is_caught_erasing_the_log(
    cluster: Cluster, lab: Lab, tmp_path: Path
) -> None:
    folder = "/run/systemd/system/kafka.service.d"
    ungated = f"mkdir -p {folder} && printf '[Service]\\nExecStartPre=\\n' > {folder}/{DROPIN}"
    with written(cluster, lab, tmp_path) as it:
        name = it.stream.topic
        with held(it, list(cluster.hosts), Entry("control", "data", [])):
            host = last_in_sync(it, name)
            it.run(host, f"rm -r {DATA}/{name}-[0-9]*/ && {ungated}")
            release(it, [host])
            emptied = {cluster.hosts[host].broker_id}
            wait_until(lambda: leaders(it) == emptied, LONG, f"{host} to lead")
            release(it, [other for other in cluster.hosts if other != host])
        it.in_sync()
        gone = lost(name, it.stream)
        it.heal()
        it.run(host, "systemctl restart kafka", LONG)  # as its own unit starts it
        assert gone, f"{host} led with empty replicas, and nothing is lost"


@pytest.mark.metadata("kraft")
def test_no_guardian_elects_a_stale_replica_and_an_unclean_election_is_caught_losing_records(
    cluster: Cluster, lab: Lab, tmp_path: Path
) -> None:
    """One host misses records. Then the others lose power, and it returns alone."""
    if not cluster.witnesses:
        pytest.skip("one host alone has no quorum")
    stale, *others = cluster.hosts
    broker = cluster.hosts[stale].broker_id
    with written(cluster, lab, tmp_path) as it:
        it.cut(stale)
        it.stream.start(resume=True)
        wait_until(lambda: leaders(it).isdisjoint({broker, -1}), LONG, "the others to lead")
        it.flows()
        assert it.stream.stop()
        it.cut(*others)
        it.boot([stale], wait=False)
        wait_until(lambda: it.voters.registered().brokers == [broker], LONG, f"{stale} alone")
        time.sleep(TEMPTED)
        assert leaders(it) == {-1}, "a replica that lacks acknowledged records was elected"
        with Controllers(list(cluster.controllers.values())) as controllers:
            controllers.elect([(it.stream.topic, n) for n in range(3)], True, 10)
        it.boot(others, wait=False)
        it.in_sync()
        assert lost(it.stream.topic, it.stream), "the stale replica led, and nothing is lost"


@contextmanager
def careless(cluster: Cluster, name: str, sink: Path, mistake: str) -> Iterator[Callable[[], None]]:
    """A consumer with a mistake; what it yields kills it and starts it again."""
    sink.touch()
    words = [
        sys.executable,
        "-m",
        "standfastctl.drills.careless",
        cluster.bootstrap,
        name,
        f"control-{mistake}",
    ]

    def run() -> subprocess.Popen[bytes]:
        return subprocess.Popen([*words, str(sink), mistake], cwd=connect.ROOT)

    running = [run()]

    def again() -> None:
        running[0].kill()
        running[0].wait(10)
        running[0] = run()

    try:
        yield again
    finally:
        running[0].kill()
        running[0].wait(10)


def in_file(sink: Path, stream: Stream) -> Verdict:
    """What a careless consumer stored, held against the ledger."""
    ledger = read_ledger(stream.ledger)
    assert judged(in_log(stream.cluster, stream.topic, ledger.feed), ledger).good, (
        "the log itself lost something"
    )
    rows = [line.split() for line in sink.read_text().splitlines()]
    numbers = [int(number) for feed, number in rows if feed == ledger.feed]
    return judged(FeedTotal(sequences=Ranges.of(numbers)), ledger)


def test_a_consumer_that_begins_at_the_latest_is_caught_missing_what_was_there(
    cluster: Cluster, tmp_path: Path
) -> None:
    sink = tmp_path / "sink"
    with topic(cluster, "control-latest", 3, min_insync_replicas="2") as name:
        stream = send(cluster, tmp_path, name, 600)
        before = read_ledger(stream.ledger).acknowledged
        with careless(cluster, name, sink, "latest"):
            stream.start(resume=True)
            wait_until(lambda: sink.stat().st_size, LONG, "the consumer to store something")
            assert stream.stop()
        missing = in_file(sink, stream).missing
        assert not before - missing, "it stored what was there before it came"


def test_a_consumer_with_automatic_commits_is_caught_missing_what_it_held(
    cluster: Cluster, tmp_path: Path
) -> None:
    """Killed while it holds a batch whose offsets are committed, and started again."""
    sink = tmp_path / "sink"
    with topic(cluster, "control-auto-commit", 3, min_insync_replicas="2") as name:
        stream = Stream(cluster, tmp_path, topic=name, rate=RATE, name="control")
        with stream, careless(cluster, name, sink, "auto-commit") as again:
            stream.start()
            wait_until(lambda: sink.stat().st_size, LONG, "the consumer to store something")
            holds = sink.with_suffix(".holds")
            wait_until(
                lambda: _age(holds) > 0.5, LONG, "it to hold a batch for a while", every=0.02
            )
            again()
            stored = sink.stat().st_size
            wait_until(lambda: sink.stat().st_size > stored, LONG, "it to store something again")
            assert stream.stop()
            ends = stream.history.ends()
            wait_until(
                lambda: committed(cluster, name, 3) == ends and not holds.exists(),
                LONG,
                "it to have committed all, and to hold nothing",
                every=0.5,
            )
        assert in_file(sink, stream).missing


def committed(cluster: Cluster, name: str, partitions: int) -> dict[int, int]:
    """Up to where the careless consumer says that it stored everything, by partition."""
    wanted = [TopicPartition(name, number) for number in range(partitions)]
    group = clients.consumer({}, cluster.bootstrap.split(","), group_id="control-auto-commit")
    return {p.partition: p.offset for p in group.committed(wanted, timeout=5) if p.offset > 0}


def _age(path: Path) -> float:
    try:
        return time.time() - path.stat().st_mtime
    except FileNotFoundError:
        return 0.0
