"""Is a live broker ever fenced on KRaft: at full load, by a JVM that pauses, or in a boot?

    python -m bench.steady [--minutes 60] [--rounds 5]

Three hosts and two witnesses are a round trip of 10 ms apart. Ends with 1 if a broker was fenced.
"""

from __future__ import annotations

import sys
import time
from collections import defaultdict
from concurrent.futures import Future, wait

from confluent_kafka import TopicPartition

from bench import contest, growth
from bench.fenced import fenced
from bench.labs import LIMIT, Site
from bench.turn import KRAFT, Turn
from standfast import clients
from standfastctl.cluster.system.shell import sh
from standfastctl.demo import hosts
from standfastctl.demo.outside import outside
from standfastctl.demo.stream import Stream
from standfastctl.errors import ending
from standfastctl.lab import delay

ONE_WAY_MS = 5
TOPIC, PARTITIONS, BURST = "load", 6, 50_000


def main() -> int:
    """Print whose broker was fenced in each part."""
    parser = contest.parser("steady", __doc__)
    parser.add_argument("--minutes", type=contest.count, default=60, help="at full load")
    args = parser.parse_args()
    site = Site(0, witnesses=2, metadata="kraft", promise={"disk": "6GB"})
    site.change(topics={TOPIC: {"partitions": PARTITIONS, "settings": {"segment.bytes": 2**25}}})
    turn, found = Turn(KRAFT, site, defaultdict(dict)), list[str]()

    def note(part: str, names: set[str]) -> None:
        print(f"{part}: fenced: {', '.join(sorted(names)) or 'none'}", flush=True)
        found.extend(names)

    with site.bare(java=True):
        turn.prepare()
        _set_apart(site)
        with turn.stream() as stream:
            with fenced(site.cluster) as names:
                rate = _load(site, 60 * args.minutes)
            note(f"{args.minutes} minutes at {rate:,.0f} records/s", names)
            for _ in range(args.rounds):
                note("each broker and the active controller pause for 1 s", _pause(site, stream))
            for number in range(args.rounds):
                host = turn.alive[number % len(turn.alive)]
                note(f"{host} dies and boots", _boot(turn, stream, host))
        for host in site.cluster.hosts:  # the others were fenced because their sessions ended
            said = hosts.journal(site.cluster, host, "standfast-guardian", 0).splitlines()
            print(f"{host}: {[line for line in said if 'fenced' in line]}")
    return int(bool(found))


def _set_apart(site: Site) -> None:
    with outside():
        delay.apply(site.lab.plan, ONE_WAY_MS)
        delay.include_hosts(site.lab.plan)


def _pause(site: Site, stream: Stream) -> set[str]:
    jvms = [(host, "kafka") for host in site.cluster.hosts]
    with fenced(site.cluster) as names:
        for host, unit in [*jvms, (stream.seen.voters.serve(), "kafka-controller")]:
            find = f"pid=$(systemctl show -p MainPID --value {unit})"
            pause = sh(find, "kill -STOP $pid", "sleep 1", "kill -CONT $pid")
            hosts.everywhere(site.cluster, [host], pause)
            time.sleep(8)  # longer than a session
    return names


def _boot(turn: Turn, stream: Stream, host: str) -> set[str]:
    """Return the other hosts that were fenced, and this one if that happened after its return."""
    with fenced(turn.cluster) as others:
        turn.kill(host)
        stream.flows(since=int(1000 * (time.time() + 5)))
        with fenced(turn.cluster) as anybody:
            turn.boot(host)
            with outside():
                delay.include_hosts(turn.site.lab.plan)
            stream.healthy()
    return (others - {host}) | anybody


def _load(site: Site, seconds: float) -> float:
    """Send as fast as the brokers acknowledge, and delete it again. Returns records a second."""
    brokers = site.cluster.bootstrap.split(",")
    producer = clients.producer(clients.default_settings("producer"), brokers)
    admin, began, sent = clients.admin(brokers), time.monotonic(), 0
    deletions: list[Future[object]] = []
    while time.monotonic() - began < seconds:
        for number in range(BURST):
            producer.produce(TOPIC, growth.RECORD, partition=number % PARTITIONS)
        sent, deadline = sent + BURST, time.monotonic() + LIMIT
        while len(producer) > BURST // 2:  # the queue never runs dry
            if producer.poll(0.05) == 0 and time.monotonic() > deadline:
                raise OSError(f"the brokers did not take the records within {LIMIT} s")
        ends = [TopicPartition(TOPIC, number, -1) for number in range(PARTITIONS)]
        deletions += admin.delete_records(ends).values()
    rate = (sent - len(producer)) / (time.monotonic() - began)
    wait(deletions, LIMIT)  # none is in flight when the client closes
    return rate


if __name__ == "__main__":
    with ending(""):
        sys.exit(main())
