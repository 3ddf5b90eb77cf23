"""Each row of cluster/alarms.yml is brought about on the lab: its rule fires, and whoever is to be
woken is told by the inventory's command. `ensemble` is in test_last_stand.py.

Most delays are minutes, so faults that do not touch each other are done at once. The tests go on
from each other, in the order of this file, under one load.

Over 300 lines: it is the one list of how each alarm is brought about.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from datetime import datetime
from functools import partial

import pytest
from confluent_kafka import TopicPartition

from standfast.host.page import history
from standfast.records import FEED_HEADER, SEQUENCE_HEADER
from standfastctl import connect
from standfastctl.cluster.files.layout import (
    ALERTS,
    BIN,
    DATA,
    IDENTITIES,
    METRICS,
    OURS,
    SETS,
    SPOOLS,
    STANDFAST,
)
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.monitoring.rules import SCRAPE, Alarm, alarms_of
from standfastctl.cluster.reassignment.throttle import COPIES
from standfastctl.drills import monitor
from standfastctl.drills.deploys import deploy
from standfastctl.drills.fab import fab
from standfastctl.drills.faults.damage import FLIP
from standfastctl.drills.faults.disks import FREE, NEARLY
from standfastctl.drills.faults.mistakes import send_poison
from standfastctl.drills.ground import DATABASE, DROPIN, Ground
from standfastctl.drills.voters.zookeeper import ZooKeeper
from standfastctl.drills.wait import LONG, NotYet, wait_until
from standfastctl.lab.machine import Lab
from standfastctl.tasks.roll.dynamic import alter_topic
from tests.drills.conftest import loaded
from tests.drills.own_topic import delete, fill, topic
from tests.lab.conftest import Figure

pytestmark = [pytest.mark.drill, pytest.mark.usefixtures("full_lab")]
TOLD = "/var/lib/standfast/alert/told"  # where the lab's `alert:` writes, a line a message
DELAY = 720.0  # seconds: the longest delay of cluster/alarms.yml is ten minutes
LETTERS = "trades.dead-letter"
FLIPS = f"python3 -c {shlex.quote(FLIP)}"
# The probe as deployed, but for one thread, which fails at its first turn.
FAILS = (
    "from standfast.host.probe.machine_figures import Machine; Machine.turn = None; "
    "from standfast.__main__ import main; main()"
)
# Hands the relay argv[1] records of argv[2] bytes.
POST = """
import json, sys, urllib.request as http
body = json.dumps({"key": "drill", "value": {"fill": "x" * int(sys.argv[2])}}).encode()
url, headers = "http://127.0.0.1:8470/topics/trades/records", {"Content-Type": "application/json"}
for _ in range(int(sys.argv[1])):
    http.urlopen(http.Request(url, body, headers), timeout=30).close()
"""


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

    def alter(self, name: str, setting: str, value: str, before: str | None = None) -> None:
        """Change a topic's setting until the test's end."""
        self.undo.callback(alter_topic, self.cluster, name, {setting: before})
        alter_topic(self.cluster, name, {setting: value})

    def send(self, name: str, value: bytes, partition: int = 0, **more: object) -> None:
        """One record."""
        producer = connect.producer(self.cluster, {})
        producer.produce(name, value, partition=partition, **more)
        assert producer.flush(LONG) == 0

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

    def heard(self, *causes: str, beside: Callable[[], object] = dict) -> None:
        """Wait until their rules fire, and somebody is told of those that wake."""

        def look() -> bool:
            beside()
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


def probe_with(*lines: str, unit: str = "standfast-probe") -> str:
    """The script that restarts a machine's probe, or another unit, with these lines more."""
    folder = f"/run/systemd/system/{unit}.service.d"
    write = f"printf '%s\\n' '[Service]' {shlex.join(lines)} > {folder}/{DROPIN}"
    again = f"systemctl daemon-reload; systemctl restart --no-block {unit}"
    return f"mkdir -p {folder}; {write}; {again}"


