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
from standfast.feed.ledger import read_ledger
from standfast.ranges import Ranges
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.drills.judge.log import in_log
from standfastctl.drills.outside import outside
from standfastctl.drills.stream import Stream
from standfastctl.drills.wait import LONG, wait_until
from standfastctl.lab.machine import Lab
from tests.drills.own_topic import RATE, judged, send, topic, whole

pytestmark = [pytest.mark.usefixtures("deployed"), pytest.mark.drill]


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
