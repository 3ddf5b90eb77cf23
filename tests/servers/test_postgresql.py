"""The sink in PostgreSQL, on a server of its own."""

import json
import os
import socket
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import psycopg
import pytest

from standfast.__main__ import main
from standfast.collector.collect.try_sink import attempt
from standfast.collector.sinks import copying, postgresql, schema
from standfast.collector.sinks.base import Raced, Refused, TooSlow, Unavailable
from standfast.collector.sinks.judging import Written
from standfast.collector.sinks.postgresql import PostgresSink
from standfast.errors import Failure
from standfast.records import LONGEST_FEED, Record
from standfastctl.cluster.files import readback
from tests.unit.standfast.collector.collect.collect_base import GOOD
from tests.unit.standfast.collector.sinks.sinks_base import (
    FORWARDED,
    FORWARDED_MARKED,
    FOUND,
    MARKED,
    record,
    version_1,
)

Connect = dict[str, Any]


@pytest.fixture(scope="module")
def server(postgresql) -> Connect:
    return {"host": str(postgresql[0]), "port": postgresql[1], "user": "standfast"}


@pytest.fixture
def database(server: Connect) -> Iterator[Connect]:
    """An empty database."""
    with psycopg.connect(**server, dbname="postgres", autocommit=True) as admin:
        admin.execute("CREATE DATABASE test")
        yield {**server, "dbname": "test"}
        admin.execute("DROP DATABASE test WITH (FORCE)")


def test_several_collectors_bring_version_1_to_this_one_while_an_old_one_writes(
    database: Connect,
) -> None:
    old = psycopg.connect(**database, autocommit=True)
    for statement, parameters in version_1({"bytes": "BYTEA", "int": "BIGINT"}, "%s"):
        old.execute(statement, parameters)
    ours = [PostgresSink(database, "archive", f"kafka{n}") for n in (1, 2, 3)]
    written: list[int] = []

    def write(number: int) -> None:
        while True:
            try:
                return written.append(ours[number].write([record(10 + number)]).new)
            except Unavailable:
                continue  # as a collector does

    threads = [threading.Thread(target=write, args=(number,)) for number in range(3)]
    with old.transaction():
        old.execute("UPDATE records SET host = host")  # it has them locked while they come
        for thread in threads:
            thread.start()
    for thread in threads:
        thread.join(60)
    assert written == [1, 1, 1]
    # It goes on with its own statements until it is restarted.
    old.execute("INSERT INTO dead_letters VALUES ('id', 't', 0, 0, 'why', NULL, NULL, 1, 1, 'h')")
    reader = PostgresSink(database, "archive", "kafka1", create=False)
    assert [row for row in reader.rows(FOUND) if row[1] < 10] == MARKED
    letters = reader.rows("SELECT reason, whole FROM dead_letters ORDER BY reason")
    assert [(reason[:8], whole) for reason, whole in letters] == [
        ("not JSON", 1), ("too larg", 0), ("why", 0),
    ]  # fmt: skip
    assert list(reader.rows("SELECT version FROM standfast_schema")) == [(schema.VERSION,)]
    old.close()
    for sink in [reader, *ours]:
        sink.close()


