"""Who sends in a benchmark: Kafka's own producer test, the feed, and the feed's library alone.

Each returns records a second, from the first record to the last acknowledgement, with acks=all.
"""

from __future__ import annotations

import re
import secrets
import shutil
import subprocess
import time
from collections.abc import Mapping
from pathlib import Path

from bench.brokers import Brokers
from bench.contest import Figures
from standfast import clients
from standfast.feed import Feed
from standfast.records import EVENT_TIME_HEADER, FEED_HEADER, SEQUENCE_HEADER
from standfastctl.drills.wait import LONG, Ended, wait_until

RATE, CPU = "records/s", "CPU a record, µs"
PERCENTILES = {"median, ms": 0.5, "99 %, ms": 0.99, "99.9 %, ms": 0.999}
SUMMARY = re.compile(
    r"(\d+) records sent, ([\d.]+) records/sec.* (\d+) ms 50th.* (\d+) ms 99th, (\d+) ms 99.9th"
)
KEYS = [b"%04d" % number for number in range(1000)]
UNTIMED = 100  # records that open the connection to each partition's leader first


class PerfTest:
    """kafka-producer-perf-test in one JVM that stays warm, with these options of Java."""

    def __init__(self, beside: Brokers, *java: str) -> None:
        self._folder = beside.servers.folder
        self._out = self._folder / f"perf-test-{id(self)}"
        kafka = self._folder / "kafka"
        command = ["java", "-Xms1G", "-Xmx1G", "-XX:+UseSerialGC", "-Duser.language=en", *java]
        command += [f"-Dlog4j.configuration=file:{kafka}/config/tools-log4j.properties"]
        command += ["-cp", f"{kafka}/libs/*", str(Path(__file__).with_name("Warm.java"))]
        with self._out.open("a") as out:
            self._java = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=out, stderr=out, text=True
            )

    def send(
        self, to: Brokers, topic: str, records: int, size: int, settings: Mapping[str, str],
        rate: int = -1,
    ) -> Figures:  # fmt: skip
        """Send records of `size` bytes, `rate` a second (-1: as fast as they are taken). Returns
        RATE and PERCENTILES. Raises Overdue where not all are acknowledged.
        """
        # With --record-size the tool draws each byte of each record, and measures its dice.
        (payload := self._folder / "payload").write_bytes(_value(size))
        given = {"bootstrap.servers": to.cluster.bootstrap, "acks": "all", **settings}
        if to.identity:
            given["security.protocol"] = "SSL"
            for store, name in ("keystore", clients.OWN), ("truststore", clients.SERVERS):
                given[f"ssl.{store}.type"] = "PEM"
                given[f"ssl.{store}.location"] = f"{to.identity}/{name}"
        words = ["--topic", topic, "--num-records", records, "--throughput", rate]
        words += ["--payload-file", payload, "--producer-props", *map("=".join, given.items())]
        self._out.write_text("")
        print(*words, sep="\t", file=self._java.stdin, flush=True)
        sent, *figures = wait_until(self._summary, LONG, "the producer test", every=0.03)
        if sent != records:
            raise Ended(f"{topic}: the brokers took {sent:.0f} of {records} records")
        return dict(zip((RATE, *PERCENTILES), figures, strict=True))

    def _summary(self) -> list[float]:
        if self._java.poll() is not None:
            raise Ended(f"the producer test ended: {self._out.read_text()[-300:]}")
        found = SUMMARY.search(self._out.read_text())
        return [float(number) for number in found.groups()] if found else []

    def close(self) -> None:
        """End the JVM."""
        self._java.kill()
        self._java.communicate(timeout=LONG)


def feed(
    to: Brokers, topic: str, records: int, size: int, settings: Mapping[str, str],
    spool: bool = False,
) -> Figures:  # fmt: skip
    """Send by the feed, with a ledger or a spool; each record has a key and the feed's headers on
    top of its `size`. `settings` are laid over the feed's own. Returns RATE and CPU, or
    raises Failure.
    """
    folder, value = to.servers.folder / "feed-files", _value(size)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    given = {**clients.default_settings("producer"), **settings}
    began, first = time.monotonic(), min(UNTIMED, records - 1)
    with Feed(
        to.as_application(), topic, settings=given, drain=LONG,
        ledger=None if spool else folder / "ledger", spool=folder if spool else None,
        stop=lambda: time.monotonic() > began + LONG,
    ) as sender:  # fmt: skip
        for key in KEYS[:first]:
            sender.send(key, value)
        sender.wait_acknowledged(timeout=LONG)
        began, cpu = time.monotonic(), time.process_time()
        for number in range(first, records):
            sender.send(KEYS[number % 1000], value)
    if sender.acknowledged != records:
        raise Ended(f"{topic}: the brokers took {sender.acknowledged} of {records} records")
    return _figures(records - first, began, cpu)


def library(to: Brokers, topic: str, records: int, size: int) -> Figures:
    """The feed's floor: its library sends such records from a bare loop, and keeps no ledger.
    Returns RATE and CPU. Raises Overdue.
    """
    value, errors = _value(size), []
    headers = [(name, b"1" * 11) for name in (FEED_HEADER, SEQUENCE_HEADER, EVENT_TIME_HEADER)]
    producer = clients.producer(
        clients.default_settings("producer"), to.as_application(),
        queue_buffering_max_messages=UNTIMED + records,
        on_delivery=lambda error, _: errors.append(error),
    )  # fmt: skip
    for key in KEYS[:UNTIMED]:
        producer.produce(topic, value, key)
    producer.flush(LONG)
    began, cpu = time.monotonic(), time.process_time()
    for number in range(records):
        producer.produce(topic, value, KEYS[number % 1000], headers=headers)
        if number % 1000 == 0:
            producer.poll(0)
    if producer.flush(LONG) or any(errors):
        raise Ended(f"{topic}: the brokers did not take all {records} records")
    return _figures(records, began, cpu)


def _figures(records: int, began: float, cpu: float) -> Figures:
    seconds, used = time.monotonic() - began, time.process_time() - cpu
    return {RATE: records / seconds, CPU: 1e6 * used / records}


def _value(size: int) -> bytes:
    return secrets.token_hex(size // 2).encode()
