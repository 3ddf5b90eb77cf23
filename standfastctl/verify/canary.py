"""A canary: records through each broker, into every sink, and what became of them.

They fly in a topic of their own with one partition led by each broker, and land in a table of their
own: nothing of a user's is touched. Each is compressed in another way, since a broker needs a
native library for that: where its machine lets none run, it refuses such records alone.
"""

from __future__ import annotations

import json
import secrets
import time
from collections import Counter
from collections.abc import Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from confluent_kafka import KafkaException

from standfast import deadlines
from standfast.supervision import turns
from standfastctl import connect
from standfastctl.cluster.files.layout import COLLECTOR
from standfastctl.cluster.files.render import Artifacts
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster, Collector, Host
from standfastctl.cluster.observed.seen import GroupSeen
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.settings.values import producer_settings
from standfastctl.queries import ask
from standfastctl.verify import machines

CODECS = ("snappy", "zstd")
ACKNOWLEDGED = 30.0  # seconds for an acknowledgement: just after a boot, 10 can be too few
ARRIVED = 20.0  # seconds until it is in every sink
# Seconds for a collector that works off a backlog, as on a new host: it first stores all that it
# has read ahead.
BACKLOG = 180.0
PAUSE = 0.5


@dataclass(frozen=True)
class Arrival:
    """A canary record in a sink. With SQLite it has arrived once every host's file has it."""

    partition: int
    offset: int
    broker: int | None


@dataclass
class Flight:
    """`unsent`: why nothing went through a broker, by id; the rest by consumer."""

    token: str
    partitions: Mapping[int, int]  # broker id to the partition that it leads
    unsent: dict[int, str] = field(default_factory=dict)
    arrivals: dict[str, set[Arrival]] = field(default_factory=dict)
    complaints: dict[str, str] = field(default_factory=dict)
    waited: float = 0.0
    misplaced: dict[int, str] = field(default_factory=dict)  # not its preferred leader: id to host


@dataclass
class Backlogs:
    """Whether collectors that are behind still advance. Times count from the canary's start."""

    cluster: Cluster
    before: Mapping[str, GroupSeen] = field(default_factory=dict)
    advanced: float = 0.0

    def worth_waiting(self, names: Collection[str], waited: float) -> bool:
        """Whether the canary was sent, or one of these advanced, less than ARRIVED seconds ago."""
        if waited >= ARRIVED / 4:  # a canary that is on time costs no question
            seen = snapshot(ask.everything(self.cluster, {}, ("groups",), seconds=ARRIVED))
            now = {name: group for name in names if (group := seen.group(name)).behind}
            if any(now[n].committed != self.before[n].committed for n in now.keys() & self.before):
                self.advanced = waited
            self.before = now
        return waited - self.advanced < ARRIVED


def taken(flight: Flight, broker: int) -> list[Finding]:
    """`broker` has acknowledged its canaries."""
    if broker not in flight.unsent:
        return []
    what = f"canary {flight.token}, partition {flight.partitions[broker]}"
    where = f"journalctl -u kafka.service on the host of broker {broker}"
    if host := flight.misplaced.get(broker):
        where = f"standfastctl add {host}, which moves the partition to it"
    return [Finding(what, f"acknowledged by broker {broker}", flight.unsent[broker], where)]


def landed(flight: Flight, consumer: str, broker: int) -> list[Finding]:
    """The canaries that went through `broker` are in the consumer's sink, each once."""
    if unsent := taken(flight, broker):
        return unsent
    partition = flight.partitions[broker]
    what = f"canary {flight.token}, partition {partition}"
    here = [a for a in flight.arrivals.get(consumer, set()) if a.partition == partition]
    if len(here) == len(CODECS) and all(a.broker == broker for a in here):
        return []
    where = f"journalctl -u consumer-{consumer}.service on every host; its sink"
    complaint = flight.complaints.get(consumer)
    found = f"{len(here)} after {flight.waited:.0f} s" + (f" ({complaint})" if complaint else "")
    if len(here) > len(CODECS):
        found = f"{len(here)}, at offsets {', '.join(str(a.offset) for a in here)}"
        where = "the producer's enable.idempotence; the brokers' journals"
    elif others := {a.broker for a in here} - {broker}:
        found = f"another record: it names broker {others.pop()}"
    return [Finding(what, f"{len(CODECS)} records in the sink of {consumer}", found, where)]


