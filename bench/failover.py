"""How long the stream stands still on each rung of the ladder, and in a roll.

    python -m bench.failover [--rounds 4] [--descents 5] [--others 5] [--before COMMIT] [--tls]
    python -m bench.failover --rounds 1 --descents 3 --only hung machine

Each contestant has a lab of three hosts and two witnesses, which is off while another has its turn.
In a turn it goes down the ladder several times under a stream, and rolls its brokers once.
"""

from __future__ import annotations

import re
import shutil
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial

from bench import contest
from bench.contest import Figures, Rounds
from bench.labs import Site
from standfast.servers.questions import zookeeper_mode
from standfastctl import connect
from standfastctl.cluster.files.layout import KAFKA, SETS, UNITS, ZOOKEEPER
from standfastctl.cluster.roll.commands import sh
from standfastctl.drills import hosts, power
from standfastctl.drills.history import longest_gap
from standfastctl.drills.outside import outside
from standfastctl.drills.stream import Stream
from standfastctl.drills.wait import LONG, now, wait_until

OURS, PLAIN, DEFAULTS = "Standfast", "Standfast without TLS", "Kafka's defaults, without TLS"
STORED = "until stored, s"
RUNGS = {
    "consumer": "kill -9 of a collector, until stored",
    "broker": "kill -9 of a broker",
    "controller": "kill -9 of the controller",
    "hung": "a broker hangs",
    "hung-controller": "the controller hangs",
    "hung-leader": "a broker and ZooKeeper's leader hang",
    "machine": "the controller's machine dies silently",
    "second": "a second machine dies",
    "all": "all three boot, from when sshd answers",
    "roll": "a roll of the brokers",
}
OF_A_BROKER = ("broker", "controller", "hung", "hung-controller", "hung-leader")
RATE, ROLL_RATE = 100, 500  # records a second
UNDER_WAY = 300  # milliseconds after a fault in which an answer from before it may still arrive
# The settings of servers and clients that say how soon somebody is given up, or tried again.
TIMING = (
    "^(zookeeper.(session|connection)|replica.(lag|fetch)|leader.imbalance|socket|request|reconnect"
    "|retry|topic.metadata|coordinator|session|heartbeat|max.in.flight)"
)
AS_SHIPPED = sh(
    f"sed -i -E '/{TIMING}/d; s/^tickTime=.*/tickTime=2000/; s/^syncLimit=.*/syncLimit=5/'"
    f" {SETS}/*/current/*.properties",
    f"for unit in kafka zookeeper; do mkdir -p {UNITS}/$unit.service.d; printf '%s\\n' '[Service]'"
    f" ExecStartPre= ExecStartPost= ExecStopPost= > {UNITS}/$unit.service.d/bench.conf; done",
    "systemctl stop '*-classes.service'",
    f"rm -f {KAFKA}/classes.jsa {ZOOKEEPER}/classes.jsa",
)


def main() -> int:
    """Measure, and publish after each turn. Ends with 1 where something does not come back."""
    parser = contest.parser("failover", __doc__, rounds=4)
    parser.add_argument("--descents", type=contest.count, default=5, help="of Standfast, a round")
    parser.add_argument("--others", type=contest.count, default=5, help="those of each other one")
    parser.add_argument("--before", metavar="COMMIT", help="compare with it; printed, not kept")
    parser.add_argument("--tls", action="store_true", help="only with and without; not on the page")
    alone = "only these rungs, and only Standfast; printed, not kept"
    parser.add_argument("--only", nargs="+", choices=[*OF_A_BROKER, "machine"], help=alone)
    args = parser.parse_args()
    older = f"commit {args.before}"
    others = [PLAIN] if args.tls else [] if args.only else [PLAIN, DEFAULTS]
    names = [*([older] if args.before else []), OURS, *others]
    sites = {of: Site(n, witnesses=2, tls=of in (OURS, older)) for n, of in enumerate(names)}
    found: dict[str, Rounds] = defaultdict(dict)
    with ExitStack() as labs:
        for number in range(args.rounds):
            for name, site in list(sites.items())[:: -1 if number % 2 else 1]:
                turn = Turn(name, site, found)
                if not number:
                    labs.enter_context(site.bare())
                    if name == older:
                        site.of_commit(args.before)
                    turn.prepare()
                # With Kafka's defaults a descent takes five minutes.
                turn.take({OURS: args.descents, DEFAULTS: 1}.get(name, args.others), args.only)
                if args.only:
                    show(found)
                else:
                    publish(found, args.tls)
    return 0


