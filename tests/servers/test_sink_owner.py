"""A PostgreSQL sink belongs to one cluster; and sinks and dumps of an earlier release."""

from contextlib import closing, suppress
from functools import partial

import pytest

from standfast.__main__ import main
from standfast.collector.collect import topic_ids
from standfast.collector.collect.try_sink import attempt
from standfast.collector.handler.function import Handler
from standfast.collector.handler.guard import Guard
from standfast.collector.handler.runner import Runner
from standfast.collector.sinks import postgresql as sinks
from standfast.collector.sinks.base import Unavailable, WentBack
from standfast.collector.sinks.handled import HandlerSink
from standfast.collector.sinks.owner import Owner
from standfast.collector.sinks.position import Position, Step
from standfast.collector.sinks.postgresql import PostgresSink
from standfast.errors import UserError
from standfast.supervision import turns
from tests.servers import handler_base
from tests.unit.standfast.collector.sinks.sinks_base import record

books = handler_base.books  # a fixture
PRODUCTION, STAGING = Owner("prod", 0, {"id-1"}), Owner("staging", 0, {"id-2"})
RESTORED = Owner("prod", 1, {"id-1"})
PARTITION = ("id-1", 0)


@pytest.fixture(params=[PostgresSink, HandlerSink])
def sink_of(books, request):
    books.db.execute("DROP TABLE events")
    books.db.execute("SET search_path = standfast_handler_c, public")
    made = []

    def sink_of(cluster, name="c", inherits=False, kind=request.param):
        made.append(sink := kind(books.connect, name, "kafka1"))
        sink.cluster, sink.inherits = cluster and (lambda: cluster), inherits
        return sink

    yield sink_of
    for sink in made:
        sink.close()


def of_an_earlier_release(books, sink_of, *offsets):
    with closing(sink_of(None)) as sink:
        sink.write([record(offset) for offset in offsets])
    books.db.execute("DROP TABLE standfast_positions")


def release(books, refusal):
    """Do what the refusal says."""
    books.db.execute(refusal.value.what.partition("run ")[2].partition(" in it")[0])


def test_another_cluster_is_refused_until_the_sink_is_released(books, sink_of):
    with closing(sink_of(PRODUCTION)) as sink:
        sink.write([record(0)])
    with pytest.raises(UserError, match="belongs to Kafka cluster prod") as refusal:
        sink_of(STAGING, inherits=True).write([record(0, topic_id="id-2")])
    assert books.db.execute("SELECT topic_id FROM records").fetchall() == [("id-1",)]
    release(books, refusal)
    assert sink_of(STAGING).write([record(0, topic_id="id-2")]).new == 1
    with pytest.raises(UserError, match="belongs to Kafka cluster staging"):
        sink_of(PRODUCTION).open()


def test_a_new_handler_is_not_called_in_another_clusters_database(books, sink_of):
    sink_of(PRODUCTION).open()
    called = []
    handler = Handler("h:h", lambda record, db: called.append(record))
    runner = Runner(handler, sink_of(STAGING, "new", kind=HandlerSink), Guard(30).watch(), None)
    with pytest.raises(UserError, match="belongs to"):
        runner.run_alone([record(0)], print)
    assert not called
    sink_of(PRODUCTION, "new", kind=HandlerSink).open()


@pytest.fixture
def prepare(books, tmp_path, monkeypatch):
    """`standfast sink` for the handler `new`, which has a migration. The brokers give these answers
    in turn, and then the last for ever; None is silence.
    """
    (tmp_path / "1.sql").write_text("CREATE TABLE migrated ()")
    (config := tmp_path / "collector.toml").write_text(
        'name = "new"\ngroup = "new"\ninstance = "a"\ntopics = ["t"]\ndead_letter = "d"\n'
        f'bootstrap = ["127.0.0.1:1"]\nstate = "{tmp_path}"\nmigrations = ["1.sql"]\n'
        'handler = "h:h"\n[sink]\nkind = "postgresql"\nuser = "standfast"\ndatabase = "books"\n'
        'host = "{host}"\nport = {port}\n'.format(**books.connect)
    )
    monkeypatch.setattr(topic_ids, "ONCE_SECONDS", 1.0)
    monkeypatch.setattr(topic_ids, "LOOK_SECONDS", 0.01)

    def prepare(answers, *options):
        def cluster_of(*_):
            if answer := answers.pop(0) if answers[1:] else answers[0]:
                return answer
            raise Unavailable("no broker tells the cluster's id")

        monkeypatch.setattr(topic_ids, "cluster_of", cluster_of)
        code = main(["sink", str(config), *options])
        migrated = books.db.execute("SELECT to_regclass('public.migrated')").fetchone()[0]
        return code, bool(migrated)

    return prepare


