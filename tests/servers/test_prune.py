"""A handler's notes and a sink's old rows are pruned, and nothing takes effect twice for it."""

from contextlib import closing
from dataclasses import replace
from types import SimpleNamespace

import pytest

from standfast.collector.audit import prune
from standfast.collector.audit.numbers import of_spools
from standfast.collector.collect.config import Config, SinkConfig
from standfast.collector.sinks import pruned
from standfast.collector.sinks.position import Position
from standfast.common.servers.proofs import Proof
from standfast.ranges import Ranges
from tests.servers import handler_base
from tests.servers.handler_base import ADD, add, add_all, running, through, trade
from tests.unit.standfast.collector.sinks.sinks_base import record

books = handler_base.books  # a fixture
PARTITION, DAY = ("id-1", 0), 86_400.0
SIZES = """SELECT (SELECT count(*) FROM standfast_handler_billing.handled),
    (SELECT count(*) FROM standfast_handler_billing.runs),
    (SELECT sum(length(bits)) FROM standfast_handler_billing.pruned_numbers) < 99"""


def fed(offset, number=None, amount=1, **more):
    made = record(offset, trade(amount), offset if number is None else number, **more)
    return replace(made, event_time=made.sequence, epoch=0)


@pytest.fixture
def site(books, tmp_path, monkeypatch):
    """A log's `start`, the counted time `now`, and a `round` of a pruner."""
    site = SimpleNamespace(start=0, now=0.0)
    monkeypatch.setattr(
        prune, "offsets_at", lambda _, places, __: dict.fromkeys(places, site.start)
    )
    monkeypatch.setattr(prune, "OFFSETS", 7)
    monkeypatch.setattr("standfast.collector.collect.topic_ids.cluster_of", lambda _: None)

    def begin(kind="postgresql", retention=0.0, **more):
        of = books.connect
        place = of["host"], of["port"], of["dbname"], of["user"]
        sink = SinkConfig(kind, tmp_path / "sink.db", *place, retention_seconds=retention)
        site.config = Config(
            "billing", "g", "kafka1", ["trades"], "dead", None, [], tmp_path, {}, {}, sink, **more
        )
        site.pruner = prune.Pruner(site.config, None, lambda: site.now)

    def rounds(count, end, seconds=100.0):
        with closing(site.config.open_sink()) as sink:
            sink.locate({}, lambda _: {PARTITION: Position(end, 0)})
        for _ in range(count):
            site.now += seconds
            site.pruner.step({("trades", 0): Proof(0, "id-1", 0)})

    site.begin, site.rounds = begin, rounds
    return site


def numbers(site):
    with closing(site.config.open_sink(create=False)) as sink:
        return of_spools(sink, ["feed-1"])["feeds"][0]["sequences"]


def test_a_handlers_tables_stay_as_large_and_what_comes_again_has_no_effect(books, site):
    site.begin(handler="billing:handle")
    of, sizes = running(books, add), []
    for first in range(0, 200, 10):
        through(of, [fed(n) for n in range(first, first + 10)])
        site.start = max(0, first - 10)
        site.rounds(2, first + 10)
        sizes.append(books.db.execute(SIZES).fetchone())
    assert set(sizes[3:]) == {(30, 3, True)} and numbers(site) == [[0, 199]]
    through(of, [fed(n) for n in range(200)])  # from an off-site copy
    resent = [fed(200 + n, n) for n in range(200)]  # from a spool
    assert through(of, resent) == (list(range(200, 379)), None)  # the others have their notes
    assert books.balances() == {"a": 200}

    # The feed's machine was reverted to a snapshot; a log that lost records uses an offset again.
    reverted, reused = fed(400, 5, amount=1000), replace(record(6, trade(50)), epoch=1)
    assert through(of, [reverted]) == ([400], None) and through(of, [reused]) == ([], None)
    assert through(running(books, add, again=True), [reverted]) == ([], None)
    assert books.balances() == {"a": 1250}


def test_a_record_that_no_feed_sent_is_known_by_its_offset_after_pruning(books, site):
    site.begin(handler="billing:handle")
    of, records = running(books, add), [replace(record(n, trade(1)), epoch=0) for n in range(3)]
    for one in records:
        through(of, [one])
    site.start = 3
    site.rounds(2, 3)
    through(of, records)
    assert books.db.execute(SIZES).fetchone()[0] == 1 and books.balances() == {"a": 3}


def test_a_call_that_looked_before_a_round_still_finds_the_claims(books, site):
    site.begin(handler="billing:handle")
    of, resent = running(books, add), [fed(9, 0)]
    for n in range(3):
        through(of, [fed(n)])
    known, site.start = of._sink.known([resent], {}), 3
    site.rounds(1, 3)
    site.rounds(5, 3, seconds=10.0)
    assert of.run(resent, known).called == 0


@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
def test_a_row_goes_when_it_is_old_by_counted_time_and_the_log_has_dropped_it(books, site, kind):
    def offsets():
        with closing(site.config.open_sink(create=False)) as sink:
            return Ranges.of(at for (at,) in sink.rows('SELECT "offset" FROM records')).pairs()

    books.db.execute("DROP TABLE events")
    site.begin(kind, 30 * DAY)
    with closing(site.config.open_sink()) as sink:
        sink.write([fed(n) for n in range(50)])
        sink._transaction(lambda: sink._execute("UPDATE records SET stored_at = 0", ()))
    site.start = 20
    site.rounds(20, 30, DAY)
    site.now += 1000 * DAY  # nobody counted
    site.begin(kind, 30 * DAY)
    site.rounds(10, 50, DAY)
    assert offsets() == [[0, 49]]
    site.rounds(3, 50, DAY)
    assert offsets() == [[19, 49]]
    site.start = 50
    site.rounds(2, 50, DAY)
    assert offsets() == [[29, 49]] and numbers(site) == [[0, 49]]


def test_only_the_very_numbers_that_were_pruned_become_dead_letters(books, site, monkeypatch):
    """The others are in a partition that is behind, or a dead letter that is retried late."""
    site.begin(handler="billing:handle")
    monkeypatch.setattr(prune, "OFFSETS", 20_000)
    of, edge = running(books, add_all), pruned.BLOCK - 3
    records = [fed(n, edge + 2 * n, amount=-1 if n == 1 else 1) for n in range(6)]
    for one in records:
        through(of, [one])
    site.start = 6
    site.rounds(2, 6)
    lenient = running(books, lambda r, db: db.execute(ADD, ("a", 100)), again=True)
    through(lenient, [records[1]])
    site.rounds(2, 6)
    assert numbers(site) == [[edge + n, edge + n] for n in range(0, 12, 2)]
    again = [fed(9 + n, edge + n) for n in range(11)]
    assert through(of, again) == ([9, 11, 13, 15, 17], None)
    assert books.balances() == {"a": 110}