def test_repeats_are_told_by_the_headers_too_and_the_longest_id_fits(database: Connect) -> None:
    sink = PostgresSink(database, "archive", "kafka1")
    for one in FORWARDED:
        sink.write([one])
    assert sink._execute(FOUND, ()) == FORWARDED_MARKED
    assert sink.write([record(9, sequence=1, feed=os.urandom(LONGEST_FEED // 2).hex())]).new == 1
    sink.close()


def test_collectors_that_start_at_once_make_the_tables_once(database: Connect) -> None:
    """Each has looked for them in vain when it waits for its turn."""
    ours = [PostgresSink(database, "archive", f"kafka{n}") for n in (1, 2, 3)]
    waiting = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
    with psycopg.connect(**database, autocommit=True) as turn, ThreadPoolExecutor(3) as pool:
        turn.execute("SELECT pg_advisory_lock(%s)", (postgresql.MAKE_TABLES_LOCK,))
        opened = [pool.submit(sink.open) for sink in ours]
        while turn.execute(waiting).fetchone() != (3,):
            assert not any(future.done() for future in opened)
        turn.execute("SELECT pg_advisory_unlock(%s)", (postgresql.MAKE_TABLES_LOCK,))
        for future in opened:
            future.result()
    for sink in ours:
        sink.close()


@pytest.fixture
def sink(database: Connect) -> Iterator[PostgresSink]:
    """A sink with one record in it."""
    sink = PostgresSink(database, "archive", "kafka1")
    assert sink.write([record(0, b"before")]).new == 1
    yield sink
    sink.close()


def changed(database: Connect, statement: str) -> None:
    """Somebody changes the sink's tables."""
    with psycopg.connect(**database, autocommit=True) as somebody:
        somebody.execute(statement)


def test_what_it_refuses_it_says_without_the_record(sink: PostgresSink, database: Connect) -> None:
    changed(database, "ALTER TABLE records ADD CONSTRAINT odd CHECK (value <> 'secret')")
    with pytest.raises(Refused, match='violates check constraint "odd"') as refused:
        sink.write([record(1, b"secret")])
    assert "secret" not in str(refused.value) and "trades" not in str(refused.value)
    assert sink.takes(record(1, b"secret"))
    assert sink.write([record(2)]).new == 1


@pytest.mark.parametrize("time", [1, None])
def test_another_record_at_a_dead_letters_offset_is_not_taken_for_it(sink: PostgresSink, time):
    noted = record(0, timestamp_ms=time)
    sink.dead([(noted, "not JSON")])
    assert sink.known_dead([noted]) == {noted.id}
    assert sink.known_dead([record(0, b"after a rescue", timestamp_ms=2)]) == set()


def test_tables_that_take_nothing_any_more_are_told_from_a_record_at_fault(
    sink: PostgresSink, database: Connect
) -> None:
    changed(database, "ALTER TABLE records ADD COLUMN tenant TEXT NOT NULL DEFAULT 'x'")
    assert sink.takes(record(1))
    changed(database, "ALTER TABLE records ALTER COLUMN tenant DROP DEFAULT")
    with pytest.raises(Refused, match="tenant"):
        sink.write([record(1)])
    assert not sink.takes(record(1))


def trigger(body: str) -> str:
    """A trigger on `records`, with {} for when it runs."""
    return f"""CREATE FUNCTION checked() RETURNS trigger LANGUAGE plpgsql
            AS $$ BEGIN {body}; RETURN NEW; END $$;
        CREATE CONSTRAINT TRIGGER checked AFTER INSERT ON records {{}}
            FOR EACH ROW EXECUTE FUNCTION checked()"""


@pytest.mark.parametrize(
    ("site", "used"), [("off", "on"), ("remote_write", "on"), ("remote_apply", "remote_apply")]
)
def test_a_commit_waits_for_the_disk_or_for_more_whatever_the_databases_default(
    sink: PostgresSink, database: Connect, site: str, used: str
) -> None:
    noted = "UPDATE records SET host = current_setting('synchronous_commit')"
    changed(database, trigger(noted).format("INITIALLY DEFERRED"))
    changed(database, f"ALTER DATABASE test SET synchronous_commit = {site}")
    sink.close()
    sink.write([record(1)])
    assert sink._execute("SELECT DISTINCT host FROM records", ()) == [(used,)]


@pytest.mark.parametrize(
    "refusal", ["RAISE 'too risky'", "RAISE 'too risky' USING ERRCODE = 'U0001'", "ASSERT false"]
)
def test_a_record_that_a_trigger_refuses_is_at_fault_and_the_sink_is_not(
    sink: PostgresSink, database: Connect, refusal: str
) -> None:
    changed(database, trigger(f"IF NEW.value = 'bad' THEN {refusal}; END IF").format(""))
    with pytest.raises(Refused, match=r"too risky|assertion failed"):
        sink.write([*MANY, record(99, b"bad")])
    assert sink.takes(record(99, b"bad"))


MANY = [record(n, b"%d" % n, n) for n in range(1, copying.COPY_FROM + 1)]
HOW = "ALTER TABLE records ADD COLUMN how TEXT DEFAULT split_part(current_query(), ' ', 1)"


def test_many_records_are_copied_and_are_the_rows_that_insert_makes(
    sink: PostgresSink, database: Connect
) -> None:
    changed(database, HOW)
    odd = [
        record(100, bytes(range(256)), key=None, headers=[("é\t\\", b"\xff"), ("\0", None)]),
        record(2**63 - 1, b"", 2**63 - 1, timestamp_ms=None, event_time=0),
    ]
    read = f'SELECT how, {schema.RECORD.replace("stored_at,", "")} FROM records WHERE "offset" > 99'
    sink.write(odd)
    inserted = sink._execute(read, ())
    changed(database, "TRUNCATE records")
    assert sink.write(MANY + odd).new == len(MANY) + 2
    assert [row[0] for row in inserted] == ["INSERT"] * 2
    assert sink._execute(read, ()) == [("COPY", *row[1:]) for row in inserted]


def test_among_many_a_bad_record_stores_none_and_what_comes_twice_counts_once(
    sink: PostgresSink, database: Connect
) -> None:
    changed(database, "ALTER TABLE records ADD CONSTRAINT odd CHECK (value <> 'secret')")
    with pytest.raises(Refused, match=r'"odd"$'):
        sink.write([*MANY, record(99, b"secret")])
    assert sink.write(MANY + MANY) == Written(new=len(MANY), seen=len(MANY))
    sent_again = [replace(r, offset=r.offset + 1000) for r in MANY]
    assert sink.write(MANY + sent_again) == Written(len(MANY), len(MANY), repeats=len(MANY))
    assert sink._execute("SELECT count(*) FROM events", ()) == [(len(MANY) + 1,)]


@pytest.mark.parametrize(
    "change",
    [
        "DROP VIEW events; ALTER TABLE records ALTER timestamp_ms TYPE float8",
        "ALTER TABLE records ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON records USING (true)",
    ],
)
def test_a_table_that_copy_does_not_fit_gets_its_records_all_the_same(
    sink: PostgresSink, database: Connect, change: str
) -> None:
    changed(database, f"{change}; GRANT ALL ON records TO PUBLIC")
    sink._execute("SET ROLE pg_monitor", ())  # row security does not hold for a superuser
    assert sink.write(MANY).new == len(MANY)
    assert sink._execute("SELECT sum(timestamp_ms) FROM records", ()) == [(len(MANY) + 1,)]


def later(by: int, *, numbers: int) -> list[Record]:
    """MANY at higher offsets, with numbers that are higher by `numbers`."""
    return [record(r.offset + by, b"%d" % r.offset, r.offset + numbers) for r in MANY]


def test_numbers_are_looked_up_only_around_repeats(
    sink: PostgresSink, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked, real = [], sink._first_of_feed
    monkeypatch.setattr(sink, "_first_of_feed", lambda *of: asked.append(of[2][0]) or real(*of))
    for by, numbers in ((0, 0), (100, 100), (200, 100), (300, 300), (400, 400), (400, 400)):
        sink.write(later(by, numbers=numbers))
    assert asked == [101, 301]
    assert sink._execute("SELECT count(*) FROM events", ()) == [(4 * len(MANY) + 1,)]


@pytest.mark.parametrize(
    "change",
    [
        "",
        "DROP INDEX records_of_feed",
        """DROP INDEX records_of_feed;
        CREATE INDEX records_of_feed ON records (feed, topic, sequence)""",
        """DROP INDEX records_of_feed;
        CREATE UNIQUE INDEX records_of_feed ON records (feed, topic, sequence, "offset")""",
        """CREATE TABLE older () INHERITS (records);
        INSERT INTO older SELECT * FROM records; DELETE FROM ONLY records""",
    ],
    ids=["as made", "no index", "not unique", "a wider index", "rows in a child table"],
)
def test_a_repeat_and_a_clash_among_new_records_are_marked(
    sink: PostgresSink, database: Connect, change: str
) -> None:
    sink.write(MANY)
    changed(database, change)
    clash = record(901, b"other", 2)
    written = sink.write([*later(100, numbers=100), record(900, b"1", 1), clash])
    assert written == Written(new=len(MANY) + 2, repeats=1, clashes=[clash])
    marked = 'SELECT "offset", repeat FROM records WHERE repeat <> 0 ORDER BY 1'
    assert sink._execute(marked, ()) == [(900, 1), (901, 2)]


def test_a_record_that_a_trigger_leaves_out_does_not_count_as_stored(
    sink: PostgresSink, database: Connect
) -> None:
    sink.write(MANY)
    changed(
        database,
        """CREATE FUNCTION nothing() RETURNS trigger AS 'BEGIN RETURN NULL; END' LANGUAGE plpgsql;
        CREATE TRIGGER out BEFORE INSERT ON records FOR EACH ROW WHEN (NEW.sequence = 107)
        EXECUTE FUNCTION nothing()""",
    )
    with pytest.raises(Raced):
        sink.write(later(100, numbers=100))
    sink.open()
    assert sink._execute("SELECT max(sequence) FROM records", ()) == [(len(MANY),)]


def test_a_batch_does_not_read_what_its_feed_sent_before(sink: PostgresSink) -> None:
    sink.write([record(n, b"v", n) for n in range(1, 2000)])
    read = """SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables
        WHERE relname = 'records'"""
    sink._no_repeats = False  # so that the numbers are looked up
    sink._begin()
    before = sink._execute(read, ())[0][0]
    sink._store([record(n, b"v", n) for n in range(2000, 3000)], [])
    assert sink._execute(read, ())[0][0] - before < 10


@pytest.mark.parametrize("more", [[], MANY[1:]], ids=["INSERT", "COPY"])
def test_two_collectors_that_write_the_same_record_store_it_once(
    sink: PostgresSink, database: Connect, more: list[Record]
) -> None:
    other = PostgresSink(database, "archive", "kafka2")
    other.open()
    other._begin()
    other._store([record(1)], [])
    written: list[Written] = []
    heir = threading.Thread(target=lambda: written.append(sink.write([record(1), *more])))
    heir.start()
    waits = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
    with psycopg.connect(**database, autocommit=True) as watch:
        while not watch.execute(waits).fetchall():
            assert heir.is_alive(), "it did not wait for the other's transaction"
    other._commit()
    heir.join(60)
    assert [(w.new, w.seen) for w in written] == [(len(more), 1)]
    other.close()


TOML = GOOD.partition("consumer =")[0]
PASSWORD = r"pa:ss\word"
LOCKED = "local all guest scram-sha-256\nhost all guest all scram-sha-256\n"


@pytest.fixture(scope="module")
def guest(server: Connect) -> None:
    """A user that is let in with PASSWORD alone, and owns nothing."""
    with psycopg.connect(**server, dbname="postgres", autocommit=True) as admin:
        admin.execute(f"CREATE ROLE guest LOGIN PASSWORD '{PASSWORD}'")
        ((path, before),) = admin.execute(
            "SELECT setting, pg_read_file(setting) FROM pg_settings WHERE name = 'hba_file'"
        )
        with psycopg.ClientCursor(admin) as cursor:
            copy = "COPY (SELECT unnest(%s::text[])) TO %s"
            cursor.execute(copy, ((LOCKED + before).splitlines(), path))
        admin.execute("SELECT pg_reload_conf()")


def tried(folder: Path, to: Connect, password: str = PASSWORD) -> int:
    """What `standfast sink` ends with for a collector that logs in as guest."""
    logins = [(host, str(to["port"]), "*", "guest", password) for host in to["host"].split(",")]
    (folder / "pgpass").write_text(readback.pgpass(logins))
    (folder / "pgpass").chmod(0o600)
    sink = {"host": to["host"], "database": to["dbname"], "user": "guest", "passfile": "pgpass"}
    lines = [f"{name} = {json.dumps(value)}" for name, value in sink.items()]
    text = f"{TOML}\n[sink]\nkind = 'postgresql'\nport = {to['port']}\n" + "\n".join(lines)
    (folder / "collector.toml").write_text(text)
    return main(["sink", str(folder / "collector.toml")])


def test_a_try_logs_in_with_any_password_at_the_one_of_several_servers_that_lives(
    guest: None, database: Connect, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    changed(database, "ALTER DATABASE test OWNER TO guest")
    several = {**database, "host": f"{tmp_path},{database['host']}"}
    assert tried(tmp_path, several) == 0, capsys.readouterr().err
    assert "takes its tables" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("wrong", "says", "next_step"),
    [
        ({"password": "x"}, "password authentication failed", "put the password of guest into"),
        ({"dbname": "none"}, 'database "none" does not exist', "CREATE DATABASE none OWNER guest"),
        ({"host": "/nowhere"}, "No such file", "see that PostgreSQL runs there"),
        (
            "REVOKE CREATE ON SCHEMA public FROM PUBLIC",
            "denied for schema public",
            "OWNER TO guest",
        ),
        ("CREATE VIEW events AS SELECT 1", 'relation "events" already exists', "its own"),
        ("CREATE TABLE records (a INT)", 'relation "records" already exists', "of its own"),
        ("ALTER DATABASE test SET default_transaction_read_only = on", "read-only", "name the"),
    ],
)
def test_what_a_database_lacks_is_told_with_what_to_do(
    guest: None, database: Connect, tmp_path: Path, capsys: pytest.CaptureFixture[str],
    wrong: str | dict[str, str], says: str, next_step: str,
) -> None:  # fmt: skip
    if isinstance(wrong, str):
        if not wrong.startswith("REVOKE"):  # as it is since PostgreSQL 15
            changed(database, "GRANT CREATE ON SCHEMA public TO guest")
        changed(database, wrong)
        wrong = {}
    assert tried(tmp_path, {**database, **wrong}, wrong.get("password", PASSWORD)) == 1
    said = capsys.readouterr().err
    assert says in said and next_step in said


def test_a_try_before_the_first_deploy_leaves_nothing(guest: None, database: Connect) -> None:
    login = {**database, "user": "guest", "password": PASSWORD}
    sink = partial(PostgresSink, login, "preflight", "kafka1")
    with pytest.raises(Failure, match=r"denied for schema public.*OWNER TO guest"):
        attempt(sink, login, keep=False)
    changed(database, "ALTER DATABASE test OWNER TO guest")
    assert "takes its tables" in attempt(sink, login, keep=False)
    with psycopg.connect(**database) as after:
        assert after.execute("SELECT to_regclass('records')").fetchall() == [(None,)]
    assert "takes records" in attempt(sink, login)
    assert "takes records" in attempt(sink, login, keep=False), "it finds the tables"


def test_a_try_leaves_tables_of_an_earlier_version_alone(
    guest: None, database: Connect, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with psycopg.connect(**database, autocommit=True) as old:
        for statement, parameters in version_1({"bytes": "BYTEA", "int": "BIGINT"}, "%s"):
            old.execute(statement, parameters)
        old.execute("GRANT SELECT ON ALL TABLES IN SCHEMA public TO guest")
        assert tried(tmp_path, database) == 0
        assert old.execute("SELECT version FROM standfast_schema").fetchall() == [(1,)]
    assert "standfastctl roll" in capsys.readouterr().out


def test_a_reader_sees_one_moment_of_the_sink(sink: PostgresSink, database: Connect) -> None:
    reader = PostgresSink(database, "archive", "kafka1", create=False)
    assert len(list(reader.rows("SELECT 1 FROM records"))) == 1
    sink.write([record(1)])
    assert len(list(reader.rows("SELECT 1 FROM records"))) == 1
    reader.close()


@pytest.mark.parametrize(
    ("error", "means"),
    [
        (psycopg.errors.DeadlockDetected, Raced),
        (psycopg.errors.SerializationFailure, Raced),
        (psycopg.errors.QueryCanceled, TooSlow),
        (psycopg.errors.DiskFull, Unavailable),
        (psycopg.errors.ReadOnlySqlTransaction, Unavailable),
        (psycopg.errors.UndefinedColumn, Unavailable),
        (psycopg.errors.CheckViolation, Refused),
        (psycopg.errors.CharacterNotInRepertoire, Refused),
        (TypeError, Refused),
    ],
)
def test_what_the_drivers_errors_mean(error: type[Exception], means: type[Exception]) -> None:
    assert type(away()._failure(error("why"))) is means


@pytest.mark.parametrize("host", ["a", "a,b,c"])
def test_of_several_servers_the_one_that_takes_writes_is_found_in_time(
    host: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After a failover the first of them may be a standby, or off."""
    asked: dict[str, Any] = {}

    def connect(**wanted: Any) -> None:
        asked.update(wanted)
        raise psycopg.OperationalError("nobody is there")

    monkeypatch.setattr(psycopg.Connection, "connect", connect)
    with pytest.raises(Unavailable, match="nobody is there"):
        PostgresSink({"host": host, "port": 1, "user": "u", "dbname": "d"}, "c", "h").open()
    assert asked["target_session_attrs"] == "read-write"
    assert asked["connect_timeout"] * len(host.split(",")) < 10, "the watchdog would end it first"


def test_a_server_that_hangs_is_cut_off(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(postgresql, "BOUND", -0.45)  # 0.05 s in all
    ours, theirs = socket.socketpair()
    sink = away()
    sink._connection = ours  # type: ignore[assignment]
    with theirs, ours, sink._bounded():
        ours.settimeout(20)
        assert ours.recv(1) == b""  # nobody sent anything, and nobody closed it
    assert isinstance(sink._failure(psycopg.OperationalError("gone")), TooSlow)


def away() -> PostgresSink:
    """A sink that was never opened."""
    return PostgresSink({"host": "h", "port": 1, "dbname": "d", "user": "u"}, "archive", "kafka1")
