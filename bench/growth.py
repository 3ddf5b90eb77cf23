"""How the commands grow with hosts, partitions, topics and records: time, and memory beside it.

    python -m bench.growth [--rounds 3] [--hosts 3 6 12] [--records 100000 1000000] …

Without sizes it measures all four. One thing grows at a time, and one collector reads all of it.
A command that fails at a size is a result, and its output is kept.
"""

from __future__ import annotations

import argparse
import os
import shlex
import shutil
import sys
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from subprocess import TimeoutExpired

from bench import contest
from bench.contest import Figures, Rounds
from bench.labs import LIMIT, Site
from standfast import clients
from standfast.common.servers import group_offsets, proofs
from standfastctl import connect
from standfastctl.cluster.files.layout import DATA, PROGRAMS, STATE
from standfastctl.demo.seen import Seen
from standfastctl.demo.wait import wait_until
from standfastctl.errors import ending
from standfastctl.lab import host as hosts

SIZES = {
    "hosts": (3, 6, 12),
    "partitions": (10, 100, 1_000, 10_000),
    "topics": (10, 100, 1_000),
    "records": (10**5, 10**6, 10**7),
}
FEW = 10_000  # records that are sent at each size where something else grows
FILLED = 1_000  # up to this size: with 10,000 partitions two cores wrote to six of them a second
RECORD = b'{"text": "%b"}' % (b"x" * 188)
LARGE = {"disk": "20GB", "bytes_per_day": "200MB"}
SLOW = 10  # seconds: a command that takes longer is not repeated
SEARCH = ("standfastctl", "records", "trades", "--text=nowhere", f"--wait={LIMIT}")
# What a broker's start gate reads and judges after a crash. This changes nothing.
GATE = f"""
import pathlib, sys
sys.path.insert(0, "{PROGRAMS}/host/current/lib")
from standfastd.gate import broker
quorum = broker.connect.connect("zookeeper", sys.argv[1].split(","))
broker._faults(broker.Data(pathlib.Path("{DATA}")), 1, quorum.partitions(True), False)
"""
HOLE = f"""
import sqlite3
with sqlite3.connect("{STATE}/collector/sink.db", timeout=60) as db:
    last = "SELECT rowid FROM records ORDER BY rowid DESC LIMIT (SELECT count(*) / 10 FROM records)"
    db.execute(f"DELETE FROM records WHERE rowid IN ({{last}})")
"""


def main() -> int:
    """Measure, and publish after each size."""
    parser = contest.parser("growth", __doc__, rounds=3)
    for what in SIZES:
        parser.add_argument(f"--{what}", type=contest.count, nargs="+", metavar="N")
    parser.add_argument("--limit", type=contest.count, default=LIMIT, help="seconds for an audit")
    args = parser.parse_args()
    asked = {what: sorted(getattr(args, what)) for what in SIZES if getattr(args, what)}
    for what, sizes in (asked or SIZES).items():
        found: dict[int, Rounds] = {}
        if what == "hosts":
            for size in sizes:
                with Site(0, brokers=size, topics={"trades": {"partitions": 12}}).bare() as site:
                    grow(site, what, [size], args, found)
        else:
            with Site(0, kafka={"heap": "1G"}, promise=LARGE).bare() as site:
                site.deploy()
                grow(site, what, sizes, args, found)
    return 0


def grow(
    site: Site, what: str, sizes: Sequence[int], args: argparse.Namespace, found: dict[int, Rounds]
) -> None:
    """Bring a lab to each size in turn, and add what its commands take to `found`."""
    site.make_no_archives()
    sent = 0
    for size in sizes:
        measure = partial(_measure, site, found.setdefault(size, {}), f"{size:,} {what}")
        if what == "partitions":
            site.change(topics={"trades": {"partitions": size}})
            os.environ["ALLOW"] = "partitions:trades"
        if what == "topics":
            more = {f"more-{n}": {"partitions": 1} for n in range(size - 1)}
            reads = {
                "topics": ["trades", *more],
                "sink": "local",
                "dead_letter": "trades.dead-letter",
            }
            site.change(topics=more, consumers={"collector": reads})
        if what == "records" or measure("the deploy that makes them", site.deploy, 1):
            if " is stale" in site.said:
                site.run("standfastctl", "roll", "--yes")
            more_records = FEW if size <= FILLED else 10  # an audit of an empty log ends with 1
            sent = fill(site, sent, size if what == "records" else sent + more_records)
            gate = shlex.join(["python3", "-c", GATE, site.cluster.zookeeper_connect])
            commands: dict[str, Callable[[], object]] = {
                "a deploy that changes nothing": site.deploy,
                "status": partial(site.run, "standfastctl", "status"),
                "plan": partial(site.run, "standfastctl", "plan"),
                "topics": partial(site.run, "standfastctl", "topics"),
                "records --text, through the whole topic": partial(site.run, *SEARCH),
                "consumer pause and resume": partial(_pause, site),
                "verify": partial(site.run, "python", "-m", "standfastctl.verify"),
                "a broker's start gate": partial(connect.run, site.cluster, "kafka1", gate, LIMIT),
            }
            for name, command in commands.items():
                measure(name, command, args.rounds)
            site.limit = args.limit
            if measure(
                "audit --all", partial(site.run, "standfastctl", "audit", "--all"), args.rounds
            ):
                site.limit = LIMIT
                wait_until(partial(_proven, site), 4 * LIMIT, "the hosts' proofs", every=10)
                measure("audit", partial(site.run, "standfastctl", "audit"), args.rounds)
                _hole(site)  # the hosts may refill some of it first
                measure(
                    "refill of a tenth, with its audit",
                    partial(site.run, "standfastctl", "refill"),
                    1,
                )
            site.limit = LIMIT
        contest.publish_growth(what, found)