def show(found: Mapping[str, Rounds]) -> None:
    """Print each rung that Standfast has been measured on."""
    for rung, rounds in found.items():
        if OURS in rounds:
            print(f"\n{rung}\n{contest.table(rounds, OURS, paired=False)}", flush=True)


def publish(found: Mapping[str, Rounds], tls: bool) -> None:
    """Print each rung, and keep it for the page without the commit that it is compared with.
    For `tls`, keep all in one result and leave the page alone.
    """
    show(found)
    rows: Rounds = {}
    for rung, rounds in found.items():
        if OURS not in rounds:
            continue
        current = {name: rounds[name] for name in (OURS, PLAIN, DEFAULTS) if name in rounds}
        if not tls and rung in RUNGS:
            contest.keep(f"failover-{rung}", current, OURS)
        for name, figures in current.items():
            rows[f"{rung}: {name}"] = {"seconds": next(iter(figures.values()))}
            rows[f"{rung}: {name}"] |= {of: figures[of] for of in (contest.BUSY, contest.STOLEN)}
    if not tls:
        labels = {f"failover-{rung}": label for rung, label in RUNGS.items()}
        contest.publish_summary("failover", labels, also=STORED)
    elif rows:
        contest.keep("failover-tls", rows)


def standstill(times: Mapping[int, Iterable[int]], begin: int, end: int) -> float:
    """The longest seconds, from `begin` to `end`, in which nothing happened in one partition.
    `times` are by partition; all in Unix milliseconds.
    """
    since = ([begin, *sorted(at for at in series if at > begin)] for series in times.values())
    return max(longest_gap(series, begin, end) for series in since)


