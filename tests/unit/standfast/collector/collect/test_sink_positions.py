"""Where a collector reads on, given its group's commit and its sink's own position."""

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from standfast.collector.collect import collector, sink_positions
from standfast.collector.collect.config import load
from standfast.collector.collect.positions import Commit, mark, reached_in
from standfast.collector.collect.sink_positions import placed, resume_at
from standfast.collector.sinks.base import WentBack
from standfast.collector.sinks.position import Position, Step
from standfast.collector.sinks.sqlite import SqliteSink
from standfast.supervision import Starts, Stop, Watchdog
from tests.unit.kafka_base import Kafka
from tests.unit.standfast.collector.collect.collect_base import FakeIds, Run, committed, stages
from tests.unit.standfast.collector.sinks.sinks_base import record

AT_100 = Position(100, 5)
ON = None  # it reads on from the group's offset
PARTITION = ("id-1", 0)


@pytest.mark.parametrize(
    ("group", "sink", "plain", "handler"),
    [
        pytest.param(Commit(AT_100, 100), AT_100, ON, ON, id="in step"),
        pytest.param(Commit(AT_100, 100), Position(120, 5), ON, ON, id="died before its commit"),
        pytest.param(Commit(AT_100, 100), Position(70, 5), (70, 5), (70, 5), id="restored"),
        pytest.param(Commit(AT_100, 100), Position(70), (70, -1), (70, -1), id="an older dump"),
        pytest.param(Commit(AT_100, 100), None, (0, -1), ON, id="an empty database"),
        pytest.param(Commit(AT_100, None), Position(100), ON, ON, id="an update"),
        pytest.param(Commit(AT_100, None), Position(70, 5), (70, 5), ON, id="after a rollback"),
        pytest.param(Commit(Position(101), 100), AT_100, ON, ON, id="skipped"),
        pytest.param(Commit(Position(20), 100), AT_100, ON, ON, id="rewound"),
        pytest.param(Commit(Position(101), 100), Position(70, 5), (70, 5), (70, 5), id="both"),
        pytest.param(Commit(Position(80), 100), Position(70, 5), (70, 5), (70, 5), id="too little"),
        pytest.param(Commit(Position(90, 6), 90), AT_100, (90, 5), (90, 5), id="before a rescue"),
    ],
)
def test_where_it_reads_on(group, sink, plain, handler):
    for has_handler, expected in ((False, plain), (True, handler)):
        assert resume_at(group, sink, has_handler) == expected
        offset = placed(group, sink, has_handler).offset
        assert offset == max(sink.offset if sink else 0, 0 if expected else group.position.offset)


def test_only_its_own_metadata_says_what_a_sink_had():
    assert reached_in(mark(7)) == 7
    assert {reached_in(other) for other in (None, "", "position=", "position=-1", "7")} == {None}


def test_a_batch_is_stored_only_where_the_sink_was_left_and_never_moves_it_back(tmp_path):
    with closing(SqliteSink(tmp_path / "sink.db", "c", "i")) as sink:
        sink.locate({}, lambda _: {PARTITION: Position(10, 1)})
        for left in (Position(11, 1), Position(10, 2)):
            with pytest.raises(WentBack):
                sink.write([record(11)], {PARTITION: Step(left, Position(12, 2))})
        for ends, then in (((12, 1), (12, 1)), ((11, 1), (12, 1)), ((11, 2), (11, 2))):
            sink.write([], {PARTITION: Step(Position(10, 1), Position(*ends))})
            assert sink.positions() == {PARTITION: then}
        assert sink.write([record(11)]).new == 1
    with closing(SqliteSink(tmp_path / "sink.db", "another", "i", create=False)) as other:
        assert other.positions() == {}


@pytest.fixture
def kafka():
    return Kafka(trades=2, dead=1)


@pytest.fixture
def new(kafka, tmp_path, monkeypatch):
    (tmp_path / "collector.toml").write_text(
        f'name = "c"\ngroup = "c"\ninstance = "i"\ntopics = ["trades"]\ndead_letter = "dead"\n'
        f'bootstrap = ["{kafka.bootstrap}"]\nstate = "{tmp_path}"\nbatch_seconds = 0.02\n'
        '[sink]\nkind = "sqlite"\n'
    )
    monkeypatch.setattr(collector, "TopicIds", FakeIds)
    monkeypatch.setattr(sink_positions, "CHECK_SECONDS", 0.05)

    def new():
        config = load(tmp_path / "collector.toml")
        config.consumer["fetch.wait.max.ms"] = "10"
        # That broker lets a second member wait for a session.
        config.consumer |= {"session.timeout.ms": "2000", "heartbeat.interval.ms": "100"}
        return Run(config, Stop(), Watchdog(), Starts(tmp_path / "starts"))

    return new


def offsets(path: Path, table: str = "records") -> list[int]:
    """The offsets in the order in which they were stored."""
    try:
        with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            return [row[0] for row in db.execute(f'SELECT "offset" FROM {table} ORDER BY rowid')]
    except sqlite3.OperationalError:
        return []


def copy(source: Path, to: Path) -> None:
    with closing(sqlite3.connect(source)) as one, closing(sqlite3.connect(to)) as other:
        one.backup(other)


@pytest.mark.parametrize("idle", [True, False])
def test_a_sink_that_goes_back_under_its_collector_is_filled_in_order(
    kafka, new, tmp_path, monkeypatch, capsys, idle
):
    path, run = tmp_path / "sink.db", new()

    def story():
        kafka.send("trades", b"0", b"1")
        yield lambda: offsets(path) == [0, 1]
        copy(path, tmp_path / "backup")
        kafka.send("trades", b"2", b"3")
        yield lambda: len(offsets(path)) == 4
        if not idle:  # only the next batch can notice it
            monkeypatch.setattr(run.in_sink, "is_due", lambda: False)
            kafka.send("trades", b"4")
        copy(tmp_path / "backup", path)
        yield lambda: len(offsets(path)) >= 4 + (not idle)

    run.until(stages(story()), seconds=30)  # well within the limit of a mutation's trial
    assert offsets(path) == list(range(4 + (not idle)))
    assert "alarm sink-back-c: " in (said := capsys.readouterr().err)
    assert "trades/0 from 4 to 2" in said and "alarm moved" not in said


def test_the_groups_offset_goes_back_before_the_records_are_stored_again(kafka, new, tmp_path):
    path, run = tmp_path / "sink.db", new()

    def story():
        kafka.send("trades", b"0", b"1")
        yield lambda: committed(run)[0] == 2
        run.sound = lambda _: []  # nothing arrives any more
        for file in tmp_path.glob("sink.db*"):
            file.unlink()
        yield lambda: committed(run)[0] == 0

    run.until(stages(story()))
    new().until(lambda: offsets(path) == [0, 1])


def test_a_snapshot_is_noticed_at_the_next_start_and_gets_its_dead_letters_noted_again(
    kafka, new, tmp_path
):
    path = tmp_path / "sink.db"
    kafka.send("trades", b"0")
    new().until(lambda: offsets(path) == [0])
    copy(path, tmp_path / "backup")
    kafka.send("trades", b"1", header=b"caf\xe9")
    new().until(lambda: offsets(path, "dead_letters") == [1])
    with closing(SqliteSink(path, "c", "i", create=False)) as reader:
        assert reader.positions()[PARTITION].offset == 2
    for file in tmp_path.glob("sink.db*"):
        file.unlink()
    shutil.copy(tmp_path / "backup", path)
    new().until(lambda: offsets(path, "dead_letters") == [1])
