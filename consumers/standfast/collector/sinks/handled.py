"""A handler's sink: what it knows before the calls, and what it notes and flushes after them.

Each handler has its tables in a schema of its own, so any number of consumers can share a database
and a topic. The calls themselves have connections of their own: see session.py.

Over 300 lines: one schema, from its making to what the audit reads of it.
"""

from __future__ import annotations

import time
from contextlib import closing
from dataclasses import dataclass, field
from hashlib import sha256
from typing import TYPE_CHECKING

from standfast.collector.sinks import notes, owner, pruned, schema
from standfast.collector.sinks.base import Unavailable, WentBack
from standfast.collector.sinks.position import Partition, Position
from standfast.collector.sinks.postgresql import MAKE_TABLES_LOCK, PostgresSink
from standfast.errors import UserError
from standfast.ranges import Gather, Ranges
from standfast.records import LARGEST, is_digest_of

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from pathlib import Path

    import psycopg

    import standfast
    from standfast.collector.sinks.position import Steps
    from standfast.collector.sinks.rows import Row
    from standfast.collector.sinks.session import Session
    from standfast.records import Key, Place, Record

SECONDS = 30.0  # for one call, unless the configuration says otherwise
LOCK_SECONDS = 3.0  # above PostgreSQL's deadlock_timeout
SCHEMAS = """SELECT nspname, obj_description(oid, 'pg_namespace'), pg_has_role(nspowner, 'USAGE')
    FROM pg_namespace WHERE starts_with(nspname, ?)"""
PREFIX = "standfast_handler_"
# Only a transaction that writes waits for the disk.
FLUSH = "UPDATE standfast_schema SET version = version"


@dataclass
class Known:
    """What a sink knows of some records apart from their claims. The calls' commits are there as
    long as the tables' `version` and the sink's `connection` are the same: a crash ends that.
    """

    version: str = ""
    connection: object = None
    digests: dict[Key, list[bytes]] = field(default_factory=dict)
    pruned_offsets: dict[Partition, pruned.Offset] = field(default_factory=dict)
    pruned_numbers: dict[pruned.BlockKey, bytes] = field(default_factory=dict)

    def has_note(self, record: Record) -> bool:
        """Whether this record was handled at this offset."""
        retired = self.pruned_offsets.get((record.topic_id, record.partition))
        if retired and retired.below.covers(Position(record.offset + 1, record.epoch)):
            return True
        return any(is_digest_of(digest, record) for digest in self.digests.get(record.id, ()))


@dataclass
class Handled:
    """The `records` of one partition that are done: those of them that need a note, and by offset
    why some are `rejected`.
    """

    known: Known
    records: list[Record] = field(default_factory=list)
    unnoted: list[standfast.Record] = field(default_factory=list)
    rejected: dict[int, str] = field(default_factory=dict)


def schema_of(consumer: str) -> str:
    """Return the name of a handler's schema. PostgreSQL would cut one of over 63 bytes."""
    name = PREFIX + consumer
    if len(name.encode()) > 63:
        name = f"{name.encode()[:50].decode(errors='ignore')}_{sha256(name.encode()).hexdigest()}"
    return name.encode()[:63].decode()


