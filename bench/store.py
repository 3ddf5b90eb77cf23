"""Storing: how fast one collector works off a backlog, against Kafka Connect and the floors.

    python -m bench.store [--rounds 5]

The feed fills a topic on three brokers with TLS. `standfast collect` reads it into an empty SQLite
file, and into an empty PostgreSQL, as Kafka Connect does with a JDBC sink. The floors read the same
records and throw them away, or load the same rows into the same table by the database's own means.
All of it runs on this machine.
"""

from __future__ import annotations

import json
import os
import secrets
import shutil
import sqlite3
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import closing
from functools import partial
from pathlib import Path

from confluent_kafka import TopicPartition

from bench import contest, kafka_connect, senders, sinks
from bench.brokers import Brokers, Topics, brokers, scratch
from bench.contest import Figures
from bench.senders import RATE
from standfast import clients
from standfast.collector.collect.config import Config, load
from standfastctl.archives.errors import BuildError
from standfastctl.connect.inventory import become_operator
from standfastctl.demo.wait import LONG, Ended
from standfastctl.errors import UsageError, ending
from tests.servers.security.conftest import QUICK

PARTITIONS = 6
BACKLOGS = {"store": (300_000, 200), "store-large": (20_000, 10_000)}  # records, and their bytes
OURS, PEER = "the collector into PostgreSQL", "Kafka Connect into PostgreSQL"
BATCHES = "SELECT stored_at, count(*) FROM records GROUP BY 1 ORDER BY 1"


def main() -> int:
    """Measure and publish. Returns 0; ends with 2 where a program is missing, with 1 where a
    contestant fails or a sink does not hold each record once.
    """
    rounds = contest.parser("store", __doc__).parse_args().rounds
    programs = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
    if not programs or not shutil.which("kcat") or not shutil.which("javac"):
        install = "sudo apt-get install postgresql kcat default-jdk-headless"
        raise UsageError(f"this needs PostgreSQL, kcat and javac: {install}")
    with scratch(gigabytes=4) as folder:
        try:
            classes = kafka_connect.build(folder)
        except BuildError as error:
            raise UsageError(str(error)) from None
        topics: Topics = {topic: (PARTITIONS, {}) for topic in BACKLOGS}
        with (
            brokers(folder, 0, topics, own_settings=QUICK) as source,
            sinks.postgresql(programs[-1].parent, folder.parent, _address(source)) as socket,
        ):
            os.environ["PGPASSWORD"] = password = secrets.token_hex()
            sinks.sql(socket, f"ALTER ROLE bench PASSWORD '{password}'")
            for topic, (records, size) in BACKLOGS.items():
                senders.feed(source, topic, records, size, {})
            become_operator(source.cluster)
            with kafka_connect.worker(folder, classes, source.cluster.bootstrap) as worker:
                for topic in BACKLOGS:
                    contestants = _Backlog(source, socket, topic).contestants(worker)
                    found = contest.hold(contestants, rounds, before=os.sync)
                    contest.publish(topic, found, against=PEER)
    return 0


def _address(source: Brokers) -> str:
    """PostgreSQL's, since JDBC has no Unix sockets: the first broker's, which is this run's own."""
    return source.cluster.bootstrap.partition(":")[0]