@pytest.fixture(scope="module")
def whole(
    cluster: Cluster,
    lab: Lab,
    deployed: object,
    figure: Figure,
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[Drill]:
    with loaded(cluster, lab, tmp_path_factory.mktemp("alarms")) as it:
        # What an earlier drill raised within the hour would not be told again.
        forget = f"systemctl stop standfast-alert; rm -f {TOLD} {ALERTS}"
        anew = "systemctl start standfast-alert; systemctl try-restart 'consumer-*'"
        connect.each(cluster.managed, lambda host: it.run(host, f"{forget}; {anew}", LONG))
        found = Drill(it, figure)
        # A lab shares this machine's clock. So a probe's kernel does not say how good it is.
        found.brings("clock")
        hidden = ("TemporaryFileSystem=/run/systemd", "BindPaths=/run/systemd/notify")
        asks = "BindPaths=/run/systemd/system"
        it.run("witness1", probe_with(*hidden, asks, "SystemCallFilter=~adjtimex clock_adjtime"))
        try:
            yield found
        finally:
            it.run("witness1", probe_with())


@pytest.fixture
def drill(whole: Drill) -> Iterator[Drill]:
    with whole.undo:
        yield whole
    whole.it.in_sync()


def test_all_servers_run_and_much_else_is_wrong(drill: Drill) -> None:
    cluster, canary = drill.cluster, drill.cluster.canary.name
    drill.undo.callback(deploy, cluster.path)  # it puts the topics' settings back
    for partition in (0, 1):
        drill.send(canary, b"1", partition)
    drill.it.stream.caught_up()
    drill.brings("sink-away-archive", "late-archive")
    drill.do("db1", f"systemctl stop {DATABASE}", f"systemctl start {DATABASE}")
    drill.brings("disk", "disk-fills")
    drill.do("witness2", NEARLY, FREE)
    drill.brings("throttle-left", "min-isr-differs")
    drill.alter(LETTERS, COPIES[0], "0:1")
    drill.alter(LETTERS, "min.insync.replicas", "1", "2")
    _machines(drill)
    _records(drill)
    # The collector whose sink is away has not read these: one is deleted, the other damaged.
    drill.send(canary, b"1")
    admin = connect.admin(cluster)
    for done in admin.delete_records([TopicPartition(canary, 0, -1)]).values():
        done.result(LONG)
    drill.send(canary, b"1")
    drill.send(canary, os.urandom(500_000), 1)
    drill.brings("canary", f"moved-{canary}", f"damaged-{canary}")
    drill.do("kafka2", f"{FLIPS} active {canary} 1")
    drill.alter(canary, "max.message.bytes", "1")
    _audits(drill)
    _too_much(drill)
    drill.heard("sink-away-archive", "late-archive", "disk", "disk-fills", "canary")
    drill.heard("throttle-left", "min-isr-differs")
    drill.do("db1", f"systemctl start {DATABASE}")
    drill.heard(f"moved-{canary}", f"damaged-{canary}")
    drill.undo.close()
    drill.brings(f"anew-{canary}")
    delete(cluster, canary)
    assert deploy(cluster.path).code == 0
    drill.heard(f"anew-{canary}")
    drill.ended("sink-away-archive", "late-archive", "disk", "stuck-trades", "certificate")


def test_the_monitor_tells_of_a_machine_that_cannot_deliver_its_alarms(drill: Drill) -> None:
    drill.brings("undelivered-witness2")
    mend = f"rmdir {TOLD}; mv {TOLD}.kept {TOLD}; true"
    drill.do("witness2", f"mv {TOLD} {TOLD}.kept; mkdir {TOLD}", mend)
    drill.do("witness2", "logger -p crit -t standfast alarm unheard: by hand")
    drill.heard("undelivered-witness2")
    drill.do("witness2", f"{mend}; logger -p crit -t standfast over unheard: by hand")
    assert fab(drill.cluster.path, "test-alarm").code == 0
    drill.ended("undelivered-witness2")


def _machines(drill: Drill) -> None:
    causes = ("certificate", "not-rolled", "probe", "other", "restarts-consumer-large-trades")
    drill.brings(*causes, "stranger-collector")
    short, staged = f"{IDENTITIES}/short", f"{SETS}/alert/staged"
    make = "openssl req -x509 -newkey ed25519 -nodes -keyout /dev/null -subj /CN=short -days 2"
    drill.do("kafka1", f"mkdir -p {short}; {make} -out {short}/identity.pem", f"rm -r {short}")
    drill.do("kafka1", f"ln -sfn 0 {staged}; touch -h -d '2 days ago' {staged}")
    start = f"ExecStart={BIN}/python3 -c '{FAILS}' probe {SETS}/probe/current/probe.toml"
    failing = probe_with(f"Environment=PYTHONPATH={OURS}/lib", "ExecStart=", start)
    drill.do("kafka3", failing, probe_with())
    drill.do("kafka2", "logger -p crit -t standfast alarm other: by hand")
    stranger = connect.consumer(drill.cluster, "collector")
    stranger.subscribe([LETTERS])
    try:
        for _ in range(3):
            drill.do("kafka1", "systemctl kill -s KILL consumer-large-trades")
            stranger.consume(10_000, 5)
        drill.heard(*causes, "stranger-collector", beside=lambda: stranger.poll(0))
    finally:
        stranger.close()
    drill.do("kafka3", probe_with())


def _records(drill: Drill) -> None:
    drill.brings("dead-letters", "conflict-trades")
    send_poison(drill.cluster, "trades", 0, b"poison")
    same = {FEED_HEADER: f"twice-{time.time():.0f}", SEQUENCE_HEADER: "1"}
    for content in (b'{"a": 1}', b'{"a": 2}'):
        drill.send("trades", content, headers=same)
    drill.heard("dead-letters", "conflict-trades")
    drill.brings("stuck-trades")
    drill.alter(LETTERS, "max.message.bytes", "1")
    send_poison(drill.cluster, "trades", 0, b"poison")
    drill.heard("stuck-trades")
    alter_topic(drill.cluster, LETTERS, {"max.message.bytes": None})


def _audits(drill: Drill) -> None:
    """Of the sink that is away; then its note is made a week old."""
    drill.brings("audit-failed", "audit-old")
    assert fab(drill.cluster.path, "audit", "--collector=archive").code == 1
    note, old = f"{METRICS}/audit-archive.prom", time.time() - 7 * 86_400
    for host in drill.cluster.nodes:
        drill.do(host, f"sed -i '/^standfast_audit_time/s/ .*/ {old}/' {note}", f"rm {note}")
    drill.heard("audit-failed", "audit-old")


def _too_much(drill: Drill) -> None:
    with topic(drill.cluster, "alarms-much", [1], min_insync_replicas="1") as name:
        drill.send(name, b"1")
        asked = (monitor.address(drill.cluster), f'kafka_received_bytes_total{{topic="{name}"}}')
        wait_until(lambda: history.ask(*asked), LONG, "the topic to be scraped", every=2)
        drill.brings("above-promise")
        fill(drill.cluster, name, 1, drill.cluster.promise.bytes_per_day)
        drill.heard("above-promise")


def test_one_machine_is_off_and_then_a_second(drill: Drill) -> None:
    cluster, it = drill.cluster, drill.it
    # `held` stays lowered until kafka2 is back. kafka3 can catch up between a guardian's looks.
    for name, brokers in {"one": [3], "two": [1, 3], "other": [2, 3], "held": [1, 2]}.items():
        drill.undo.enter_context(topic(cluster, f"alarms-{name}", brokers))
    drill.undo.callback(it.boot, cluster.hosts)
    causes = ("away-kafka3", "partitions-offline", "under-min-isr")
    drill.brings(*causes, "under-replicated", "not-scraped")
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
    if cluster.metadata == "zookeeper":  # KRaft has none while it has no quorum: see below
        _no_controller(drill)
    drill.heard(*causes, "under-replicated", "not-scraped", "feed-waits", "feed-spool")
    drill.brings("last-stand", "offline", "min-isr-lowered")
    it.cut("kafka2")
    drill.heard("last-stand", "offline")
    it.boot(["kafka3"])
    drill.heard("min-isr-lowered")
    it.boot(["kafka2"])
    drill.ended(*causes, "last-stand", "offline", "min-isr-lowered")


def _no_controller(drill: Drill) -> None:
    """ZooKeeper names a broker that there is not."""
    as_broker = partial(ZooKeeper(drill.cluster).as_broker, "kafka1")
    drill.brings("controllers")
    as_broker("""set("/controller", b'{"version": 1, "brokerid": 99, "timestamp": "0"}')""")
    try:
        drill.heard("controllers")
    finally:
        as_broker('delete("/controller")')


def test_a_relay_sets_a_record_aside_and_its_certificate_expires(drill: Drill) -> None:
    causes = ("spool-loss-trades", "relay-certificate")
    drill.brings(*causes)
    drill.alter("trades", "max.message.bytes", "300000")
    drill.do("app1", f"python3 -c {shlex.quote(POST)} 1 600000")
    drill.heard("spool-loss-trades")
    drill.do("app1", f"{STANDFAST} spool {SPOOLS}/trades --dismiss")
    # What counts is the first expiry, of its own certificate or of one that it trusts.
    trusted, restart = f"{IDENTITIES}/relay/ca.crt", "systemctl restart standfast-relay"
    make = "openssl req -x509 -newkey ed25519 -nodes -keyout /dev/null -subj /CN=short -days 2"
    short = f"cat {trusted} > /run/ca.crt; {make} >> {trusted}; {restart}"
    drill.do("app1", short, f"cat /run/ca.crt > {trusted}; {restart}")
    drill.heard("relay-certificate")
    drill.undo.close()
    drill.ended(*causes)


def test_a_producer_raises_its_alarms_while_the_whole_cluster_is_off(drill: Drill) -> None:
    cluster, it, relay = drill.cluster, drill.it, "standfast-relay"
    unit = it.run("app1", f"cat /etc/systemd/system/{relay}.service").replace("\\\n", "")
    (start,) = re.findall("^ExecStart=.*", unit, re.M)
    small = probe_with("ExecStart=", f"{start} --spool-bytes=16000000", unit=relay)
    drill.do("app1", f"{small}; systemctl restart {relay}", probe_with(unit=relay))
    causes = ("spool-age-trades", "spool-full-trades", "relay-down")
    drill.brings(*causes)
    drill.undo.callback(it.boot, cluster.nodes)
    it.cut(*cluster.nodes)
    drill.do("app1", f"python3 -c {shlex.quote(POST)} 130 100000")
    drill.heard("spool-age-trades", "spool-full-trades")
    drill.do("app1", f"systemctl kill -s STOP {relay}")
    drill.heard("relay-down")
    it.boot(cluster.nodes)
    drill.ended(*causes)


def test_the_monitor_tells_of_a_producer_that_is_off(drill: Drill) -> None:
    drill.brings("producer-unreachable")
    drill.undo.callback(drill.it.boot, ["app1"])
    drill.it.cut("app1")
    drill.heard("producer-unreachable")
    drill.undo.close()
    drill.ended("producer-unreachable")


def test_a_clock_that_nobody_vouches_for(drill: Drill) -> None:
    drill.heard("clock")


def test_servers_hang(drill: Drill) -> None:
    voter = drill.cluster.quorum.service
    drill.brings("hang-kafka", f"hang-{voter}")
    drill.do("kafka2", "systemctl kill -s STOP kafka")
    drill.do("witness2", f"systemctl kill -s STOP {voter}")
    drill.heard("hang-kafka", f"hang-{voter}")
    drill.ended("hang-kafka", f"hang-{voter}")


def test_a_broker_is_unregistered(drill: Drill) -> None:
    drill.brings("unregistered")
    drill.it.voters.unregister("kafka3")
    drill.heard("unregistered")
    drill.ended("unregistered")
    drill.it.in_sync()


@pytest.mark.metadata("kraft")
def test_a_broker_cannot_reach_the_controllers(drill: Drill) -> None:
    cluster = drill.cluster
    drill.brings("metadata-lag")
    drops = f"meta skuid kafka tcp dport {cluster.quorum.port} drop"
    table = f"table inet drill {{ chain out {{ type filter hook output priority 0; {drops}; }}; }}"
    drill.do("kafka3", f"echo '{table}' | nft -f -", "nft delete table inet drill")
    drill.heard("metadata-lag")


def test_the_gates_hold_servers_back(drill: Drill) -> None:
    """The only copy of a partition is damaged; then it is whole again, and another is not."""
    name = drill.undo.enter_context(
        topic(drill.cluster, "alarms-gate", [2], min_insync_replicas="1")
    )
    drill.send(name, os.urandom(5000))
    voter = drill.cluster.quorum.service
    log = "zookeeper" if voter == "zookeeper" else "metadata"
    drill.brings(f"gate-{voter}", "gate-clock", "gate-kafka", "mended-kafka")
    drill.do("witness2", f"{FLIPS} {log} -; systemctl kill -s KILL {voter}")
    ran, flip = f"{DATA}/replication-offset-checkpoint", f"{FLIPS} active {name} 0"
    stands = f"systemctl kill -s STOP kafka; sleep 2; touch -d '30 days ago' {ran}"
    drill.do("kafka2", f"{stands}; {flip}; systemctl kill -s KILL kafka")
    try:
        drill.heard(f"gate-{voter}", "gate-clock")
        drill.do("kafka2", f"touch {ran}")
        drill.heard("gate-kafka")
    finally:
        drill.do("kafka2", f"touch {ran}; {FLIPS} active trades 0; {flip}")
    drill.heard("mended-kafka")
    drill.ended("gate-clock", "gate-kafka")


def test_no_quorum_and_then_no_machine_in_reach(drill: Drill) -> None:
    voter = drill.cluster.quorum.service
    causes = ["no-quorum"] if voter == "zookeeper" else ["no-quorum", "controllers"]
    drill.brings(*causes)
    for host in ("kafka3", "witness1", "witness2"):
        drill.do(host, f"systemctl stop {voter}", f"systemctl start {voter}")
    drill.heard(*causes)
    drill.undo.close()
    drill.brings("unreachable")
    for host in drill.cluster.nodes:  # the producer still answers
        drill.do(host, "systemctl stop standfast-metrics", "systemctl start standfast-metrics")
    drill.heard("unreachable")
    monitor.shows(drill.cluster, "unreachable")
    drill.undo.close()
    drill.ended("no-quorum", "unreachable")


def test_that_was_every_row(whole: Drill) -> None:
    # The lab has no `creates` and no `size`: tests/servers/security/test_created.py raises those.
    elsewhere = {"ensemble", "unsafe-topics", "outgrown"}
    elsewhere |= {"salvage", "truncated", "rollback", "older-disk"}  # test_older_disks.py
    if whole.cluster.metadata == "kraft":
        # tests/servers/test_kraft_ladder.py raises the first two, and rules.yml has the last.
        elsewhere |= {"unclean-election", "unsupported-feature", "metadata-errors"}
    causes = {one.cause for one in alarms_of(whole.cluster)}
    assert causes - {row(c).cause for c in whole.since} == elsewhere
