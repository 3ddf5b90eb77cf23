"""A handler's transactions in a real PostgreSQL: each record takes effect exactly once."""

import random
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace

import psycopg
import pytest

from standfast import Reject, Retry, batch
from standfast.collector.audit.tally import tally
from standfast.collector.handler import runner
from standfast.collector.sinks.base import Unavailable, WentBack
from standfast.collector.sinks.handled import HandlerSink, schema_of
from standfast.collector.sinks.position import Position, Step
from standfast.collector.sinks.postgresql import PostgresSink
from standfast.collector.sinks.session import Session
from standfast.errors import UserError
from standfastctl.paths import HOME
from tests.servers import handler_base
from tests.servers.handler_base import ADD, add, add_all, running, through, trade, trades
from tests.unit.kafka_base import until
from tests.unit.standfast.collector.sinks.sinks_base import record

books = handler_base.books  # a fixture
BOTH = pytest.mark.parametrize("handler", [add, add_all], ids=["record", "batch"])


@pytest.fixture(autouse=True)
def whole_batches(monkeypatch):
    """However slow the machine is."""
    monkeypatch.setattr(runner, "SLICE_SECONDS", 1000)


def test_each_call_has_a_transaction_of_its_own(books):
    books.db.execute("CREATE TABLE pairs (n INT UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    seen = []

    def staging(r, db):
        seen.append(db.execute("SELECT now(), current_setting('work_mem') = '77kB'").fetchone())
        db.execute("SET LOCAL work_mem = '77kB'")
        db.execute("CREATE TEMP TABLE IF NOT EXISTS stage (n INT) ON COMMIT DELETE ROWS")
        db.execute("INSERT INTO stage VALUES (1)")
        db.execute(ADD, ("a", db.execute("SELECT sum(n) FROM stage").fetchone()[0]))
        # The next record would mend what this one breaks.
        db.execute("INSERT INTO pairs VALUES (1), (1)" if r.offset == 20 else "DELETE FROM pairs")

    _, error = through(running(books, staging), trades(*[1] * 22))
    assert books.balances() == {"a": 20} and isinstance(error, psycopg.errors.UniqueViolation)
    assert len(set(seen)) == len(seen) == 21 and not any(leaked for _, leaked in seen)


@BOTH
def test_a_record_takes_effect_once_however_it_comes_again(books, handler):
    one, two = trades(1, 2)
    time = [("standfast-event-time", b"7")]  # a resumed feed gives it a new one
    resent = [replace(one, offset=5), record(0, two.value, 1, partition=3, headers=time)]
    of = running(books, handler)
    through(of, [one, resent[0], two])
    through(of, [one, two, *resent])
    through(running(books, handler), [replace(r, topic_id="recreated") for r in (one, two)])
    assert books.applied() == [1, 2]


def test_other_content_under_a_used_number_or_offset_is_another_record(books):
    of, foreign = running(books, add), record(9, trade(4))
    through(of, [*trades(1), record(1, trade(2), 0), record(2, trade(2), 0), foreign])
    # After a rescue the log gives the offset out again; a recreated topic begins anew.
    through(of, [record(9, trade(8)), replace(foreign, topic_id="recreated", timestamp_ms=2)])
    through(of, [replace(foreign, topic_id="recreated")])  # read just before its new id was known
    assert books.applied() == [1, 2, 4, 8, 4]


def test_handlers_and_a_plain_collector_share_a_topic_and_a_database(books):
    books.db.execute("ALTER TABLE events RENAME TO applied")
    seen, records = [], trades(1, 2)
    plain = PostgresSink(books.connect, "archive", "kafka1")
    assert plain.write(records).new == 2
    long = "a-name-that-goes-on-and-on-beyond-what-postgresql-takes-"
    for name in ("billing", f"{long}1", f"{long}2"):
        through(running(books, lambda r, db: seen.append(r.offset), name), records)
        reader = HandlerSink(books.connect, name, "kafka1", create=False)
        assert tally(reader)["feeds"][0]["sequences"] == [[0, 1]]
    assert seen == [0, 1] * 3
    assert books.db.execute("TABLE standfast_schema").fetchall() == [(2,)]


def test_what_a_release_has_handled_takes_no_effect_again(books):
    with psycopg.connect(**books.connect) as db:
        db.execute((HOME / "tests/unit/releases/0edde812/kept/handler.sql").read_bytes())
    assert through(running(books, add), trades(1, -2, 4)) == ([1], None)
    assert books.applied() == [4]


def test_a_rewind_has_no_effect_after_the_claims_were_deleted_by_hand(books):
    of = running(books, add)
    through(of, trades(1, 2))
    books.db.execute(f"DELETE FROM {schema_of('billing')}.handled")
    through(of, trades(1, 2, 4))
    assert books.applied() == [1, 2, 4]


def test_notes_that_an_older_dump_has_left_standing_do_not_count(books):
    through(running(books, add), trades(1))
    ours = schema_of("billing")
    books.db.execute(f"ALTER TABLE {ours}.handled DROP has_runs; TRUNCATE {ours}.handled, events")
    through(running(books, add), trades(1))
    assert books.applied() == [1]


@pytest.mark.parametrize("loss", ["a crash", "a restore"])
def test_calls_whose_commits_may_be_lost_are_not_noted(books, loss):
    of, records, ours = running(books, add), trades(1, 2), schema_of("billing")
    known = of._sink.known([records], {})
    outcome = of.run(records[:1], known)
    if loss == "a crash":
        of._sink.close()
    else:
        books.db.execute(
            f"SET search_path = {ours}; CREATE TABLE new (LIKE handled INCLUDING ALL); "
            "DROP TABLE handled; ALTER TABLE new RENAME TO handled; RESET search_path"
        )
        assert of.run(records[1:], known).trouble and books.applied() == [1]
    with pytest.raises(WentBack):
        of._sink.settle({("trades", 0): outcome}, {})


def test_the_calls_are_on_the_disk_before_anything_follows_from_them(books):
    books.db.execute("ALTER SYSTEM SET wal_writer_delay = '10s'")
    books.db.execute("SELECT pg_reload_conf()")
    try:
        of, records = running(books, add), trades(-1)  # it leaves no note to be written
        outcome = of.run(records, of._sink.known([records], {}))
        (written,) = books.db.execute("SELECT pg_current_wal_insert_lsn()").fetchone()
        of._sink.settle({("trades", 0): outcome}, {})
        assert books.db.execute("SELECT pg_current_wal_flush_lsn() >= %s", (written,)).fetchone()[0]
    finally:
        books.db.execute("ALTER SYSTEM RESET wal_writer_delay")
        books.db.execute("SELECT pg_reload_conf()")


def test_a_pooler_is_refused_before_anything_is_set(books, monkeypatch):
    connect, sent = psycopg.Connection.connect.__func__, []

    class Pooled(psycopg.Connection):
        @classmethod
        def connect(cls, **given):
            return connect(cls, **given | {"options": ""})

        def execute(self, query, *more):
            sent.append(query)
            return super().execute(query, *more)

    monkeypatch.setattr(psycopg, "Connection", Pooled)
    for kind in (HandlerSink, PostgresSink):
        with pytest.raises(UserError, match="pooler"):
            kind(books.connect, "billing", "kafka1").open()
    assert len(sent) == 2 and all(query.startswith("SELECT current_setting") for query in sent)


def test_a_renamed_consumer_is_refused_until_its_notes_follow_it(books):
    handles = {"handles": ["billing:handle", "trades"]}
    through(running(books, add, **handles), trades(1))
    with pytest.raises(UserError, match="would apply each record again as new") as refused:
        through(running(books, add, "new", **handles), trades(1))
    running(books, add, "other", handles=["billing:handle", "quotes"])._sink.open()
    books.db.execute(refused.value.what.partition(" and run ")[2].partition(";")[0])
    through(running(books, add, "new", **handles), trades(1, 2))
    assert books.applied() == [1, 2]


@BOTH
def test_a_rejected_record_leaves_nothing_and_its_verdict_stands(books, handler):
    records = trades(1, 2, -3, 4, -5, -6, 7)
    assert through(running(books, handler), records) == ([2, 4, 5], None)
    assert books.applied() == [1, 2, 4, 7]
    # Before its dead letter is sent the process dies. A call now would be out of order.
    lenient = lambda r, db: db.execute(ADD, ("late", 1))  # noqa: E731
    assert through(running(books, lenient), records) == ([2, 4, 5], None)
    assert books.balances() == {"a": 14}
    for _ in range(2):
        assert through(running(books, lenient, again=True), records) == ([], None)
    assert books.balances() == {"a": 14, "late": 3}


@pytest.mark.parametrize(("form", "most"), [(lambda f: f, 1), (batch, 8)], ids=["record", "batch"])
@pytest.mark.parametrize("every", [2, 50])
def test_rejections_keep_the_work_linear(books, form, most, every):
    passed = []

    @form
    def picky(given, db):
        given = given if isinstance(given, list) else [given]
        passed.extend(given)
        db.execute(ADD, ("a", len(given)))
        if any(r.offset % every == every - 1 for r in given):
            raise Reject("no")

    rejected, _ = through(running(books, picky), trades(*range(300)))
    assert (len(rejected), books.balances()) == (300 // every, {"a": 300 - 300 // every})
    assert len(passed) <= most * 300


def test_a_list_that_asks_for_a_delay_gets_it_before_its_halves_are_tried(books):
    sizes = []

    @batch
    def limited(records, db):
        sizes.append(len(records))
        raise Retry(5)

    of = running(books, limited)
    outcome = of.run_alone(trades(1, 2, 3, 4), print)
    assert (sizes, of.size, outcome.is_shared) == ([4], 2, True)


def swallows(db):
    with suppress(psycopg.Error):
        db.execute("SELECT 1 / 0")


def commits_quietly(db):
    for statement in ("COMMIT", "UPDATE balances SET amount = 0"):
        with suppress(psycopg.Error):
            db.execute(statement)


def as_context(db):
    with db:
        pass


async def later():
    pass


ENDS, SLOW = "must not commit", "SET LOCAL statement_timeout = 1; SELECT pg_sleep(9)"
SPILLS = """SET LOCAL temp_file_limit = 1; SET LOCAL work_mem = 64;
    SELECT count(*) FROM generate_series(1, 99999)"""
FAULTS = {
    "a bug": (lambda db: {}["price"], "price"),
    "a constraint": (lambda db: db.execute("INSERT INTO balances VALUES ('a', 0)"), "duplicate"),
    "a deferred constraint": (lambda db: db.execute("INSERT INTO late VALUES (1), (1)"), "late"),
    "a slow statement": (lambda db: db.execute(SLOW), "timeout"),
    "temp_file_limit": (lambda db: db.execute(SPILLS), "temp_file_limit"),
    "sys.exit": (lambda db: sys.exit("bye"), "bye"),
    "a coroutine": (lambda db: later(), "no async def"),
    "a swallowed error": (swallows, "caught a database error"),
    "commit()": (lambda db: db.commit(), ENDS),
    "rollback()": (lambda db: db.rollback(), ENDS),
    "close()": (lambda db: db.close(), ENDS),
    "with db": (as_context, ENDS),
    "COMMIT": (commits_quietly, ENDS),
    "COMMIT; BEGIN": (lambda db: db.execute("COMMIT; BEGIN"), ENDS),
    "ROLLBACK": (lambda db: db.execute("ROLLBACK; INSERT INTO public.balances SELECT 1, 1"), ENDS),
    "ROLLBACK AND CHAIN": (lambda db: db.execute("ROLLBACK AND CHAIN"), ENDS),
}  # fmt: skip


@BOTH
def test_a_failure_stops_at_its_record_and_leaves_nothing_of_it(books, handler):
    books.db.execute("CREATE TABLE late (n INT UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    for n, (name, (fault, says)) in enumerate(FAULTS.items()):

        def faulty(given, db, fault=fault):
            handler(given, db)
            if any(r.offset == 2 for r in (given if handler is add_all else [given])):
                return fault(db)
            return None

        vars(faulty).update(vars(handler))
        books.db.execute("TRUNCATE balances, events")
        records = trades(1, 2, 4, 8, topic=f"t{n}", topic_id=f"t{n}")
        rejected, error = through(running(books, faulty), records)
        assert (rejected, books.balances()) == ([], {"a": 3}), name
        assert says in str(error), name
        assert through(running(books, handler), records) == ([], None)
        assert books.applied() == [1, 2, 4, 8], name


def test_a_handler_may_catch_an_error_in_a_nested_transaction_and_change_its_session(books):
    def adventurous(r, db):
        db.execute("SELECT 1", prepare=True)  # so the rollback drops all that is prepared
        with suppress(psycopg.errors.DivisionByZero), db.transaction():
            db.execute("SELECT 1 / 0")
        db.execute("SET search_path = public")
        add(r, db)
        db.execute("SET ROLE pg_monitor")
        db.row_factory = psycopg.rows.dict_row

    of, records = running(books, adventurous), trades(1, 2, 3)
    for some in (records[:2], records):
        assert of.run_alone(some, print).records == some
    assert books.applied() == [1, 2, 3]


def test_a_new_column_is_no_failure_of_the_version_that_runs(books):
    of = running(books, lambda r, db: db.execute("TABLE balances", prepare=True))
    through(of, trades(1))
    books.db.execute("ALTER TABLE balances ADD note TEXT")
    outcome = of.run_alone(trades(1, 2), print)
    assert outcome.trouble and through(of, trades(1, 2)) == ([], None)


def test_no_call_comes_before_a_restore_has_made_the_triggers(books):
    of, steps = running(books, add), {("id-1", 0): Step(Position(0), Position(1))}
    of._sink.locate({}, lambda _: {("id-1", 0): Position(0)})
    books.db.execute(f"DROP POLICY whole ON {schema_of('billing')}.standfast_positions")
    with pytest.raises(WentBack):
        of._sink.known([trades(1)], steps)
    with pytest.raises(Unavailable, match="restore has not finished") as waiting:
        through(of, trades(1))
    books.db.execute(str(waiting.value).partition(" run ")[2])
    assert through(of, trades(1)) == ([], None)


def test_a_lost_connection_is_an_outage_whatever_the_handler_makes_of_it(books):
    def hasty(r, db):
        try:
            db.execute("SELECT pg_terminate_backend(pg_backend_pid())")
        except psycopg.Error as error:
            raise Reject("the database refused it") from error

    with pytest.raises(Unavailable):
        through(running(books, hasty), trades(1))


def test_a_server_that_hangs_is_cut_off_and_the_process_lives(books):
    of = running(books, lambda r, db: db.execute("SELECT pg_sleep(25)"))
    sleeps = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    of._watch._end = pytest.fail
    with ThreadPoolExecutor() as pool:
        outcome = pool.submit(through, of, trades(1))
        until(lambda: books.db.execute(sleeps).fetchall(), "the statement runs")
        of._watch.look(of._watch._work[0] + 60)
        with pytest.raises(Unavailable):
            outcome.result(20)


@pytest.mark.parametrize("partition", [0, 1], ids=["a zombie", "a resend in another partition"])
def test_a_second_process_waits_for_the_first_and_calls_nothing_again(books, partition):
    inside, go, called = threading.Event(), threading.Event(), []

    def slow(r, db):
        inside.set()
        assert go.wait(20)
        add(r, db)

    def heir(r, db):
        called.append(r.offset)
        add(r, db)

    with ThreadPoolExecutor() as pool:
        old = pool.submit(through, running(books, slow), trades(1, -2))
        assert inside.wait(20)
        new = pool.submit(through, running(books, heir), trades(1, -2, 4, partition=partition))
        until(books.waiting, "the second one waits")
        go.set()
        assert old.result(20) == new.result(20) == ([1], None)
    assert (0 in called, books.applied()) == (False, [1, 4])


@pytest.mark.parametrize("isolation", ["read committed", "serializable"])
def test_lists_that_update_the_same_rows_take_turns_after_a_deadlock(books, isolation):
    books.db.execute(f"ALTER DATABASE books SET default_transaction_isolation = '{isolation}'")
    both, met = threading.Barrier(2), set()

    @batch
    def crossing(records, db):
        for r in records:
            try:
                add(r, db)
            except psycopg.Error as error:  # must not become a dead letter
                raise Reject("the database refused it") from error
            if r.partition not in met:
                met.add(r.partition)
                both.wait(20)

    def persevering(host, records):
        while True:
            with suppress(Unavailable):
                return through(host, records)

    hosts = [running(books, crossing) for _ in range(2)]
    for host in hosts:
        host._sink.open()
    batches = [
        [record(n, trade(1, "ab"[(n + p) % 2]), partition=p) for n in range(40)] for p in (0, 1)
    ]
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(persevering, hosts, batches)) == [([], None)] * 2
    assert books.balances() == {"a": 40, "b": 40}
    locks = []
    held = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"
    for n, host in enumerate(hosts):
        host.handler = replace(
            host.handler, function=lambda r, db: locks.append(db.execute(held).fetchone())
        )
        through(host, [record(100 + n)])
    assert (1,) in locks and books.db.execute(held).fetchone() == (0,)


def test_a_row_that_stays_locked_is_not_the_records_fault(books):
    of = running(books, add, seconds=0.5)
    through(of, trades(1))
    with books.db.transaction():
        books.db.execute("UPDATE balances SET amount = amount")
        with pytest.raises(Unavailable, match="lock timeout"):
            through(of, trades(1, 2)[1:])
    assert through(of, trades(1, 2)) == ([], None) and books.applied() == [1, 2]


def test_a_run_ends_when_its_time_is_over(books, monkeypatch):
    monkeypatch.setattr(runner, "SLICE_SECONDS", 0)
    assert len(running(books, add).run_alone(trades(-1, 2, 3), print).records) == 1


ODD = [("it's \\ é%s", b"\0\xff'\\"), ("none", None)]


def publishing(r, db):
    r.publish("positions", r.value, key="a", headers=[("standfast-feed", "f"), *ODD])
    r.publish("positions", r.value)
    add(r, db)


def test_what_a_call_publishes_stands_and_falls_with_its_sql_and_is_sent_until_it_arrives(books):
    def away(_):
        raise Unavailable("the brokers are away")

    of, records, sent = running(books, publishing), trades(1, -2, 4), []
    with pytest.raises(Unavailable):
        of.run_alone(records, away)
    reader = HandlerSink(books.connect, "billing", "kafka1", create=False)
    reader.open()
    assert reader.unsent(("trades", 0)).pairs() == [[0, 0], [2, 2]]
    first = of._sink.left_unsent([("trades", 0)])["trades", 0][0]
    of._sink.sent([first._replace(record=first.record._replace(id="before-a-restore"))])
    for _ in range(2):
        running(books, publishing).run_alone(records, sent.extend)
    assert [(one.record.value, one.record.sequence) for one in sent] == [
        (trade(1), 0), (trade(1), 0), (trade(4), 2), (trade(4), 2),
    ]  # fmt: skip
    assert sent[0].record.headers == (*ODD, ("published-id", sent[0].record.id.encode()))
    assert [one.record.key for one in sent[:2]] == [b"a", None]
    assert (len({one.record.id for one in sent}), len({one.record.feed for one in sent})) == (4, 2)
    assert books.applied() == [1, 4]


def test_migrations_run_once_in_order_and_whole_or_not_at_all(books, tmp_path):
    files = [tmp_path / name for name in ("1.sql", "2.sql")]
    files[0].write_bytes(b"\xef\xbb\xbfCREATE TABLE t (n INT);\r\nSET search_path = '';\r\n")
    sink = HandlerSink(books.connect, "billing", "kafka1", migrations=files)
    sink.open()
    for text, says in {
        "INSERT INTO t VALUES (1);\nSELECT nothing": "2.sql, line 2",
        "BEGIN; INSERT INTO t VALUES (1); COMMIT": "take out COMMIT",
    }.items():
        files[1].write_text(text)
        with pytest.raises(UserError, match=says):
            sink.migrate()
    files[1].write_text("INSERT INTO t VALUES (2) -- 100%")
    files[0].write_text("CREATE TABLE t (n INT);\nSET search_path = '';")
    with ThreadPoolExecutor() as pool:
        assert sorted(pool.map(lambda _: sink.migrate(), range(3))) == [[], [], ["2.sql"]]
    assert books.db.execute("TABLE t").fetchall() == [(2,)]
    files[1].write_text("INSERT INTO t VALUES (3)")
    with pytest.raises(UserError, match="has changed since it ran"):
        sink.migrate()


def test_a_database_that_lacks_a_migration_gets_it_before_the_first_call(books, tmp_path):
    (tmp_path / "1.sql").write_text("INSERT INTO balances VALUES ('a', 100)")
    through(running(books, add, migrations=[tmp_path / "1.sql"]), trades(1))
    assert books.balances() == {"a": 101}


class Crash(KeyboardInterrupt):
    """Nothing of the process runs after it, as after kill -9."""


@BOTH
def test_balances_are_exact_after_crashes_before_and_after_every_statement(
    books, handler, monkeypatch
):
    """A process reads from its last done record; at a crash it goes back some more."""
    chance, crashes = random.Random(1), []

    def crashing(send):
        def sending(self, *given, **more):
            due = chance.random() < 0.04
            result = None if due and chance.random() < 0.5 else send(self, *given, **more)
            if due:
                crashes.append(self.lent)
                self.pgconn.finish()
                raise Crash
            return result

        return sending

    amounts = [n if n % 7 else -n for n in range(1, 37)]
    log = []
    for n in range(len(amounts)):
        for sequence in [n, *([chance.randrange(n + 1)] if n % 5 == 0 else [])]:  # and a resend
            log.append(record(len(log), trade(amounts[sequence]), sequence))
    for name in ("wait", "_send"):
        monkeypatch.setattr(Session, name, crashing(getattr(Session, name)))
    at, dead = 0, set()
    while at < len(log):
        of, before = running(books, handler), len(crashes)
        try:
            while at < len(log):
                outcome = of.run_alone(log[at : at + chance.randint(1, 8)], print)
                assert outcome.error is None
                at += len(outcome.records)
                dead |= {amounts[r.sequence] for r, _ in outcome.letters}
        except Crash, AssertionError:  # the second is the driver's, in a pipeline that crashed
            if len(crashes) == before:
                raise
            at = max(0, at - chance.randrange(4))
    assert books.applied() == [amount for amount in amounts if amount > 0]
    assert dead == {amount for amount in amounts if amount < 0}
    assert {True, False} == set(crashes) and len(crashes) > 5
    stored = books.db.execute(f"SELECT count(DISTINCT id) FROM {schema_of('billing')}.notes")
    assert stored.fetchone() == (len(books.applied()),)