def _pause(site: Site) -> None:
    for action in ("pause", "resume"):
        site.run("standfastctl", "consumer", action, "collector", "--yes")


def _proven(site: Site) -> bool:
    """Whether each host's audit has reached its collector."""
    brokers, name = site.cluster.bootstrap.split(","), "collector"
    for group in set(site.cluster.groups_of(name).values()):
        proven = proofs.read(group, brokers, LIMIT)
        for place, commit in group_offsets.of_group(group, brokers, LIMIT).items():
            wanted = place[0] in site.cluster.consumers[name].topics
            if wanted and (place not in proven or proven[place].offset < commit.offset):
                return False
    return True


def _hole(site: Site) -> None:
    """Take a tenth out of each host's sink."""
    for host in site.cluster.hosts:
        hole = f"runuser -u standfast -- python3 -c {shlex.quote(HOLE)}"
        connect.run(site.cluster, host, hole, LIMIT)


def fill(site: Site, there: int, wanted: int) -> int:
    """Send records to all partitions in turn, and wait until so many are stored. Returns that."""
    cluster, topics = site.cluster, site.cluster.consumers["collector"].topics
    places = [(name, n) for name in topics for n in range(cluster.topics[name].partitions)]
    settings = clients.default_settings("producer")
    producer = clients.producer(settings, cluster.bootstrap.split(","), linger_ms=200)
    for number, (topic, partition) in enumerate(islice(cycle(places), wanted - there), 1):
        producer.produce(topic, RECORD, partition=partition)
        if (number % 50_000 == 0 or number == wanted - there) and producer.flush(LIMIT):
            raise OSError(f"the brokers did not take the records within {LIMIT} s")
    seen = Seen(cluster, site.folder / "clients.log")

    def stored() -> bool:
        return sum(sum(seen.positions("collector", name).values()) for name in topics) >= wanted

    wait_until(stored, LIMIT, f"the collector to store {wanted:,} records", every=1)
    return wanted


def _measure(
    site: Site, found: Rounds, label: str, name: str, command: Callable[[], object], rounds: int
) -> bool:
    """Whether the command ended well each time."""
    try:
        for _ in range(rounds):
            contest.turn(found, name, partial(watched, site, command), label)
            if found[name]["s"][-1] > SLOW:
                break
    except TimeoutExpired as error:
        found[name] = {"over, s": [round(error.timeout)]}
    except OSError as error:
        kept = shutil.copy(site.folder / "said", site.folder / f"{label}, {name}")
        print(f"{label}: {name}: {error} (kept as {kept})", file=sys.stderr)
        found[name] = {}
    return "s" in found[name]


def watched(site: Site, command: Callable[[], object]) -> Figures:
    """Its seconds, and the memory of its largest process: here, and on a host."""
    plan, over, most = site.lab.plan, threading.Event(), {"here, MiB": 0.0, "on a host, MiB": 0.0}
    logged_in = [
        hosts.group(plan, m.name) / "payload/system.slice/ssh.service" for m in plan.machines
    ]
    children = Path(f"/proc/self/task/{os.getpid()}/children")

    def watch() -> None:
        while not over.wait(0.1):
            there = [pid for group in logged_in for pid in hosts.processes(group)]
            here = list(map(int, children.read_text().split()))
            for where, pids in zip(most, (here, there), strict=True):
                most[where] = max([most[where], *map(_peak, pids)])

    threading.Thread(target=watch, daemon=True).start()
    began = time.monotonic()
    try:
        command()
    finally:
        over.set()
    return {"s": time.monotonic() - began, **most}


def _peak(pid: int) -> float:
    with suppress(OSError, IndexError):  # it ended meanwhile
        return int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024
    return 0.0


if __name__ == "__main__":
    with ending(""):
        sys.exit(main())
