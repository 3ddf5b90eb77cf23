"""A consumer's version: what its user has written, as opposed to what Standfast renders around it.

Unlike a fingerprint it is the same on every host, and outlasts a new broker or a sink's new
password. So those do not make a version that was rolled back pass for a corrected one.
"""

from __future__ import annotations

import hashlib
import json
from dataclasses import asdict

from standfastctl.cluster.files.difference import meaning
from standfastctl.cluster.files.program import Own
from standfastctl.cluster.inventory.program_files import digest
from standfastctl.cluster.model import Cluster, Collector, Handler, PostgresqlSink, Script

DIGITS = 8
# Keys that name files on the control node. What those contain counts instead.
PATHS = ("files", "requirements", "secrets", "decrypt", "migrations")


def text(cluster: Cluster, consumer: Collector | Script, own: Own, libraries: list[str]) -> str:
    """Return the file with a consumer's version, and with what a rollback cannot change."""
    keys = {key: value for key, value in asdict(consumer).items() if value and key not in PATHS}
    files = {name: meaning(name, content) for name, content in own.files.items()}
    files |= {name: digest(file) for name, file in own.copies.items()}
    sink = cluster.sinks.get(keys.get("sink", ""))
    where: str = sink.kind if sink else ""
    if isinstance(sink, PostgresqlSink):
        where = f"{sink.host}:{sink.port}/{sink.database}"
    whole = json.dumps([keys, files, libraries, where], sort_keys=True, default=str)
    lines = {
        "version": hashlib.sha256(whole.encode()).hexdigest()[:DIGITS],  # first: commands.good
        "topics": ",".join(sorted(consumer.topics)),
        "writes": ",".join(sorted(keys.get("writes", ()))),
        "sink": where + " through a handler" * bool(sink and isinstance(consumer, Handler)),
        "dead_letter": keys.get("dead_letter", ""),
    }
    return "".join(f"{key}={value}\n" for key, value in lines.items() if value)
