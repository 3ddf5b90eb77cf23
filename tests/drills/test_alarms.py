"""Machines die: rules fire, and alarms are delivered.

The tests go on from each other under one load. tests/servers/monitoring/test_rules.py has every
rule, and the unit tests what raises each alarm.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import datetime

import pytest

from drills import monitor
from drills.ground import Ground
from standfastctl import connect
from standfastctl.cluster.files.layout import (
    ALERTS,
    METRICS,
    STANDFAST,
)
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.monitoring.rules import SCRAPE, Alarm, alarms_of
from standfastctl.demo.fab import fab
from standfastctl.demo.wait import LONG, NotYet, wait_until
from standfastctl.lab.machine import Lab
from tests.drills.common import loaded
from tests.drills.own_topic import topic
from tests.lab.common import Figure

pytestmark = pytest.mark.lab("deployed", zookeeper="long", on="full")
TOLD = "/var/lib/standfast/alert/told"  # where the lab's `alert:` writes, a line a message
DELAY = 720.0  # seconds: the longest delay of cluster/alarms.yml is ten minutes


def row(cause: str) -> Alarm:
    rows = alarms_of(connect.cluster())
    return next(one for one in rows if re.fullmatch(one.pattern, cause))


class Drill:
    """The lab under its load, and since when each cause is brought about."""

    def __init__(self, it: Ground, figure: Figure) -> None:
        self.it, self.cluster, self._figure = it, it.cluster, figure
        self.since: dict[str, float] = {}
        self.undo = ExitStack()

    def brings(self, *causes: str) -> None:
        """What follows brings these about."""
        self.since |= dict.fromkeys(causes, time.time())

    def do(self, host: str, script: str, undo: str = "true") -> None:
        """Run a script on a host, and another at the test's end."""
        self.undo.callback(self.it.run, host, undo, LONG)
        self.it.run(host, script, LONG)

    def told(self, state: str) -> dict[tuple[str, str], float]:
        """When each machine that is on first told of each cause: "alarm", or "over"."""
        answers = connect.each(self.cluster.managed, lambda h: self.it.run(h, f"cat {TOLD}; true"))
        # The command writes a message and its newline apart, so a file can end without one.
        text = "\n".join(text for text in answers.values() if isinstance(text, str))
        found: dict[tuple[str, str], float] = {}
        for said in map(json.loads, re.findall(r'\{"cluster".*"\}$', text, re.M)):
            at = datetime.fromisoformat(said["at"]).timestamp()
            if said["state"] == state and at + 1 >= self.since.get(said["cause"], at + 9):
                found.setdefault((said["host"], said["cause"]), at)
        return found

    def heard(self, *causes: str) -> None:
        """Wait until their rules fire, and somebody is told of those that wake."""

        def look() -> bool:
            fired = {c: monitor.fired(self.cluster, self.since[c]).get(c) for c in causes}
            if silent := [cause for cause, at in fired.items() if not at]:
                raise NotYet(f"no rule fires for {silent}")
            told = {c: at for (_, c), at in sorted(self.told("alarm").items(), key=lambda t: -t[1])}
            if untold := [c for c in causes if row(c).severity == "critical" and c not in told]:
                raise NotYet(f"nobody was told of {untold}")
            for cause, at in fired.items():
                of, began = (
                    ("alarm", told[cause]) if row(cause).own else ("fault", self.since[cause])
                )
                what = f"{cause}: from the {of} until its rule fires"
                self._figure(what, at - began, row(cause).delay + SCRAPE)
            return True

        wait_until(look, DELAY, f"{', '.join(causes)} to be heard of", every=3)

    def ended(self, *causes: str) -> None:
        """Wait until whoever was told of them is told of their end."""

        def look() -> bool:
            left = self.told("alarm").keys() - self.told("over").keys()
            if still := sorted(one for one in left if one[1] in causes):
                raise NotYet(f"the end was not told: {still}")
            return True

        wait_until(look, DELAY, "the ends to be told", every=5)


@pytest.fixture(scope="module")
def whole(
    cluster: Cluster,
    lab: Lab,
    figure: Figure,
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[Drill]:
    with loaded(cluster, lab, tmp_path_factory.mktemp("alarms")) as it:
        # What an earlier drill raised within the hour would not be told again.
        forget = f"systemctl stop standfast-alert; rm -f {TOLD} {ALERTS}"
        anew = "systemctl start standfast-alert; systemctl try-restart 'consumer-*'"
        connect.each(cluster.managed, lambda host: it.run(host, f"{forget}; {anew}", LONG))
        yield Drill(it, figure)


@pytest.fixture
def drill(whole: Drill) -> Iterator[Drill]:
    with whole.undo:
        yield whole
    whole.it.in_sync()


def test_the_monitor_tells_of_a_machine_that_cannot_deliver_its_alarms(drill: Drill) -> None:
    drill.brings("undelivered-witness2")
    mend = f"rmdir {TOLD}; mv {TOLD}.kept {TOLD}; true"
    drill.do("witness2", f"mv {TOLD} {TOLD}.kept; mkdir {TOLD}", mend)
    drill.do("witness2", "logger -p crit -t standfast alarm unheard: by hand")
    drill.heard("undelivered-witness2")
    drill.do("witness2", f"{mend}; logger -p crit -t standfast over unheard: by hand")
    assert fab(drill.cluster.path, "test-alarm").code == 0
    drill.ended("undelivered-witness2")


def test_one_machine_is_off_and_then_a_second(drill: Drill) -> None:
    cluster, it = drill.cluster, drill.it
    # `held` stays lowered until kafka2 is back. kafka3 can catch up between a guardian's looks.
    for name, brokers in {"one": [3], "two": [1, 3], "other": [2, 3], "held": [1, 2]}.items():
        drill.undo.enter_context(topic(cluster, f"alarms-{name}", brokers))
    drill.undo.callback(it.boot, cluster.hosts)
    causes = ("away-kafka3", "partitions-offline", "under-min-isr")
    drill.brings(*causes)
    it.cut("kafka3")
    it.flows()
    drill.brings("feed-waits", "feed-spool")
    feed = (
        f"{STANDFAST} feed --bootstrap {cluster.bootstrap} --topic alarms-one --generate 0 --rate 1"
    )
    run = f"systemd-run --collect -u drill-feed {feed} --drain 0 --metrics {METRICS}/feed.prom"
    spool = "/var/tmp/drill-spool"
    drill.do("witness2", f"{run} --spool {spool}", f"systemctl stop drill-feed; rm -r {spool}")
    monitor.shows(cluster, "down")  # alarms-one cannot be written
    drill.heard(*causes, "feed-waits", "feed-spool")
    drill.brings("last-stand", "offline", "min-isr-lowered")
    it.cut("kafka2")
    drill.heard("last-stand", "offline")
    it.boot(["kafka3"])
    drill.heard("min-isr-lowered")
    it.boot(["kafka2"])
    drill.ended(*causes, "last-stand", "offline", "min-isr-lowered")