def test_without_a_broker_a_deploy_leaves_the_database_as_it_is(sink_of, prepare):
    """A schema that it made there would also pass for the operator's consent."""
    sink_of(PRODUCTION).open()
    assert prepare([None]) == (0, False)
    with pytest.raises(UserError, match="belongs to"):
        sink_of(STAGING, "new", kind=HandlerSink).open()
    assert prepare([STAGING]) == (2, False)
    assert prepare([PRODUCTION]) == (0, True)


def test_without_a_broker_a_deploy_leaves_a_handlers_schema_as_it_is(books, sink_of, prepare):
    sink_of(PRODUCTION, "new", kind=HandlerSink).open()
    books.db.execute("COMMENT ON SCHEMA standfast_handler_new IS 'theirs:h t'")
    comment = "SELECT obj_description('standfast_handler_new'::regnamespace, 'pg_namespace')"
    assert prepare([None]) == (0, False)
    assert books.db.execute(comment).fetchone() == ("theirs:h t",)
    assert prepare([PRODUCTION]) == (0, True)
    assert books.db.execute(comment).fetchone() == ("h:h t",)


def test_a_first_deploy_waits_for_a_broker_to_claim_the_sink(sink_of, prepare, capsys):
    assert prepare([None], "--claim") == (1, False)
    assert "deploy again when Kafka serves" in capsys.readouterr().err
    assert prepare([None, None, RESTORED], "--claim") == (0, True)
    with pytest.raises(UserError, match="belongs to Kafka cluster prod after restore-site 1"):
        sink_of(PRODUCTION, "new", kind=HandlerSink).open()


def test_preflight_refuses_it_for_other_disks_and_for_bare_machines(books, sink_of):
    sink_of(PRODUCTION).open()
    opened = partial(HandlerSink, books.connect, "preflight", "kafka1")
    assert attempt(opened, books.connect, False, {"prod"})
    for cluster_ids in ({"staging"}, set()):
        with pytest.raises(UserError, match="belongs to Kafka cluster prod"):
            attempt(opened, books.connect, False, cluster_ids)


def test_an_unclaimed_sink_goes_to_the_cluster_whose_records_it_holds(books, sink_of):
    of_an_earlier_release(books, sink_of, 0)
    with pytest.raises(UserError, match="topics that this cluster does not have"):
        sink_of(STAGING).open()
    sink_of(PRODUCTION).open()
    assert books.db.execute("TABLE standfast_schema").fetchall() == [(2,)], "for a rollback"


def test_a_restored_site_inherits_the_sink_only_by_its_deploy_and_if_the_original_is_gone(sink_of):
    (original := sink_of(PRODUCTION)).open()
    with pytest.raises(UserError, match="collectors are connected"):
        sink_of(RESTORED, inherits=True).open()
    original.close()
    with pytest.raises(UserError, match="this is Kafka cluster prod after restore-site 1"):
        sink_of(RESTORED).open()
    for _ in turns(20, 0.05):  # the server ends the session a moment later
        with suppress(UserError):
            sink_of(RESTORED, inherits=True).open()
            break
    sink_of(RESTORED).open()
    with pytest.raises(UserError, match="belongs to"):
        sink_of(PRODUCTION, inherits=True).open()


def test_rows_of_an_earlier_release_stand_in_for_its_position(books, sink_of):
    of_an_earlier_release(books, sink_of, 0, 1, 7)
    committed = {PARTITION: 5, ("id-1", 1): 5}
    assert sink_of(PRODUCTION).locate(committed, dict) == {PARTITION: Position(2)}


def test_an_earlier_releases_dump_is_noticed_though_the_positions_stay(books, sink_of):
    sink, at = sink_of(PRODUCTION), Position(9)
    sink.locate({}, lambda _: {PARTITION: at})
    sink.write([record(0)])
    books.db.execute("COMMENT ON TABLE standfast_schema IS NULL")
    with pytest.raises(WentBack):
        sink.write([record(9)], {PARTITION: Step(at, Position(10))})
    assert sink.locate({PARTITION: 9}, dict) == {PARTITION: Position(1)}


def test_a_handler_is_not_called_on_top_of_a_hole(sink_of):
    sink = sink_of(PRODUCTION, kind=HandlerSink)
    sink.locate({}, lambda _: {PARTITION: Position(3)})
    with pytest.raises(WentBack):
        sink.known([[record(9)]], {PARTITION: Step(Position(9), Position(10))})


def test_a_restore_under_way_is_waited_for(books, sink_of, monkeypatch):
    (sink := sink_of(PRODUCTION)).existed = True
    with pytest.raises(Unavailable, match="tables are gone"):
        sink.open()
    monkeypatch.setattr(sinks, "EMPTY_SECONDS", 0.0)
    sink.open()
    books.db.execute("ALTER TABLE standfast_schema DROP CONSTRAINT standfast_schema_pkey")
    with pytest.raises(Unavailable, match="a restore has not finished"):
        sink_of(PRODUCTION).open()