class Turn:
    """One contestant's turn; it adds to `found`, by rung."""

    def __init__(self, name: str, site: Site, found: dict[str, Rounds]) -> None:
        self.name, self.site, self.found = name, site, found
        self.cluster, self.alive = site.cluster, list(site.cluster.hosts)

    def prepare(self) -> None:
        """Deploy onto bare hosts."""
        self.measure("deploy", lambda: {"a deploy onto five bare machines, s": self.site.deploy()})
        if self.name == DEFAULTS:
            self.site.everywhere(AS_SHIPPED)
            self.kill(*self.cluster.nodes)
        else:
            wait_until(lambda: hosts.archived(self.cluster), LONG, "the archives", every=1)

    def take(self, descents: int, only: Sequence[str] | None) -> None:
        """Switch the lab on, measure every rung or `only` some, and switch it off."""
        self.site.enter()
        self.boot(*self.cluster.nodes)
        with self.stream(RATE) as stream:
            for _ in range(descents):
                for rung in only or OF_A_BROKER:
                    self.single(rung, stream)
                if not only:
                    self.descend(stream)
        if not only and self.name != DEFAULTS:  # a roll would not take its files
            self.site.change_a_setting()
            self.site.deploy()
            with self.stream(ROLL_RATE) as stream:
                self.rung("roll", stream, self.roll)
        self.kill(*self.cluster.nodes)

    @contextmanager
    def stream(self, rate: int) -> Iterator[Stream]:
        """One that flows, on a healthy cluster. Raises OSError where a record of it is lost."""
        shutil.rmtree(folder := self.site.folder / "stream", ignore_errors=True)
        with Stream(self.cluster, folder, rate=rate, name="bench") as stream:
            if self.name == DEFAULTS:
                path = folder / "producer.properties"
                path.write_text(re.sub(f"{TIMING}.*", "", path.read_text(), flags=re.M))
            stream.whole(elect=True)
            stream.start()
            stream.healthy()
            yield stream
            stream.stop()
            if problems := stream.result().problems():
                raise OSError(f"{self.name}: {'; '.join(problems)}")

    def single(self, rung: str, stream: Stream) -> None:
        """One fault on a healthy cluster, and back to health. The probes end what hangs."""
        controller, *_, other = self.ranked(stream)
        leader, signal = self.leader(), partial(hosts.signal, self.cluster)

        def both() -> int:
            at = signal(leader, "zookeeper.service", "STOP")
            signal(other, "kafka.service", "STOP")
            return at

        faults: dict[str, Callable[[], int]] = {
            "broker": partial(signal, other, "kafka.service"),
            "controller": partial(signal, controller, "kafka.service"),
            "hung": partial(signal, other, "kafka.service", "STOP"),
            "hung-controller": partial(signal, controller, "kafka.service", "STOP"),
            "hung-leader": both,
            "machine": partial(self.kill, controller),
        }
        self.rung(rung, stream, faults[rung])
        if controller not in self.alive:
            self.boot(controller)
        self.leader()
        stream.healthy()

    def descend(self, stream: Stream) -> None:
        """Down the rest of the ladder, and up again."""
        crash = partial(hosts.signal, self.cluster)
        first, second, third = self.ranked(stream)
        self.rung("consumer", stream, partial(crash, first, "consumer-collector.service"))
        stream.restored()
        self.rung("machine", stream, partial(self.kill, first))
        self.rung("second", stream, partial(self.kill, second))
        self.kill(third)
        self.rung("all", stream, partial(self.boot, *self.cluster.hosts))
        stream.healthy()

    def ranked(self, stream: Stream) -> list[str]:
        """The hosts, the controller's first."""
        controller = wait_until(stream.seen.controller, LONG, "a controller")
        return sorted(self.alive, key=lambda host: host != controller)

    def leader(self) -> str:
        """Wait until every voter serves, and return the one that leads."""

        def found() -> str:
            port = self.cluster.ports.zookeeper
            modes = {
                zookeeper_mode(f"{voter.address}:{port}", 3): name
                for name, voter in self.cluster.voters.items()
            }
            return modes["leader"] if modes.keys() == {"leader", "follower"} else ""

        return wait_until(found, LONG, "every voter to serve", every=1)

    def kill(self, *names: str) -> int:
        """Let machines die silently. Returns when."""
        self.alive, at = [host for host in self.alive if host not in names], now()
        with outside():
            self.site.lab.kill(*names)
        return at

    def boot(self, *names: str) -> int:
        """Switch machines on. Returns when sshd answered on all."""
        self.alive = list(self.cluster.hosts)
        return power.boot(self.site.lab, names, print, wait=False)

    def roll(self) -> int:
        """Restart each broker. Returns when that began."""
        at = now()
        self.site.run("fab", "roll", "--yes")
        return at

    def rung(self, rung: str, stream: Stream, fault: Callable[[], int]) -> None:
        """Bring a fault about, and wait until each partition takes and stores records again."""

        def measured() -> Figures:
            at = fault()
            stream.flows(since=max(now(), at + UNDER_WAY))
            acknowledged = standstill(stream.history.at, at, now())
            stream.caught_up()
            end, stored = now(), defaultdict[int, list[int]](list)
            ask = partial(hosts.stored_times, self.cluster, collector="collector", feed=stream.feed)
            for answer in connect.each(self.alive, ask).values():
                if isinstance(answer, OSError):
                    raise answer
                for partition, times in answer.items():
                    stored[partition] += times
            sink = {STORED: standstill(stored, at, end)}
            return sink if rung == "consumer" else {"until acknowledged, s": acknowledged, **sink}

        if self.alive:
            stream.calm(5)
        self.measure(rung, measured)

    def measure(self, rung: str, contestant: Callable[[], Figures]) -> None:
        """Measure once more."""
        contest.turn(self.found[rung], self.name, contestant, rung)


if __name__ == "__main__":
    sys.exit(main())