def fly(cluster: Cluster, artifacts: Artifacts, paused: Collection[str] = ()) -> Flight:
    """Send records through each broker; wait until all are in every sink, or too long."""
    brokers = sorted(host.broker_id for host in cluster.hosts.values())
    there = {b: n for n, b in enumerate(brokers) if b not in cluster.dead_brokers}
    flight = Flight(secrets.token_hex(8), there)
    with ThreadPoolExecutor(len(CODECS)) as pool:
        for unsent in pool.map(lambda codec: _send(cluster, flight, codec), CODECS):
            flight.unsent |= unsent
    sent = [broker for broker in there if broker not in flight.unsent]
    began = time.monotonic()
    left = {n: of for n, of in cluster.with_sinks.items() if sent and n not in paused}
    backlogs = Backlogs(cluster)
    for turn, _ in enumerate(turns(BACKLOG, PAUSE) if left else ()):
        _ask(cluster, artifacts, flight, left, turn)
        flight.waited = time.monotonic() - began
        for name in list(left):
            came = Counter(a.partition for a in flight.arrivals.get(name, set()))
            if all(came[flight.partitions[broker]] >= len(CODECS) for broker in sent):
                del left[name]
        if not left or not backlogs.worth_waiting(left, flight.waited):
            break
    return flight


def _send(cluster: Cluster, flight: Flight, codec: str) -> dict[int, str]:
    """Send a record through each broker; why none went through one, by id."""
    topic = cluster.canary.name
    settings = {row.name: row.value for row in producer_settings(cluster)}
    unsent = dict.fromkeys(flight.partitions, f"{codec}: nothing within {ACKNOWLEDGED:g} s")
    try:
        producer = connect.producer(cluster, {**settings, "compression.type": codec})
        found = producer.list_topics(topic, timeout=deadlines.answering()).topics[topic]
    except KafkaException as error:
        return dict.fromkeys(unsent, f"no broker answers: {error.args[0].str()}")
    if found.error is not None:
        return dict.fromkeys(unsent, f"topic {topic}: {found.error.str()}")

    names = {host.broker_id: name for name, host in cluster.hosts.items()}
    for broker, partition in flight.partitions.items():
        its = found.partitions.get(partition)
        if its and its.replicas[:1] != [broker]:
            flight.misplaced[broker] = names[broker]
        leader = its.leader if its else -1
        if leader != broker:
            now = f"is led by broker {leader}" if leader >= 0 else "has no leader"
            unsent[broker] = f"partition {partition} {now}, nothing went through broker {broker}"
            continue

        def acknowledged(error: object, _: object, broker: int = broker) -> None:
            if error is None:
                del unsent[broker]
            else:
                unsent[broker] = f"{codec}: {error}"

        producer.produce(
            topic,
            key=flight.token,
            value=str(broker),
            headers={"padding": bytes(1000)},  # a record that gets no smaller is sent as it is
            partition=partition,
            on_delivery=acknowledged,
        )
    if producer.flush(deadlines.stretched(ACKNOWLEDGED)):
        producer.purge()
    return unsent


def _ask(
    cluster: Cluster, artifacts: Artifacts, flight: Flight, left: Mapping[str, Collector], turn: int
) -> None:
    hosts = list(cluster.there(cluster.hosts).values())
    asked: list[tuple[Collector, Host]] = []
    for consumer in left.values():
        # Each host has a file of a SQLite sink; a server's sink looks the same from everywhere.
        parts = cluster.sinks[consumer.sink].on_each_host
        asked += [(consumer, host) for host in (hosts if parts else [hosts[turn % len(hosts)]])]

    def tally(pair: tuple[Collector, Host]) -> set[Arrival]:
        consumer, host = pair
        tool = f"{artifacts.host.link}/bin/standfast"
        config = COLLECTOR.format(consumer.name)
        # As the consumers' user: root would leave files in the sink that they cannot write.
        command = f"runuser -u standfast -- {tool} tally {config} --canary {flight.token}"
        try:
            rows = json.loads(machines.run(cluster, host, command, seconds=10))["canary"]
        except (OSError, ValueError) as error:
            flight.complaints[consumer.name] = f"{host.name}: {error}"
            return set()
        return {Arrival(row["partition"], row["offset"], row["broker"]) for row in rows}

    with ThreadPoolExecutor(max_workers=max(1, len(asked))) as pool:
        found = list(zip(asked, pool.map(tally, asked), strict=True))
    for name in left:
        everywhere = set.intersection(*(rows for (of, _), rows in found if of.name == name))
        flight.arrivals.setdefault(name, set()).update(everywhere)