class _Backlog:
    """The contestants: each goes through all records of a topic once."""

    def __init__(self, source: Brokers, socket: str, topic: str) -> None:
        self.folder, self.socket, self.address = source.servers.folder, socket, _address(source)
        self.bootstrap = source.cluster.bootstrap.split(",")
        self.toml = self.folder / "collector.toml"
        self.topic, self.records = topic, BACKLOGS[topic][0]
        self.places = [TopicPartition(topic, number, 0) for number in range(PARTITIONS)]

    def contestants(self, worker: kafka_connect.Worker) -> dict[str, Callable[[], Figures]]:
        """Warm the worker up, and make the rows for the bulk loads. Returns the contestants."""
        self.connect(worker)
        self.collect("postgresql")
        sinks.sql(self.socket, f"COPY records TO '{self.socket}/rows' (FORMAT binary)")
        found = {OURS: partial(self.collect, "postgresql"), PEER: partial(self.connect, worker)}
        floor = {"floor: PostgreSQL loads the rows": self.load_postgresql}
        if self.topic != "store":
            return {**found, **floor}
        self.collect("sqlite")
        return {
            **found,
            "the collector into SQLite": partial(self.collect, "sqlite"),
            **floor,
            "floor: SQLite loads the rows": self.load_sqlite,
            "floor: its library reads": self.read,
            "floor: kcat reads": self.kcat,
        }

    def config(self, kind: str, state: str) -> Config:
        """Write the file of a collector that has a new group and an empty folder."""
        shutil.rmtree(self.folder / state, ignore_errors=True)
        (self.folder / state).mkdir()
        content = {
            "name": "bench", "group": secrets.token_hex(4), "instance": "one",
            "topics": [self.topic], "dead_letter": "trades.dead-letter",
            "bootstrap": self.bootstrap,
            "state": str(self.folder / state), "sink.kind": kind, "sink.host": self.address,
            "sink.database": "postgres", "sink.user": "bench",
        }  # fmt: skip
        self.toml.write_text("".join(f"{key} = {json.dumps(v)}\n" for key, v in content.items()))
        return load(self.toml)

    def collect(self, kind: str) -> Figures:
        config, log = self.config(kind, kind), self.folder / "collector.log"
        if kind == "postgresql":
            self.empty()
        command = [sys.executable, "-m", "standfast", "collect", self.toml]
        with closing(clients.reader(config.group, self.bootstrap)) as group:
            memory = sinks.consume(command, group, self.places, self.records, log)
        with closing(config.open_sink(create=False)) as sink:
            return {RATE: self.rate(sink.name, sink.rows(BATCHES)), sinks.MEMORY: memory}

    def connect(self, worker: kafka_connect.Worker) -> Figures:
        self.empty()
        sinks.sql(self.socket, kafka_connect.TABLE)
        with (
            worker.sink(self.topic, self.address, os.environ["PGPASSWORD"]) as name,
            closing(clients.reader(name, self.bootstrap)) as group,
        ):
            pid = worker.process.pid
            memory = sinks.await_commits(pid, worker.ended, group, self.places, self.records)
        return {RATE: self.rate(PEER, sinks.sql(self.socket, BATCHES)), sinks.MEMORY: memory}

    def empty(self) -> None:
        sinks.sql(self.socket, "DROP SCHEMA public CASCADE", "CREATE SCHEMA public", "CHECKPOINT")

    def rate(self, sink: str, batches: Iterable[tuple[int, ...]]) -> float:
        """Timed from the first transaction to the last: starting and joining are no storing."""
        times, counts = zip(*batches, strict=True)
        if sum(counts) != self.records:
            raise Ended(f"{sink} holds {sum(counts)} of {self.records} records")
        return float(1000 * sum(counts[:-1]) / (times[-1] - times[0]))

    def read(self) -> Figures:
        began, count = time.monotonic(), 0
        with closing(clients.reader("nobody", self.bootstrap)) as reader:
            reader.assign(self.places)
            while count < self.records:
                if not (batch := reader.consume(min(5000, self.records - count), LONG)):
                    raise Ended(f"only {count} of {self.records} records came")
                count += len(batch)
            return self.since(began)

    def kcat(self) -> Figures:
        settings = [*map("=".join, sinks.tls().items()), "check.crcs=true"]
        # With a full queue it would rest for a second.
        settings += [f"queued.min.messages={self.records}", "queued.max.messages.kbytes=1000000"]
        command = ["kcat", "-Cq", "-b", self.bootstrap[0], "-t", self.topic, "-o0"]
        command += [f"-c{self.records}", *(f"-X{setting}" for setting in settings)]
        began = time.monotonic()
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True, timeout=LONG)
        return self.since(began)

    def load_sqlite(self) -> Figures:
        config = self.config("sqlite", "bulk")
        with closing(config.open_sink()) as sink:
            sink.open()
        with closing(sqlite3.connect(config.sink.path, isolation_level=None)) as database:
            database.execute("PRAGMA synchronous = FULL")
            database.execute("ATTACH ? AS filled", (str(self.folder / "sqlite/sink.db"),))
            began = time.monotonic()
            # Without a WHERE SQLite would copy the finished indexes.
            database.execute("INSERT INTO records SELECT * FROM filled.records WHERE repeat >= 0")
            return self.since(began)

    def load_postgresql(self) -> Figures:
        self.empty()
        with closing(self.config("postgresql", "bulk").open_sink()) as sink:
            sink.open()
        began = time.monotonic()
        sinks.sql(self.socket, f"COPY records FROM '{self.socket}/rows' (FORMAT binary)")
        return self.since(began)

    def since(self, began: float) -> Figures:
        return {RATE: self.records / (time.monotonic() - began)}


if __name__ == "__main__":
    with ending(""):
        sys.exit(main())
