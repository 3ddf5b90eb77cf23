"""What the drills share: a load with its judgement, and commands that must succeed."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from drills.ground import Entry, Ground
from standfastctl import connect
from standfastctl.cluster.files.layout import LOCK
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed import snapshot
from standfastctl.cluster.reassignment.throttle import limited_brokers, limited_topics
from standfastctl.cluster.replace.known_hosts import fingerprint
from standfastctl.cluster.system.shell import sh
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import Done
from standfastctl.demo.hosts import Unit
from standfastctl.demo.outside import outside
from standfastctl.demo.result import Result
from standfastctl.demo.seen import Seen
from standfastctl.demo.stream import Stream
from standfastctl.lab.machine import Lab
from standfastctl.queries import ask
from standfastctl.tasks import all_of, run_on
from standfastctl.tasks.lock import SILENCE
from tests.lab.common import processes

PAUSE = 2.0  # seconds: the target for a pause of acknowledgements
LONGEST = 1800.0  # seconds for one command, on a machine with much else to do
LITTLE, MUCH = 200.0, 500.0  # records a second
RESTARTS = {"queued.max.requests": "600"}  # Kafka reads it at its start


def said(entry: Entry) -> None:
    """Print a fault when it is over."""
    print(f"{entry.kind} {entry.targets}: {entry.pause:.1f} s {entry.error}")


@contextmanager
def loaded(
    cluster: Cluster, lab: Lab, folder: Path, say: Callable[[Entry], None] = said, thin=False
) -> Iterator[Ground]:
    """The lab under a load of the topic trades; afterwards it is whole again."""
    with Stream(cluster, folder, rate=100, name="drill") as stream:
        it = Ground(cluster, lab, stream, folder / "faults.jsonl", say)
        if thin:
            stream.thin()
        stream.start()
        try:
            it.in_sync()
            yield it
        finally:
            it.heal()
            it.in_sync()


def nothing_is_lost(ground: Ground) -> Result:
    """The load ends; each acknowledged record is in every sink once, and every fault was healed."""
    stream = ground.stream
    stream.caught_up()
    assert stream.stop(), "the feed did not have everything acknowledged"
    result = stream.result()
    assert result.good, result.problems()
    assert not [entry for entry in ground.entries if entry.error]
    return result


@contextmanager
def flowing(cluster: Cluster, name: str, rate: float, **more) -> Iterator[Stream]:
    """A stream while the block runs; at its end every record is looked for. It is thin, to leave
    the CPU to servers that restart, so its pauses read up to a second too long.
    """
    folder = connect.ROOT / "build" / "drills" / time.strftime(f"{name}-%Y%m%d-%H%M%S")
    with Stream(cluster, folder, name=name, rate=rate, **more) as stream:
        stream.thin()
        stream.start()
        stream.healthy()
        yield stream
        stream.healthy()
        assert stream.stop(), "the feed did not have everything acknowledged"
        result = stream.result()
        assert result.problems() == []
        assert result.acknowledged > 10 * rate


def follow(stream: Stream, inventory: Path) -> None:
    """The operator has changed the inventory: the stream is judged by the new one."""
    stream.cluster = load(inventory)
    stream.seen = Seen(stream.cluster, stream.folder / "clients.log")


def staged(inventory: Path) -> None:
    """Deploy. That must succeed."""
    done = deploy(inventory)
    assert done.code == 0, done.last_words


def went_well(done: Done) -> Done:
    assert done.code == 0, done.text
    assert "Traceback" not in done.text, done.text
    return done


def wait_for_the_lock(cluster: Cluster) -> None:
    """A killed command's lock may stay until the machines miss its heartbeats."""
    wait = sh(f"test ! -e {LOCK} || flock -w {SILENCE + 5} {LOCK} true")
    all_of(run_on(cluster, cluster.present, wait))


def servers(cluster: Cluster) -> dict[str, dict[str, Unit]]:
    """The processes that hold data. A consumer may end by itself when its coordinator dies under
    its return (Kafka fences it as if it were another), and be started again.
    """
    held = ("kafka.service", cluster.quorum.unit)
    return {
        host: {name: unit for name, unit in units.items() if name in held}
        for host, units in processes(cluster).items()
    }


def replaced(it: Ground, lab: Lab, name: str) -> list[str]:
    """Put a bare machine in a host's place; returns the words that replace it."""
    with outside():
        lab.replace(name)
    it.flows()  # the others have taken over: while they elect, the command is refused
    key = Path(lab.plan.folder, "hostkeys", f"{name}.pub").read_text()
    return ["replace", name, "--off", f"--key={fingerprint(key)}"]


def replicas(cluster: Cluster) -> dict[tuple[str, int], tuple[int, ...]]:
    found = snapshot.topics(ask.topics(cluster))
    assert not found.complaint
    return {(n, i): p.replicas for n, t in found.topics.items() for i, p in enumerate(t.partitions)}


def no_limit_is_left(cluster: Cluster) -> None:
    assert limited_topics(snapshot.topics(ask.topics(cluster))) == {}
    brokers = {
        n: snapshot.overrides(ask.overrides(cluster, h.broker_id)) for n, h in cluster.hosts.items()
    }
    assert limited_brokers(brokers) == {}
