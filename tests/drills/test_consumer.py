"""A handler's rollback, a killed collector, and a pause."""

from __future__ import annotations

import shlex
import shutil
from pathlib import Path

import pytest

from drills import faults
from drills.plan import Planned
from standfast.feed.ledger import read_ledger
from standfast.ranges import Ranges
from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.demo import hosts
from standfastctl.demo.fab import fab
from standfastctl.demo.wait import LONG, wait_until
from tests.drills.common import nothing_is_lost, staged, went_well
from tests.lab.common import inventory_with, status, until

pytestmark = pytest.mark.lab("deployed", zookeeper="long", on="full")
SOURCE = Path("build/drills/numbers_seen.py")  # in the project's folder
HANDLER = {"handler": "numbers_seen:handle", "files": [str(SOURCE)], "topics": ["trades"]}
HANDLER |= {"sink": "warehouse", "dead_letter": "trades.dead-letter"}
DROP = "DROP TABLE IF EXISTS numbers, trouble; DROP SCHEMA IF EXISTS standfast_handler_n CASCADE"


def sql(cluster, statement):
    words = ["psql", "-qtAd", "standfast", "-c", "SET ROLE standfast", "-c", statement]
    return connect.run(cluster, "db1", f"runuser -u postgres -- {shlex.join(words)}").split()


def ran(cluster, line):
    done = went_well(fab(cluster.path, *line.split()))
    print(f"$ {line}\n{done.text}[{done.seconds:.1f} s]")
    return done


@pytest.fixture
def own(ground, tmp_path):
    """The cluster with the handler `n`, which is gone again afterwards."""
    cluster = ground.cluster
    (connect.ROOT / SOURCE).parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(Path(__file__).with_name("consumers") / SOURCE.name, connect.ROOT / SOURCE)
    sql(cluster, f"{DROP}; CREATE TABLE numbers (feed text, n bigint); CREATE TABLE trouble ()")
    own = load(inventory_with(cluster, tmp_path, consumers={"n": HANDLER}))
    try:
        staged(own.path)
        yield own
    finally:
        fab(own.path, "consumer", "rollback", "n", "--undo")
        staged(cluster.path)
        ran(cluster, "roll")

        def released():  # its topics stay until the sessions of its static members have ended
            return "has no offset" in fab(cluster.path, "release", "n").text

        wait_until(released, 60, "its release", 2)
        sql(cluster, DROP)


def test_a_bad_handler_is_rolled_back_under_load_and_nothing_is_skipped(ground, own, figure):
    source, stream = connect.ROOT / SOURCE, ground.stream
    source.write_text(source.read_text().replace("BUG = False", "BUG = True"))
    staged(own.path)
    ran(own, "roll --only n")
    sql(own, "INSERT INTO trouble DEFAULT VALUES")
    wait_until(lambda: "stuck" in str(status(own)[0]["causes"]), 60, "it to be stuck", 2)

    figure("a handler's rollback", ran(own, "consumer rollback n").seconds, 30)
    for line in ("consumer rollback n", "roll --only n"):
        assert "nothing to" in ran(own, line).text
    assert "was rolled back" in ran(own, "status").text

    assert stream.stop()
    ran(own, "refill --dead-letters --collector n")
    ledger = read_ledger(stream.ledger)
    rows = f"SELECT n FROM numbers WHERE feed = {ledger.feed!r}"
    wait_until(lambda: len(sql(own, rows)) >= len(ledger.acknowledged), 30, "the last records")
    numbers = [int(n) for n in sql(own, rows)]
    assert len(numbers) == len(ledger.acknowledged)
    assert Ranges.of(numbers).pairs() == ledger.acknowledged.pairs()


def test_a_killed_collector_returns_before_another_host_gets_its_partitions(ground):
    (host, *others), unit = ground.cluster.hosts, "consumer-archive.service"
    ground.stream.healthy()
    faults.strike(ground, Planned("kill -9 of a collector", (host,), "archive"))
    for other in others:
        assert "assigned: " not in hosts.journal(ground.cluster, other, unit, ground.entries[-1].at)
    nothing_is_lost(ground)


def test_a_pause_holds_on_a_host_that_was_off_and_through_its_boot(ground):
    cluster, names, off = ground.cluster, ("archive", "large-trades"), "kafka3"

    def held():
        processes = status(cluster)[0]["hosts"][off]["processes"]
        return [processes[name]["said"].startswith("on hold: paused") for name in names]

    def positions():
        return [ground.stream.seen.positions(name, "trades") for name in names]

    def tell(action):
        ground.kill(off)
        ground.flows()
        for name in names:
            ran(cluster, f"consumer {action} {name} --without {off}")
        before = positions()
        ground.boot([off])
        ground.in_sync()
        return before

    before = tell("pause")
    wait_until(lambda: all(held()), LONG, f"the hold on {off}", 2)
    until(cluster, "full")
    assert "standfastctl consumer resume archive" in ran(cluster, "status").text
    ground.stream.whole(elect=True)
    ran(cluster, "verify")
    assert positions() == before
    tell("resume")
    wait_until(lambda: not any(held()), LONG, f"{off} to go on by itself", 2)
    nothing_is_lost(ground)
