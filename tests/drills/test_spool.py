"""Producers are killed and lose power, but no spooled record.

KILLS, CUTS and SEED choose the faults. The seed fixes their order and delays, not the scheduler.
"""

import os
import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from itertools import cycle, islice

import pytest

from standfast.ranges import Ranges
from standfastctl.demo import hosts
from standfastctl.demo.spool import judge
from standfastctl.demo.spool.remote import Application, producer_of
from standfastctl.demo.wait import LONG, wait_until
from tests.drills.common import nothing_is_lost

KILLS, CUTS, SEED = (
    int(os.environ.get(name, usual)) for name, usual in (("KILLS", 60), ("CUTS", 8), ("SEED", 1))
)
KINDS = ("relay", "library", "recovery", "relay", "library")  # of kills, in their proportions
PHASES = ("up", "down", "returning", "up")  # of the cluster; each gets a quarter of the faults
UNIT = "standfast-relay.service"
SPOOL = "/var/lib/drill-spool"
# The library's spool in bytes. The small one fills a segment in about 100 records.
SMALL, LARGE = 2**18, 2**30
LONGEST = 0.6  # seconds that a program produces before its fault
PAUSE = 0.01  # seconds between batches: short, so that many faults strike a request

pytestmark = pytest.mark.lab("deployed", zookeeper="long", on="full")


def plan(seed):
    """Return the faults of each phase: a kind, and a fraction that says when it strikes."""
    chance = random.Random(seed)
    kinds = [*islice(cycle(KINDS), KILLS), *["cut"] * CUTS]
    phases = [[(kind, chance.random()) for kind in kinds[n::4]] for n in range(len(PHASES))]
    return [chance.sample(faults, len(faults)) for faults in phases]


class Producers:
    """A client of the relay, which outlives the relay's kills, and a program with its own spool."""

    def __init__(self, ground, host):
        self.ground, self.cluster, self.host = ground, ground.cluster, host
        place = ground.lab, ground.stream, host
        self.client = Application(*place, "relay", pause=PAUSE)
        self.program = Application(*place, "library", pause=PAUSE, spool=SPOOL, spool_bytes=SMALL)
        self.struck = Counter()
        self.opening = 0.01  # seconds that the program last took to open its spool

    def strike(self, faults):
        """Do the faults. Between two power cuts the relay and the program die side by side."""
        kills = []
        for kind, fraction in faults:
            if kind == "cut":
                self.kill(kills)
                kills = []
                self.cut(fraction)
            else:
                kills.append((kind, fraction))
        self.kill(kills)

    def kill(self, kills):
        with ThreadPoolExecutor(1) as pool:
            relay = pool.map(self.kill_relay, [at for kind, at in kills if kind == "relay"])
            for kind, fraction in kills:
                if kind != "relay":
                    (self.kill_program if kind == "library" else self.kill_recovery)(fraction)
            list(relay)

    def kill_relay(self, fraction):
        before = hosts.unit(self.cluster, self.host, UNIT).pid
        self.client.produces()
        time.sleep(fraction * LONGEST)
        hosts.signal(self.cluster, self.host, UNIT)
        hosts.restarted(self.cluster, self.host, UNIT, before)
        self.struck["kills of the relay"] += 1

    def run_program(self, fraction):
        self.program.start()
        self.program.produces()
        self.opening = self.program.opened
        time.sleep(fraction * LONGEST)

    def kill_program(self, fraction):
        self.run_program(fraction)
        self.ground.run(self.host, f"kill -KILL {self.program.pid}")
        self.program.killed()
        self.struck["kills of the program"] += 1

    def kill_recovery(self, fraction):
        self.program.start(die_after=max(fraction * self.opening, 1e-4))
        self.program.killed()
        within = " while it opened its spool" if self.program.opened is None else ""
        self.struck[f"kills of the program{within}"] += 1

    def cut(self, fraction):
        self.client.produces()
        self.run_program(fraction)
        self.ground.cut(self.host)
        self.client.end()
        self.program.end()
        self.ground.boot([self.host])
        self.client.start()
        self.struck["power cuts"] += 1


@pytest.fixture
def host(ground):
    """The producer's machine, without a spool at SPOOL before and after."""
    name = producer_of(ground.cluster, ground.stream.topic)
    ground.run(name, f"rm -rf {SPOOL}")
    yield name
    ground.boot([name])
    ground.run(name, f"rm -rf {SPOOL}")


@pytest.fixture
def producers(ground, host):
    both = Producers(ground, host)
    yield both
    both.client.end()
    both.program.end()


def oldest_segment(ground, app):
    """Return the first number of the oldest segment that an application's spool still has."""
    names = ground.run(app.host, f"ls {app.options['spool']}").split()
    return min(int(name.removesuffix(".spool")) for name in names if name.endswith(".spool"))


def test_no_spooled_record_is_lost_or_stored_twice(ground, producers, figure):
    client, program, began = producers.client, producers.program, time.monotonic()
    client.start()
    for phase, faults in zip(PHASES, plan(SEED), strict=True):
        if phase == "down":
            ground.cut(*ground.cluster.hosts)
        elif phase == "returning":
            ground.boot(ground.cluster.hosts, wait=False)
        else:
            ground.in_sync()
        program.options["spool_bytes"] = SMALL if phase == "up" else LARGE
        producers.strike(faults)
        print(f"{time.monotonic() - began:.0f} s, cluster {phase}: {dict(producers.struck)}")
    producers.run_program(0)
    client.produces()
    client.stop()
    program.stop()
    assert producers.struck.total() == KILLS + CUTS
    for app in (client, program):
        app.drained()
        verdicts, state = app.verdicts(), app.spool()
        print(f"{app}: {app.repeated} retries were known as repeats; {verdicts}")
        assert judge.problems(verdicts) == []
        assert {record.feed.partition(".")[0] for record in app.records} == {state["feed"]}
        assert state["damaged"] == state["set_aside"] == []
        first = app.records[0].sequence
        wait_until(lambda a=app, n=first: oldest_segment(ground, a) > n, LONG, "a deleted segment")
    nothing_is_lost(ground)
    figure(f"{KILLS} kills and {CUTS} power cuts of a producer", time.monotonic() - began)


def test_a_spool_that_is_not_synced_loses_records_and_the_judge_sees_it(ground, host):
    """The control. No broker listens on the producer itself, so all that it has is its spool."""
    options = {"pause": PAUSE, "spool": SPOOL, "spool_bytes": LARGE}
    app = Application(ground.lab, ground.stream, host, "unsynced", **options)
    app.start(bootstrap=f"127.0.0.1:{ground.cluster.ports.kafka}")
    try:
        app.produces(300)
        ground.cut(host)
    finally:
        app.end()
    ground.boot([host])
    gone = Ranges.of(record.sequence for record in app.records) - Ranges(app.spool()["spooled"])
    assert gone, "nothing was lost: this power cut cuts nothing"
    app.start()
    app.stop()  # at once: it only sends what is left
    app.drained()
    verdicts = app.verdicts(seconds=0)
    print(f"{app}: {verdicts}")
    assert judge.lost(verdicts) >= len(gone)
    assert judge.problems(verdicts)
