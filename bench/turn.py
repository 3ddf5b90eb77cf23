"""One contestant's turn in the failover benchmark: the rungs, and how each is measured."""

from __future__ import annotations

import re
import shutil
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial

from bench import contest
from bench.contest import Figures, Rounds
from bench.fenced import fenced
from bench.labs import LIMIT, Site
from drills.judge import evidence
from standfastctl import connect
from standfastctl.cluster.files.layout import KAFKA, SETS, UNITS, ZOOKEEPER
from standfastctl.cluster.system.shell import sh
from standfastctl.demo import hosts, power
from standfastctl.demo.history import longest_gap
from standfastctl.demo.outside import outside
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import LONG, now, wait_until
from standfastctl.tasks import journal

OURS, PLAIN, DEFAULTS = "Standfast", "Standfast without TLS", "Kafka's defaults, without TLS"
KRAFT = "Standfast on KRaft"
STORED, FENCED = "until stored, s", "live brokers fenced"
RUNGS = {
    "consumer": "kill -9 of a collector, until stored",
    "broker": "kill -9 of a broker",
    "controller": "kill -9 of the controller",
    "hung": "a broker hangs",
    "hung-controller": "the controller hangs",
    "hung-leader": "a broker and the voters' leader hang",
    "host": "a host without the controller dies silently",
    "machine": "the controller's machine dies silently",
    "second": "a second machine dies",
    "all": "all three boot, from when sshd answers",
    "roll": "a broker's restart in a roll",
}
SINGLE = ("consumer", "broker", "controller", "hung", "hung-controller", "hung-leader", "host")
DESCENT = ("machine", "second", "all")  # each needs those before it
RATE = 100  # records a second
UNDER_WAY = 300  # milliseconds after a fault in which an answer from before it may still arrive
# The settings of servers and clients that say how soon somebody is given up, or tried again.
TIMING = (
    "^(zookeeper.(session|connection)|replica.(lag|fetch)|leader.imbalance|socket.[^r]|request"
    "|reconnect|retry|topic.metadata|coordinator|session|heartbeat|max.in.flight)"
)
AS_SHIPPED = sh(
    f"sed -i -E '/{TIMING}/d; s/^tickTime=.*/tickTime=2000/; s/^syncLimit=.*/syncLimit=5/'"
    f" {SETS}/*/current/*.properties",
    f"for unit in kafka zookeeper; do mkdir -p {UNITS}/$unit.service.d; printf '%s\\n' '[Service]'"
    f" ExecStartPre= ExecStartPost= ExecStopPost= > {UNITS}/$unit.service.d/bench.conf; done",
    "systemctl stop '*-classes.service'",
    f"rm -f {KAFKA}/classes.jsa {ZOOKEEPER}/classes.jsa",
)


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
        self.pending: list[str] = []  # the hosts whose broker has a change to be rolled

    def prepare(self) -> None:
        """Deploy onto new hosts."""
        self.measure("deploy", lambda: {"a deploy onto five machines, s": self.site.deploy()})
        if self.name == DEFAULTS:
            self.site.everywhere(AS_SHIPPED)
            self.kill(*self.cluster.nodes)
        else:
            wait_until(lambda: hosts.archived(self.cluster), LIMIT, "the archives", every=1)

    def take(self, descents: int, rungs: Collection[str], deaths: int) -> None:
        """Switch the lab on, measure `rungs`, and switch it off. KRaft's active controller dies
        until that has happened `deaths` times, earlier turns included.
        """
        self.site.enter()
        self.boot(*self.cluster.nodes)
        with self.stream() as stream:
            for _ in range(descents):
                for rung in SINGLE:
                    if rung in rungs:
                        self.single(rung, stream)
                if "roll" in rungs and self.name != DEFAULTS:  # a roll would not take its files
                    self.restart(stream)
                self.descend(stream, rungs)
            while self.name == KRAFT and self.deaths() < deaths:
                self.depose(stream)
        self.kill(*self.cluster.nodes)

    @contextmanager
    def stream(self) -> Iterator[Stream]:
        """One that flows, on a healthy cluster. Raises OSError where a record of it is lost."""
        shutil.rmtree(folder := self.site.folder / "stream", ignore_errors=True)
        with Stream(self.cluster, folder, rate=RATE, name="bench") as stream:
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
        voters, signal = stream.seen.voters, partial(hosts.signal, self.cluster)
        leader, controller = voters.serve(), self.controller(stream)
        *_, other = (host for host in self.alive if host != controller)
        controlling = f"{voters.controlling}.service"

        def both() -> int:
            at = signal(leader, self.cluster.quorum.unit, "STOP")
            signal(other, "kafka.service", "STOP")
            return at

        faults: dict[str, Callable[[], int]] = {
            "consumer": partial(signal, other, "consumer-collector.service"),
            "broker": partial(signal, other, "kafka.service"),
            "controller": partial(signal, controller, controlling),
            "hung": partial(signal, other, "kafka.service", "STOP"),
            "hung-controller": partial(signal, controller, controlling, "STOP"),
            "hung-leader": both,
            "host": partial(self.kill, other),
        }
        self.rung(rung, stream, faults[rung])
        if other not in self.alive:
            self.boot(other)
        stream.healthy()

    def descend(self, stream: Stream, rungs: Collection[str]) -> None:
        """Down the rest of the ladder as far as `rungs` go, and up again."""
        depth = max((n for n, rung in enumerate(DESCENT, 1) if rung in rungs), default=0)
        if not depth:
            return
        stream.seen.voters.serve()
        stream.restored()
        if self.controller(stream) not in self.cluster.hosts:
            stream.seen.voters.lead_on_a_host()
        first = self.controller(stream)
        second, third = (host for host in self.alive if host != first)
        with self.counted(first):
            self.rung("machine", stream, partial(self.kill, first))
        if depth > 1:
            self.rung("second", stream, partial(self.kill, second))
        if depth > 2:
            self.kill(third)
            self.rung("all", stream, partial(self.boot, *self.cluster.hosts))
        else:
            self.boot(first, second)
        stream.healthy()

    def depose(self, stream: Stream) -> None:
        """Kill the machine of the active controller, host or witness, and boot it once the new
        controller's first session is over. Only the fenced brokers are counted.
        """
        voters, session = stream.seen.voters, evidence.settings(self.cluster)["session_ms"] / 1000
        active = voters.serve()
        with self.counted(active):
            self.kill(active)
            wait_until(voters.leader, LONG, "a new active controller")
            time.sleep(session * 9 / 8)  # it looks for expired sessions eight times in one
        self.boot(active)
        stream.whole(elect=True)

    @contextmanager
    def counted(self, dead: str) -> Iterator[None]:
        """On KRaft, note how many brokers are fenced in the block, but for that of `dead`."""
        if self.name != KRAFT:
            yield
            return
        with fenced(self.cluster) as names:
            yield
        self.measure(FENCED, lambda: {FENCED: len(names - {dead})})

    def deaths(self) -> int:
        """How many deaths were `counted`."""
        return len(self.found.get(FENCED, {}).get(self.name, {}).get(FENCED, ()))

    def controller(self, stream: Stream) -> str:
        """The machine of Kafka's controller."""
        return wait_until(stream.seen.controller, LONG, "a controller")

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

    def restart(self, stream: Stream) -> None:
        """Roll the next broker in turn, so that there are as many restarts as crashes."""
        if not self.pending:
            self.site.change_a_setting()
            self.site.deploy()
            self.pending = list(self.cluster.hosts)
        self.rung("roll", stream, partial(self.roll, self.pending.pop(0)))

    def roll(self, host: str) -> int:
        """Roll one host. Returns when its step began."""
        self.site.run("standfastctl", "roll", "--yes", "--only", host)
        entries = journal.read(self.site.checkout / "journal" / f"{self.cluster.name}.jsonl")
        return int(1000 * max(entry["at"] for entry in entries if entry["event"] == "step"))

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
