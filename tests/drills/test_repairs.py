"""Deleted rows and a rotten segment are repaired unasked."""

from __future__ import annotations

import shlex
import time

import pytest

from drills.faults.damage import FLIP
from drills.judge.copies import differences
from drills.run import SEGMENT
from standfastctl.cluster.files.layout import DATA, STATE
from standfastctl.demo.database import Database
from standfastctl.demo.digests import digests
from standfastctl.demo.wait import NotYet, wait_until
from tests.drills.common import nothing_is_lost
from tests.drills.own_topic import fill, topic
from tests.lab.common import until

pytestmark = pytest.mark.lab("deployed", zookeeper="long")
FOUND_SECONDS = 1200.0
IN_SQLITE = """
import sqlite3, sys
print(sqlite3.connect(sys.argv[1], 30, isolation_level=None).execute(sys.argv[2]).fetchall())
"""


def delete_a_row_from_each_sink(ground):
    stream, (host, *_) = ground.stream, ground.cluster.hosts
    wait_until(lambda: stream.acknowledged > 100, 60, "some records")
    stream.caught_up()
    delete = f"DELETE FROM records WHERE feed = '{stream.feed}' AND sequence = 50 RETURNING 1"
    words = shlex.join([IN_SQLITE, f"{STATE}/collector/sink.db", delete])
    assert ground.run(host, f"runuser -u standfast -- python3 -c {words}").strip() == "[(1,)]"
    for name in ground.cluster.databases:
        assert Database(stream, name).sql(delete) == "1"


def test_a_flipped_bit_in_a_closed_segment_and_deleted_rows_are_repaired(ground, figure):
    """Both at once: each waits minutes for its turn to be checked."""
    cluster, (*_, follower) = ground.cluster, ground.cluster.hosts
    brokers = [host.broker_id for host in cluster.hosts.values()]
    with topic(cluster, "rotting", brokers, segment_bytes=str(SEGMENT)) as name:
        fill(cluster, name, 1, 3 * SEGMENT)
        delete_a_row_from_each_sink(ground)
        ground.run(follower, f"python3 -c {shlex.quote(FLIP)} closed {name}")
        began, partition = time.monotonic(), f"{name}-0"

        def unlike() -> list[str]:
            copies = digests(cluster, cluster.hosts, DATA, {partition: (0, None)})
            return differences(copies, {partition: len(brokers)})

        def repaired() -> bool:
            if found := unlike():
                raise NotYet(found[0])
            return True

        assert unlike(), "the flip did no damage"
        wait_until(repaired, FOUND_SECONDS, f"{follower} to repair its replica", every=10)
        figure("a rotten closed segment is repaired", time.monotonic() - began)
        ground.stream.complete(ground.stream.collectors, FOUND_SECONDS)
        figure("that, and a deleted row is back in each sink", time.monotonic() - began)
        until(cluster, "full")
    nothing_is_lost(ground)
