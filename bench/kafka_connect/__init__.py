"""Kafka Connect with Debezium's JDBC sink: one standalone worker, which stays warm between turns.

The poms here name the jars: `python -m standfastctl.archives --relock --pins bench/kafka_connect`.
"""

from __future__ import annotations

import secrets
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import requests

from standfast import clients
from standfastctl.archives import jars, servers
from standfastctl.demo.wait import LONG, Ended, wait_until

HERE = Path(__file__).parent
# Those of Kafka's connect-standalone.sh.
JAVA = ["-Xms256M", "-Xmx2G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]
JAVA += ["-XX:InitiatingHeapOccupancyPercent=35", "-XX:MaxInlineLevel=15"]
BATCH, TASKS = 5000, 2
# The records are text, and the sink's fastest writer, UNNEST, fails on bytea.
TEXT = "org.apache.kafka.connect.storage.StringConverter"
# now() is the start of the transaction.
TABLE = """CREATE TABLE records (
    topic text, partition int, kafka_offset bigint,
    key text, value text, headers text NOT NULL, timestamp_ms bigint,
    stored_at bigint DEFAULT 1000 * date_part('epoch', now()),
    PRIMARY KEY (topic, partition, kafka_offset))"""
SINK = {
    "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
    "tasks.max": TASKS,
    "transforms": "row",
    "transforms.row.type": "Row",
    "collection.name.format": "records",
    "insert.mode": "upsert",
    "primary.key.mode": "record_key",
    "dialect.postgres.unnest.insert.enabled": "true",
    "batch.size": BATCH,
    "consumer.override.max.poll.records": BATCH,
}
DRIVER = "reWriteBatchedInserts=true"


@dataclass(frozen=True)
class Worker:
    """A worker that runs. `url` is that of its REST interface."""

    process: subprocess.Popen[bytes]
    url: str
    log: Path

    @contextmanager
    def sink(self, topic: str, host: str, password: str) -> Iterator[str]:
        """Store a topic in the TABLE of the PostgreSQL on `host`. Yields the new consumer group."""
        name = secrets.token_hex(4)
        given = {"topics": topic, "connection.url": f"jdbc:postgresql://{host}/postgres?{DRIVER}"}
        given |= {"connection.username": "bench", "connection.password": password}
        self.ask("PUT", f"connectors/{name}/config", SINK | given)
        yield f"connect-{name}"
        self.ask("DELETE", f"connectors/{name}")

    def ended(self) -> str:
        """Return why the worker or one of its tasks has ended, or ""."""
        said = self.log.read_text()
        if self.process.poll() is not None:
            return f"Kafka Connect ended: {said[-300:]}"
        why = said.partition("Task is being killed")[2]
        return why and f"a task of Kafka Connect was killed{why[:300]}"

    def ask(self, method: str, path: str, body: object = None) -> bool:
        """Send a request. Raises Ended, OSError."""
        if why := self.ended():
            raise Ended(why)
        with requests.Session() as session:
            session.trust_env = False  # no proxy
            answer = session.request(method, f"{self.url}/{path}", json=body, timeout=LONG)
        if not answer.ok:
            raise OSError(f"Kafka Connect: {method} {path}: {answer.text}")
        return True


def build(folder: Path) -> str:
    """Fetch the pinned jars, and compile Row.java into `folder`. Returns the class path. Raises
    BuildError.
    """
    lock, row = jars.read_lock(HERE / jars.LOCK), folder / "row"
    classes = f"{jars.fetch('connect', lock, servers.cache_of(HERE))}/*"
    subprocess.run(
        ["javac", "-cp", classes, "-d", row, HERE / "Row.java"], check=True, timeout=LONG
    )
    (services := row / "META-INF/services").mkdir(parents=True)
    (services / "org.apache.kafka.connect.transforms.Transformation").write_text("Row\n")
    return f"{classes}:{row}"


@contextmanager
def worker(folder: Path, classes: str, bootstrap: str) -> Iterator[Worker]:
    """Run a worker from the `classes` of `build`, with this program's identity. Raises Overdue."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        url = f"http://127.0.0.1:{free.getsockname()[1]}"
    kafka = {"security.protocol": "SSL"}
    for store, name in ("keystore", clients.OWN), ("truststore", clients.SERVERS):
        kafka[f"ssl.{store}.type"] = "PEM"
        kafka[f"ssl.{store}.location"] = f"{clients.identity()}/{name}"
    settings = {
        "bootstrap.servers": bootstrap, **kafka, **{f"consumer.{k}": v for k, v in kafka.items()},
        "key.converter": TEXT, "value.converter": TEXT, "header.converter": TEXT,
        "listeners": url, "plugin.discovery": "service_load",
        "offset.storage.file.filename": folder / "connect.offsets",
        "offset.flush.interval.ms": 1000,  # a turn ends with its last commit
    }  # fmt: skip
    file, log = folder / "connect.properties", folder / "connect.log"
    file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    command = ["java", *JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", classes]
    command += ["org.apache.kafka.connect.cli.ConnectStandalone", str(file)]
    with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out) as process:
        try:
            running = Worker(process, url, log)
            wait_until(lambda: running.ask("GET", "health"), LONG, "Kafka Connect", every=0.5)
            yield running
        finally:
            process.kill()
