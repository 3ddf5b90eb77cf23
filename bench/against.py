"""This tree beside an earlier commit: a producer's rate, and the idle services' CPU.

    python -m bench.against COMMIT [--sink sqlite] [--rounds 8]

Each gets a lab of three hosts with a collector, and they take turns.
"""

from __future__ import annotations

import sys
import time
from contextlib import ExitStack
from functools import partial

from bench import contest, growth, rest
from bench.contest import Figures, Rounds
from bench.labs import LIMIT, Site
from standfast import clients
from standfastctl.demo.wait import wait_until
from standfastctl.errors import ending

RECORDS = 200_000
IDLE_SECONDS = 120.0  # the slowest of the hosts' turns come once a minute


def main() -> int:
    """Measure and publish."""
    parser = contest.parser("against", __doc__, rounds=8)
    parser.add_argument("commit")
    parser.add_argument("--sink", choices=("postgresql", "sqlite"), default="postgresql")
    args = parser.parse_args()
    sites = {"this tree": Site(0), args.commit: Site(1)}
    sites[args.commit].of_commit(args.commit)
    if args.sink == "postgresql":
        for site in sites.values():
            site.use_postgresql()
    found: Rounds = {}
    with ExitStack() as labs:
        for site in sites.values():
            labs.enter_context(site.bare(java=True)).deploy()
            site.make_no_archives()
            _produce(site)  # warms the JVMs up
        for turn in range(args.rounds):  # the JVMs get faster all along, so each goes first in turn
            for name, site in list(sites.items())[:: -1 if turn % 2 else 1]:
                contest.turn(found, name, partial(_produce, site), "a producer")
        for name, site in sites.items():
            site.enter()
            before, began = _ticks(site), time.monotonic()
            time.sleep(IDLE_SECONDS)
            percent = (_ticks(site) - before) / (time.monotonic() - began)
            found[name]["idle, % of a core"] = [round(percent, 2)]
        contest.publish(f"against-{args.sink}", found, against=args.commit)
    return 0


def _produce(site: Site) -> Figures:
    """Send RECORDS at full speed, and wait until the cluster rests again."""
    site.enter()
    brokers = site.cluster.bootstrap.split(",")
    producer = clients.producer(clients.default_settings("producer"), brokers)
    producer.list_topics("trades", LIMIT)
    began = time.monotonic()
    for number in range(1, RECORDS + 1):
        producer.produce("trades", growth.RECORD, partition=number % 6)
        if number % 50_000 == 0 and producer.flush(LIMIT):
            raise OSError(f"the brokers did not take the records within {LIMIT} s")
    rate = RECORDS / (time.monotonic() - began)
    wait_until(partial(_rests, site), LIMIT, "the collectors and their audits")
    return {"records/s": round(rate)}


def _rests(site: Site) -> bool:
    before = _ticks(site)
    time.sleep(12)  # longer than an audit's pause
    return _ticks(site) - before < 60


def _ticks(site: Site) -> int:
    """Return the hundredths of a CPU second that the first host's Python services have used."""
    return sum(ticks for ticks, *_ in rest.look(site.cluster).values())


if __name__ == "__main__":
    with ending(""):
        sys.exit(main())