class HandlerSink(PostgresSink):
    """The notes of one handler."""

    def __init__(
        self, connect: Mapping[str, object], consumer: str, host: str, canary: str | None = None,
        create: bool = True, *, seconds: float = SECONDS, handles: Sequence[str] = (),
        migrations: Sequence[Path] = (),
    ) -> None:  # fmt: skip
        """`seconds` limits a call. `handles` is the handler's name and then its topics, by which a
        renamed consumer is recognised. `migrations` are its SQL files, in their order.
        """
        # With SQL_ASCII, the driver would return text as bytes.
        super().__init__({**connect, "client_encoding": "UTF8"}, consumer, host, canary, create)
        self.schema, self._handles = schema_of(consumer), list(handles)
        self._seconds, self._migrations, self._migrated = seconds, migrations, ""
        self._has_runs = False

    def session(self, lists: bool, again: bool) -> Session:
        """Return a connection for the calls: see Session.set_up. Raises psycopg.Error."""
        from standfast.collector.sinks.session import Session

        lock, idle = min(LOCK_SECONDS, self._seconds / 2), self._seconds + 5
        options = (
            f"-c synchronous_commit=off -c lock_timeout={lock * 1000:.0f} "
            f"-c idle_in_transaction_session_timeout={idle * 1000:.0f}"
        )
        session = self._session(Session, self._seconds, options)
        session.set_up(_quoted(self.schema), lists, again)
        return session

    def migrate(self) -> list[str]:
        """Run the SQL files that have not run in this sink, which has its tables. Returns their
        names. Raises Unavailable, UserError.
        """
        import psycopg

        from standfast.collector.sinks import migrations

        ran = []
        for path in self._migrations:
            try:
                with closing(self._session(psycopg.Connection, migrations.SECONDS, "")) as db:
                    ran += [path.name] * migrations.apply(path, db, _quoted(self.schema))
            except psycopg.Error as error:
                raise Unavailable(str(self._failure(error))) from error
        return ran

    def known(self, parts: Collection[Sequence[Record]], steps: Steps) -> Known:
        """Return what is known of these records, each part being one partition's. Raises WentBack
        if the sink is not where the `steps` begin; Unavailable.
        """

        def work() -> Known:
            if steps:
                self._check({partition: step.left for partition, step in steps.items()})
            known = Known(self._tables_version(), self._connection)
            for first, last in ((part[0], part[-1]) for part in parts):
                partition, span = (first.topic_id, first.partition), (first.offset, last.offset + 1)
                if partition not in steps or first.offset < steps[partition].left.offset:
                    query = f'SELECT "offset", sha256 FROM {self.between}'
                    for at, digest in self._execute(query, (*partition, *span)):
                        known.digests.setdefault((*partition, at), []).append(digest)
                    known.pruned_offsets = known.pruned_offsets or pruned.offsets(self._execute)
            keys = {pruned.key_of(record) for part in parts for record in part}
            known.pruned_numbers = pruned.blocks(self._execute, keys)
            return known

        known = self._transaction(work)
        if self._migrations and self._migrated != known.version:  # it may be of an older dump
            self._beside(self.migrate, "its migrations are being applied")
            self._migrated = known.version
        return known

    def settle(
        self, done: Mapping[Place, Handled], steps: Steps, writes: bool = True, again: bool = False
    ) -> dict[Place, list[notes.Published]]:
        """Note what was handled, and flush the calls' commits. With `again`, those records are dead
        letters no more. Returns what the outbox has from them, if the handler `writes`. Raises
        Unavailable; or WentBack if the commits may be lost.
        """

        def work() -> dict[Place, list[notes.Published]]:
            now, version = time.time_ns() // 1_000_000, self._tables_version()
            runs: list[Row] = []
            for one in done.values():
                if one.known.version != version or one.known.connection is not self._connection:
                    raise WentBack(f"{self.name} may have lost the last calls' commits")
                if one.records and one.records[0].topic == self.canary:
                    self._canaries(one.records, now)
                elif one.records:
                    runs += notes.runs(one.records[0].topic_id, one.unnoted, now)
                if again:
                    taken = [r.id for r in one.records if r.offset not in one.rejected]
                    self._insert(schema.REVIVED, taken)
            self._move(steps)
            self._insert(notes.RUN, runs)
            if not runs and not steps:
                self._execute(FLUSH, ())
            return {
                place: self._unsent(place, one.records[0].offset, one.records[-1].offset)
                for place, one in done.items()
                if writes and one.records
            }

        return self._transaction(work)

    def sent(self, published: Sequence[notes.Published]) -> None:
        """Take these records out of the outbox. Raises Unavailable."""
        lines, ids = zip(*((one.line, one.record.id) for one in published), strict=True)
        self._transaction(lambda: self._execute(notes.SENT, (notes.array(lines), notes.array(ids))))

    def left_unsent(self, places: Collection[Place]) -> dict[Place, list[notes.Published]]:
        """Return all that the outbox has from these partitions, flushed. Raises Unavailable."""

        def work() -> dict[Place, list[notes.Published]]:
            found = [place for place in self._execute(notes.UNSENT_PLACES, ()) if place in places]
            unsent = {place: self._unsent(place, 0, LARGEST) for place in found}
            if unsent:
                self._execute(FLUSH, ())
            return unsent

        return self._transaction(work)

    def _unsent(self, place: Place, first: int, last: int) -> list[notes.Published]:
        rows = self._execute(notes.UNSENT, (*place, first, last))
        return [notes.unsent(*place, row) for row in rows]

    def _tables_version(self) -> str:
        return str(self._execute(f"SELECT {notes.version(_quoted(self.schema))}", ())[0][0])

    # --- for the audit: see Sink ---

    def unsent(self, place: Place) -> Ranges:
        rows = self.rows(notes.UNSENT_OFFSETS, place) if self._has_runs else ()
        return Ranges.of(offset for (offset,) in rows)

    def _highest(self, partition: Partition, below: int) -> int | None:
        found = [super()._highest(partition, below)]
        if self._has_runs:
            found += [last for (last,) in self._execute(notes.LAST_RUN, (*partition, below))]
            near = *partition, max(below - notes.SPAN, found[-1] or 0), below  # a run across it
            found += self._execute(f'SELECT max("offset") FROM {self.between}', near)[0]
        return max((offset for offset in found if offset is not None), default=None)

    def other_numbers(self) -> dict[tuple[str, str], Ranges]:
        found = super().other_numbers()  # it opens the sink
        gathered: dict[tuple[str, str], Gather] = {}
        for feed, topic, numbers in self.rows(notes.NUMBERS, most=100) if self._has_runs else ():
            gathered.setdefault((feed, topic), Gather()).extend(numbers)
        return found | {of: found.get(of, Ranges()) | new.ranges() for of, new in gathered.items()}

    def _deletion(self) -> tuple[str, str]:
        return notes.FIRST_RUN, notes.DELETE  # the whole records of earlier releases stay

    # --- its tables ---

    def _connected(self, seconds: float) -> psycopg.Connection[Row]:
        connection = super()._connected(seconds)
        connection.execute(f"SET search_path = {_quoted(self.schema)}".encode())
        return connection

    def _ready(self) -> None:
        super()._ready()
        self._has_runs = not self.new and bool(self._execute(notes.ARE_THERE, ()))
        if self._create:
            assert self._connection is not None
            with self._connection.transaction():
                self._execute("SET TRANSACTION ISOLATION LEVEL READ COMMITTED", ())
                self._describe()
                if not self._has_runs:
                    self._execute("SELECT pg_advisory_xact_lock(?)", (MAKE_TABLES_LOCK,))
                    if not self._execute(notes.ARE_THERE, ()):  # nobody was faster
                        for statement in (*notes.TABLES, *pruned.TABLES):
                            self._execute(self._typed(statement), ())
            self._has_runs = True
        self.between = notes.BETWEEN if self._has_runs else schema.BETWEEN
        self.with_notes = notes.WITH_NOTES if self._has_runs else ""

    def _has_table(self, name: str) -> bool:
        found = "SELECT 1 FROM pg_tables WHERE tablename = ? AND schemaname = ?"
        return bool(self._execute(found, (name, self.schema)))

    def _refuse_foreign(self, ours: owner.Owner) -> None:
        """A new handler would also change the application's tables beside another cluster's."""
        super()._refuse_foreign(ours)
        if any(name == self.schema for name, *_ in self._execute(SCHEMAS, (self.schema,))):
            return
        for table, comment in self._execute(owner.CLAIMS, ()):
            if owner.Owner.named_in(comment) and (
                why := owner.objection(ours, comment, self._execute, self.inherits)
            ):
                raise UserError(self.name, f"{why}; next: {owner.remedy(table)}")

    def _make_tables(self) -> None:
        if self._has_tables():
            return
        described = {name: text for name, text, _ in self._execute(SCHEMAS, (PREFIX,))}
        if self.schema not in described:
            self._refuse_renamed(described)
            self._execute(f"CREATE SCHEMA {_quoted(self.schema)}", ())
        super()._make_tables()
        self._execute(notes.HANDLED, ())
        self._describe()

    def _describe(self) -> None:
        """Name the handler and its topics in the schema's comment, if they have changed."""
        from psycopg import sql

        assert self._connection is not None
        text = " ".join(self._handles)
        for name, before, ours in self._execute(SCHEMAS, (self.schema,)):
            if name == self.schema and ours and text not in ("", before):
                self._execute("SELECT pg_advisory_xact_lock(?)", (MAKE_TABLES_LOCK,))
                comment = sql.SQL("COMMENT ON SCHEMA {} IS {}")
                self._connection.execute(comment.format(sql.Identifier(name), text))

    def _refuse_renamed(self, described: Mapping[str, str | None]) -> None:
        """A renamed consumer is a new group, and would apply every retained record again."""
        for other, text in described.items():
            its = (text or "").split()
            if its[:1] == self._handles[:1] and (both := {*its[1:]} & {*self._handles[1:]}):
                old, new = _quoted(other), _quoted(self.schema)
                raise UserError(
                    self.name,
                    f"{its[0]} already handles {min(both)} here as {other.removeprefix(PREFIX)}, "
                    f"and would apply each record again as {self.consumer}; next: to rename it, "
                    f"stop the old consumer and run ALTER SCHEMA {old} RENAME TO {new}; to run "
                    f"both, CREATE SCHEMA {new} AUTHORIZATION {self._connect['user']}",
                )


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
