"""How long the stream stands still on each rung of the ladder, and in a roll.

    python -m bench.failover [--rounds 4] [--descents 5] [--others 5] [--before COMMIT]
    python -m bench.failover --with zookeeper kraft --rounds 1 --descents 2 --only machine second
    python -m bench.failover --with kraft --rounds 1 --only machine --deaths 20 --session 5000

Each contestant has a lab of three hosts and two witnesses, which is off while another has its turn.
In a turn it goes down the ladder several times under a stream, and rolls one broker each time.
"""

from __future__ import annotations

import argparse
import sys
from collections import defaultdict
from collections.abc import Mapping
from contextlib import ExitStack

from bench import contest
from bench.contest import Rounds
from bench.labs import Site
from bench.turn import DEFAULTS, FENCED, KRAFT, OURS, PLAIN, RUNGS, Turn
from standfastctl.demo.voters import MODES
from standfastctl.errors import ending

CONTESTANTS = {"zookeeper": OURS, "kraft": KRAFT, "plain": PLAIN, "defaults": DEFAULTS}


def main() -> int:
    """Measure, and publish after each turn. Ends with 1 where something does not come back."""
    args = _parsed()
    chosen = dict.fromkeys(CONTESTANTS[of] for of in args.contestants)
    older = {f"{of}, {args.before}": of for of in (OURS, KRAFT) if args.before and of in chosen}
    names = sorted([*older, *chosen], key=lambda name: older.get(name, name) == KRAFT)
    sites = {name: _site(n, older.get(name, name), args.session) for n, name in enumerate(names)}
    for site in sites.values() if args.sink == "postgresql" else ():
        site.use_postgresql()
    found: dict[str, Rounds] = defaultdict(dict)
    with ExitStack() as labs:
        for number in range(args.rounds):
            for name, site in list(sites.items())[:: -1 if number % 2 else 1]:
                turn = Turn(name, site, found)
                if not number:
                    labs.enter_context(site.bare(java=True))
                    if name in older:
                        site.of_commit(args.before)
                    turn.prepare()
                # With Kafka's defaults a descent takes five minutes.
                descents = {OURS: args.descents, KRAFT: args.descents, DEFAULTS: 1}
                deaths = args.deaths * (number + 1) // args.rounds
                turn.take(descents.get(older.get(name, name), args.others), args.only, deaths)
                show(found)
                if not args.session:
                    publish(found)
    return 0


def _parsed() -> argparse.Namespace:
    parser = contest.parser("failover", __doc__, rounds=4)
    add, count = parser.add_argument, contest.count
    who = "the contestants: each mode with TLS, and without it Standfast and Kafka's defaults"
    add("--with", dest="contestants", nargs="+", choices=CONTESTANTS, default=CONTESTANTS, help=who)
    add("--only", nargs="+", choices=RUNGS, default=RUNGS, help="only these rungs")
    add("--descents", type=count, default=5, help="of each mode, in a round")
    add("--others", type=count, default=5, help="those of each other contestant")
    more = "kill the machine of KRaft's active controller until it has died so often in all"
    add("--deaths", type=count, default=0, help=more)
    add("--sink", choices=("postgresql", "sqlite"), default="postgresql")
    add("--session", type=count, metavar="MS", help="try this broker session; printed, not kept")
    add("--before", metavar="COMMIT", help="each mode of that commit too; printed, not kept")
    return parser.parse_args()


def _site(number: int, name: str, session: int | None) -> Site:
    metadata = "kraft" if name == KRAFT else "zookeeper"
    site = Site(number, witnesses=2, tls=name not in (PLAIN, DEFAULTS), metadata=metadata)
    if session:
        setting = {MODES[metadata].session[1]: session}
        site.change(kafka={"settings": {**site.cluster.kafka.settings, **setting}})
    return site


def show(found: Mapping[str, Rounds]) -> None:
    """Print each rung, and how many live brokers were fenced."""
    for rung, rounds in found.items():
        if rung == FENCED:
            counts = rounds[KRAFT][FENCED]
            deaths = f"{len(counts)} silent deaths of the active controller"
            print(f"\n{FENCED}: {sum(counts):g} in {deaths}", flush=True)
        else:
            against = OURS if OURS in rounds else ""
            print(f"\n{rung}\n{contest.table(rounds, against, paired=False)}", flush=True)


def publish(found: Mapping[str, Rounds]) -> None:
    """Renew each row of the page's table that was measured in both modes."""
    rungs = [rung for rung in RUNGS if found.get(rung, {}).keys() >= {OURS, KRAFT}]
    for rung in rungs:
        columns = [name for name in (OURS, KRAFT, DEFAULTS) if name in found[rung]]
        contest.keep(f"modes-{rung}", {name: found[rung][name] for name in columns}, OURS)
    if rungs:
        contest.publish_summary("modes", {f"modes-{rung}": label for rung, label in RUNGS.items()})
    if FENCED in found:
        contest.keep("modes-fenced", found[FENCED])


if __name__ == "__main__":
    with ending(""):
        sys.exit(main())
