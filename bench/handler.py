"""A handler against FastStream and Quix Streams: one INSERT into PostgreSQL for each record.

    python -m bench.handler [--rounds 3]

The feed fills a topic on three brokers with TLS. Each contestant reads it in one process, with
Standfast's consumer settings and the same psycopg. The frameworks run with a transaction for each
record, as a handler has; with an `execute` for each record and a transaction for each batch; and
with one `executemany` for each batch. Last, a handler with 24 workers waits 200 ms for each record.
Their code is in bench/inserts/. All of it runs on this machine.
"""

from __future__ import annotations

import json
import os
import secrets
import sys
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

from confluent_kafka import TopicPartition

from bench import contest, senders, sinks
from bench.brokers import Brokers, brokers, scratch
from bench.contest import Figures
from standfast import clients
from standfastctl.archives.errors import BuildError
from standfastctl.connect.inventory import become_operator
from standfastctl.demo.wait import Ended
from standfastctl.errors import UsageError, ending
from tests.servers import frameworks
from tests.servers.security.conftest import QUICK

TOPIC, PARTITIONS, RECORDS, SIZE = "backlog", 6, 40_000, 200
BATCH = 5000  # records in a transaction, at most: what a deploy gives a handler
SLOW, WORKERS, SLOW_RECORDS = "slow", 24, 2400
SIZES = {TOPIC: (PARTITIONS, RECORDS), SLOW: (WORKERS, SLOW_RECORDS)}
INSERTS = Path(__file__).with_name("inserts")
FRAMEWORKS = {"FastStream": "faststream", "Quix Streams": "quixstreams"}
ROWS = (  # the name, the frameworks' way, and the handler
    ("a transaction each", "each", "each"),
    ("a shared transaction", "execute", ""),
    ("executemany", "executemany", "many"),
    (f"200 ms each, {WORKERS} workers", "", "slow"),
)
# No key, so that a repeat shows as a row. now() is the start of the transaction.
TABLE = """CREATE TABLE fills
    (partition int, "offset" bigint, value bytea, began timestamptz DEFAULT now())"""
COUNTS = 'SELECT count(*), count(DISTINCT (partition, "offset")) FROM fills'
TRANSACTIONS = "SELECT began, count(*) FROM fills GROUP BY 1 ORDER BY 1"


def main() -> int:
    """Measure and publish. Returns 0; ends with 2 where a program is missing, with 1 where a
    contestant fails or the table does not hold each record once.
    """
    rounds = contest.parser("handler", __doc__, rounds=3).parse_args().rounds
    programs = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
    if not programs:
        raise UsageError("this needs PostgreSQL: sudo apt-get install postgresql")
    topics: dict[str, Any] = {topic: (count, {}) for topic, (count, _) in SIZES.items()}
    with scratch(gigabytes=2) as folder:
        try:
            paths = {name: frameworks.pythonpath(name, folder) for name in FRAMEWORKS.values()}
        except BuildError as error:
            raise UsageError(str(error)) from None
        with (
            sinks.postgresql(programs[-1].parent, folder.parent) as socket,
            brokers(folder, 0, topics, own_settings=QUICK) as source,
        ):
            for topic, (_, records) in SIZES.items():
                senders.feed(source, topic, records, SIZE, {})
            become_operator(source.cluster)
            backlog, contestants = _Backlog(source, socket, folder / "host/lib"), {}
            for row, how, ours in ROWS:
                if ours:
                    name = "a `@batch` handler" if ours == "many" else "a handler"
                    contestants[f"{row}: {name}"] = partial(backlog.handler, ours)
                for label, name in FRAMEWORKS.items() if how else ():
                    run = partial(backlog.framework, name, paths[name], how)
                    contestants[f"{row}: {label}"] = run
            contest.publish("handler", contest.hold(contestants, rounds, before=os.sync))
    return 0


class _Backlog:
    """The contestants: each goes through all records once, as a new group."""

    def __init__(self, source: Brokers, socket: str, libraries: Path) -> None:
        self.folder, self.socket, self.libraries = source.servers.folder, socket, str(libraries)
        self.bootstrap = source.cluster.bootstrap.split(",")

    def handler(self, function: str) -> Figures:
        topic, workers = (SLOW, WORKERS) if function == "slow" else (TOPIC, 1)
        group, toml = secrets.token_hex(4), self.folder / "collector.toml"
        (self.folder / group).mkdir()
        content = {
            "name": "bench", "group": group, "instance": "one", "topics": [topic],
            "dead_letter": "trades.dead-letter", "bootstrap": self.bootstrap,
            "state": str(self.folder / group), "batch_records": BATCH,
            "handler": f"fills:{function}", "workers": workers, "handler_path": [str(INSERTS)],
            "sink.kind": "postgresql", "sink.host": self.socket, "sink.database": "bench",
            "sink.user": "bench",
        }  # fmt: skip
        toml.write_text("".join(f"{key} = {json.dumps(v)}\n" for key, v in content.items()))
        return self._measure(["-m", "standfast", "collect", toml], group, topic, self.libraries)

    def framework(self, name: str, pythonpath: str, how: str) -> Figures:
        group, tls = secrets.token_hex(4), sinks.tls()
        given = {
            "bootstrap": self.bootstrap, "topic": TOPIC, "group": group, "batch": BATCH,
            "settings": clients.default_settings("consumer") | tls, "tls": tls, "how": how,
            "login": sinks.login(self.socket, "bench"),
        }  # fmt: skip
        arguments = [INSERTS / f"with_{name}.py", json.dumps(given)]
        return self._measure(arguments, group, TOPIC, pythonpath)

    def _measure(self, arguments: list[Any], group: str, topic: str, pythonpath: str) -> Figures:
        """Timed between the starts of two transactions, so over whole turns of reading, writing
        and committing: from the first to the last but one, as the last may wait to be filled.
        """
        count, records = SIZES[topic]
        places = [TopicPartition(topic, number) for number in range(count)]
        anew = ("DROP DATABASE IF EXISTS bench WITH (FORCE)", "CREATE DATABASE bench", "CHECKPOINT")
        sinks.sql(self.socket, *anew)
        sql = partial(sinks.sql, self.socket, database="bench")
        sql(TABLE)
        command, log = [frameworks.PYTHON, "-S", *arguments], self.folder / "consumer.log"
        where: dict[str, Any] = {"cwd": self.folder, "env": os.environ | {"PYTHONPATH": pythonpath}}
        with closing(clients.reader(group, self.bootstrap)) as reader:
            memory = sinks.consume(command, reader, places, records, log, **where)
        if (counted := sql(COUNTS)[0]) != (records, records):
            raise Ended(f"the table has {counted[0]} rows of {counted[1]} records, not {records}")
        # The keys do not spread evenly, so in the end some workers have nothing to do.
        last = records // 2 if topic == SLOW else -1
        starts, counts = zip(*sql(TRANSACTIONS)[:last], strict=True)
        rate = sum(counts[:-1]) / (starts[-1] - starts[0]).total_seconds()
        return {senders.RATE: rate, sinks.MEMORY: memory}


if __name__ == "__main__":
    with ending(""):
        sys.exit(main())
