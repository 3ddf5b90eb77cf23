"""Other people's clients, run with the files of `standfastctl identity` alone."""

from __future__ import annotations

import subprocess
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from standfastctl.archives import jars, servers
from standfastctl.tasks.identity.settings import JAVA, KCAT

SOURCES = Path(__file__).with_name("java")
QUICK = ("-Xmx256M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")
WORDS = 10  # as in Clients.java
TOPIC = "TopicAuthorizationException"


def kafka_4() -> str:
    """Fetch the pinned jars of Kafka 4's clients and Streams, and return their class path."""
    lock = jars.read_lock(SOURCES / jars.LOCK)
    return f"{jars.fetch('clients', lock, servers.cache_of(SOURCES))}/*"


class Programs:
    """The programs of one machine. `folder` has the applications' folders, and gets the logs.
    `there` is the start of a command line that runs on that machine.
    """

    def __init__(self, folder: Path, classes: str, there: Sequence[str] = ()) -> None:
        self.folder, self.classes, self.there = folder, classes, there

    @contextmanager
    def _java(self, source: str, *arguments: str) -> Iterator[subprocess.Popen[str]]:
        java = ["java", *QUICK, f"-Djava.io.tmpdir={self.folder}", "-cp", self.classes]
        with (
            (self.folder / f"{source}.log").open("a") as log,
            subprocess.Popen(
                [*self.there, *java, str(SOURCES / f"{source}.java"), *arguments],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True,
            ) as process,
        ):  # fmt: skip
            try:
                yield process
            finally:
                process.kill()

    def java(self, *requests: str, seconds: float = 300) -> list[str]:
        """Answer requests such as "billing write trades 10" in one JVM: see Clients.java."""
        split = (request.split(" ", 1) for request in requests)
        text = "".join(f"{self.folder / name / JAVA} {rest}\n" for name, rest in split)
        with self._java("Clients") as process:
            return process.communicate(text, seconds)[0].splitlines()

    @contextmanager
    def counting(self, name: str, source: str, target: str) -> Iterator[None]:
        """Run Counts.java as an application; the block's end kills it."""
        with self._java("Counts", str(self.folder / name / JAVA), source, target):
            yield

    def living(self, name: str, topic: str, rate: int) -> AbstractContextManager[subprocess.Popen]:
        """Run Life.java as an application; the block's end kills it."""
        return self._java("Life", str(self.folder / name / JAVA), topic, str(rate))

    def outliving(self, name: str, topic: str) -> AbstractContextManager[subprocess.Popen]:
        """Run Site.java likewise."""
        return self._java("Site", str(self.folder / name / JAVA), topic)

    def kcat(self, name: str, *words: str, text: str = "") -> subprocess.CompletedProcess[str]:
        """Run kcat in an application's folder, with `text` as its input."""
        return subprocess.run(
            [*self.there, "env", "-C", str(self.folder / name), "kcat", "-F", KCAT, *words],
            input=text, capture_output=True, text=True, timeout=120,
        )  # fmt: skip


def assert_counted_once(records: str, written: int) -> None:
    """Each word's counts, among "word:count" records, go up by one to exactly its share."""
    counts = defaultdict(list)
    for word, count in (record.split(":") for record in records.split()):
        counts[word].append(int(count))
    assert counts == {f"word{n}": [*range(1, written // WORDS + 1)] for n in range(WORDS)}


def with_stores(folder: Path) -> None:
    """Turn a folder's Java settings into those for its PKCS12 stores, as the manual gives them."""
    password = (folder / "pkcs12.password").read_text().strip()
    lines = [line for line in (folder / JAVA).read_text().splitlines() if line[:4] != "ssl."]
    for store in ("keystore", "truststore"):
        own = {"type": "PKCS12", "location": folder / f"{store}.p12", "password": password}
        lines += [f"ssl.{store}.{name}={value}" for name, value in own.items()]
    (folder / JAVA).write_text("\n".join(lines))
