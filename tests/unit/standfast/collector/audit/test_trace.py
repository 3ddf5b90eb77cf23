"""What a sink says of one record. tests/servers has handlers, and the whole command."""

from contextlib import closing

from standfast.collector.audit.trace import WAITS, in_sink
from standfast.collector.sinks.position import Position
from standfast.collector.sinks.pruned import Offset
from standfast.collector.sinks.sqlite import SqliteSink
from tests.unit.standfast.collector.sinks.sinks_base import record


def test_only_the_same_record_counts_as_stored_or_rejected(tmp_path):
    def fate(one, is_deleted=False):
        with closing(SqliteSink(tmp_path / "sink.db", "c", "kafka1", None, False)) as reading:
            return in_sink(reading, one.id, None if is_deleted else one)

    with closing(SqliteSink(tmp_path / "sink.db", "c", "kafka1", None, True)) as sink:
        sink.write([record(0), record(1, sequence=5), record(2, sequence=5)])
        sink.dead([(record(3), "no")])
        sink.retire(("id-1", 0), 0, Offset(Position(1)))
        assert sink.prune(("id-1", 0), 1, 10)
        assert fate(record(0), is_deleted=True)[0] == "pruned"
        assert fate(record(1, sequence=5)) == fate(record(1), is_deleted=True) == ("stored", "")
        assert "repeat" in fate(record(2, sequence=5))[1]
        assert fate(record(3)) == ("rejected", f"no; {WAITS}")
        # A rescue has given these offsets to other records.
        reused = record(1, b"other", epoch=4)
        assert fate(reused) is fate(record(3, timestamp_ms=2)) is fate(record(4)) is None
        sink.write([reused])
        assert fate(reused) == ("stored", "")
