"""Test a collector's sink from this host, with the collector's settings. Stores no record.

Creates the sink's tables if they do not exist, claims them for this cluster, and runs a
handler's migrations. If no broker tells which cluster this is, the database may be another's: all
three are then left to the collector.
"""

from __future__ import annotations

from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from standfast.collector.collect import topic_ids
from standfast.collector.collect.config import Config, load
from standfast.collector.sinks.base import Outdated, Unavailable
from standfast.collector.sinks.handled import HandlerSink
from standfast.collector.sinks.postgresql import PostgresSink
from standfast.errors import Failure
from standfast.records import Record
from standfast.supervision import turns

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Collection, Mapping

    from standfast.collector.sinks.base import Sink
    from standfast.collector.sinks.owner import Owner

# What PostgreSQL's sentence contains, and what to do. libpq gives no code where a login failed.
REMEDIES = {
    "does not support SSL": "set ssl = on in postgresql.conf, with a certificate for {host}",
    "certificate verify failed": "name the authority that signed the server's certificate in the "
    "sink's authority, and see that the certificate has not expired",
    "does not match host name": "give the server a certificate for {host}, or use its name as host",
    "root certificate file": "name a file of PEM certificates as the sink's authority",
    "no password supplied": "put the password of {user} into the sink's password_file",
    "password authentication failed": "put the password of {user} into the sink's password_file",
    "no pg_hba.conf entry": "let {user} in from every host of the cluster, in pg_hba.conf",
    "does not exist": "GRANT {user} TO CURRENT_USER; CREATE DATABASE {dbname} OWNER {user}",
    "permission denied for database": "GRANT CONNECT, CREATE ON DATABASE {dbname} TO {user}",
    "permission denied": "ALTER DATABASE {dbname} OWNER TO {user}",
    "must be owner of table": "ALTER TABLE standfast_schema OWNER TO {user}",
    "a restore has not finished": "wait for it, or restore the dump's post-data section too",
    "no schema has been selected": "ALTER DATABASE {dbname} OWNER TO {user}",
    "already exists": "it is not Standfast's: give the sink a database of its own",
    "unsupported startup parameter": "name PostgreSQL's own host and port, not a pooler's",
    "read-only": "name the server that takes writes",
}
OTHERWISE = "see that PostgreSQL runs there, listens on that address, and no firewall is between"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options of `standfast sink`."""
    parser.add_argument("config", type=Path, metavar="collector.toml")
    must = "wait for a broker, and fail unless a PostgreSQL sink is claimed for its cluster"
    parser.add_argument("--claim", action="store_true", help=must)


def run(args: argparse.Namespace) -> int:
    """Say whether the sink takes records. Raises Failure with what to do where it does not."""
    config = load(args.config)
    ours = _cluster(config, args.claim) if config.sink.kind == "postgresql" else None
    opened = partial(_opened, config, ours)
    print(attempt(opened, config.sink.connect, keep=ours is not None))
    if ours and isinstance(sink := opened(), HandlerSink):
        try:
            for name in sink.migrate():
                print(f"applied {name}")
        except Unavailable as error:
            raise Failure("migrations", f"{error}; next: run this again") from error
    return 0


def _cluster(config: Config, needed: bool) -> Owner | None:
    """Return the cluster, or None if no broker answers: the deploy may be repairing Kafka. If it is
    `needed`, wait for one, and raise Failure instead.
    """
    for _ in turns(topic_ids.ONCE_SECONDS * needed, topic_ids.LOOK_SECONDS):
        with suppress(Unavailable):
            return topic_ids.cluster_of(config.bootstrap)
    if needed:
        what = f"no broker answers within {topic_ids.ONCE_SECONDS:.0f} s, so the sink of"
        remedy = "standfastctl status; deploy again when Kafka serves"
        raise Failure("kafka", f"{what} {config.name} cannot be claimed; next: {remedy}")
    return None


def _opened(config: Config, ours: Owner | None, create: bool = True) -> Sink:
    """Only a deploy lets a restored site inherit its sink: a rehearsal's collectors would try again
    until the original's are disconnected for a moment.
    """
    sink = config.open_sink(create)
    if isinstance(sink, PostgresSink):
        sink.cluster, sink.inherits = (lambda: ours) if ours else None, True
    return sink


def attempt(
    open_sink: Callable[..., Sink], connect: Mapping[str, object], keep: bool = True,
    cluster_ids: Collection[str] | None = None,
) -> str:  # fmt: skip
    """Try a sink, and return a sentence that says what it takes. Raises Failure with the remedy.

    Missing tables are made. With `keep` false the database stays as it is. With `cluster_ids`, it
    raises UserError for a database of any other cluster.
    """
    name = (sink := open_sink(create=False)).name
    try:
        if cluster_ids is not None and isinstance(sink, PostgresSink):
            sink.refuse_other_than(cluster_ids)
        return f"{name}: {_tried(open_sink, keep)}"
    except Unavailable as error:
        said = str(error).removeprefix(f"{name}: ")
        found = (remedy for part, remedy in REMEDIES.items() if part in said)
        raise Failure(
            name, f"{said}; next: {next(found, OTHERWISE).format_map(connect)}"
        ) from error


def _tried(open_sink: Callable[..., Sink], keep: bool) -> str:
    """Return what the sink takes. Raises Unavailable, or Failure if it refuses every record."""
    try:
        with closing(open_sink(create=False)) as reader:
            reader.open()
        with closing(open_sink()) as sink:
            if reader.new and not keep and isinstance(sink, PostgresSink):
                sink.rehearse()
                return "takes its tables"
            if not keep and isinstance(sink, HandlerSink):  # a writer would update its schema
                return "has its tables"
            if sink.takes(Record("", "", 0, 0, None, None, [], 0, None, None, None, b"")):
                return "takes records"
    except Outdated:  # a collector stores there already; a deploy leaves its tables alone
        return "has tables of an earlier version, which standfastctl roll brings to this one"
    what = "refuses every record; next: look at the columns and constraints of its table records"
    raise Failure(sink.name, what)
