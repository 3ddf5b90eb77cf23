"""An audit and a refill beside a real log and a real sink: what is named, and what is brought."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from standfast import clients
from standfast.collector.audit import audit, refill, revive
from standfast.collector.audit.compare import Topic
from standfast.collector.audit.letters_command import listed
from standfast.collector.audit.together import Partition, together
from standfast.collector.collect.config import Config, reader
from standfast.collector.collect.dead_letters import DeadLetters
from standfast.common.lines import json_line
from standfast.common.servers.stretches import Stretches
from standfast.common.servers.topic_log import TopicLog
from standfast.errors import Failure
from standfast.feed import sender
from standfast.ranges import Ranges
from standfast.records import Record, content_hash, dead_letter_headers
from standfastctl import connect
from standfastctl.tasks.audit import audit as auditing
from standfastctl.tasks.audit.into import IntoTopic
from tests.unit import audit_base
from tests.unit.audit_base import bring, config
from tests.unit.kafka_base import Kafka
from tests.unit.verify_base import lab

broker, kafka = audit_base.broker, audit_base.kafka  # fixtures
TOPIC = "trades"
BAD = "not JSON: Expecting value: line 1 column 1 (char 0)"


def audited(of: Config, **more: Any) -> Partition:
    """The first partition; the others are empty."""
    asked = {"since": None, "until": None, **more}
    rows = audit.audited(of, of.topics, **asked)
    return together([{"host": of.instance, "partitions": rows}], {}).partitions[0]


def test_a_sink_that_is_new_is_empty_and_can_be_filled(kafka: Kafka, tmp_path: Path) -> None:
    of = config(kafka, tmp_path, "new")
    kafka.send("new", b"0", b"1", b"2")
    kafka.commit("new", "new", 3)
    rows = audit.audited(of, ["new"], None, None)
    found = together([{"host": "kafka1", "partitions": rows}], {})
    assert (found.new, found.partitions[0].missing) == (("kafka1",), Ranges([(0, 2)]))
    assert not of.sink.path.exists(), "an audit makes no sink"  # type: ignore[union-attr]
    assert bring(of, (0, 2)).stored == 3
    assert audited(of).good


def test_what_is_above_the_groups_position_waits(kafka: Kafka, tmp_path: Path) -> None:
    of = config(kafka, tmp_path, "waits")
    kafka.send("waits", *(b"%d" % n for n in range(10)))
    kafka.commit("waits", "waits", 6)
    bring(of, (0, 2), (4, 4))
    found = audited(of)
    assert found.log == Ranges([(0, 9)])
    assert (found.missing, found.waiting) == (Ranges([(3, 3), (5, 5)]), Ranges([(6, 9)]))


def test_a_row_of_the_sink_that_the_log_has_not_is_stray(kafka: Kafka, tmp_path: Path) -> None:
    of = config(kafka, tmp_path, "stray")
    kafka.send("stray", b"0", b"1")
    kafka.commit("stray", "stray", 2)
    bring(of, (0, 1))
    with sqlite3.connect(tmp_path / "sink.db") as sink:
        sink.execute('UPDATE records SET "offset" = 9 WHERE "offset" = 1')
    found = audited(of)
    assert (found.stray, found.missing) == (Ranges([(9, 9)]), Ranges([(1, 1)]))


def test_a_record_at_a_reused_offset_is_stored_beside_the_lost_one_on_request(
    kafka: Kafka, tmp_path: Path
) -> None:
    lost, of = config(kafka, tmp_path, "lost"), config(kafka, tmp_path, "reused")
    kafka.send("lost", b"0", b"old 1", b"old 2")
    bring(lost, (0, 2))  # every topic has the same id here
    kafka.send("reused", b"0", b"new 1", b"new 2", b"3")
    kafka.commit("reused", "reused", 4)

    def events() -> list[bytes]:
        with sqlite3.connect(tmp_path / "sink.db") as sink:
            return [value for (value,) in sink.execute("SELECT value FROM events ORDER BY 1")]

    def both(*pairs: tuple[int, int]) -> tuple[int, int]:
        done = refill.refill(of, {"reused": {0: Ranges(pairs)}})
        return done.stored, done.seen

    assert audited(of).changed == Ranges([(1, 2)])
    assert both((0, 1)) == (1, 1)
    assert audited(of).changed == Ranges([(2, 2)])
    assert both((0, 3)) == (2, 2)
    assert events() == [b"0", b"3", b"new 1", b"new 2", b"old 1", b"old 2"]
    assert audited(of).good
    with sqlite3.connect(tmp_path / "sink.db") as sink:
        sink.execute("UPDATE records SET sha256 = x'00' WHERE value = ?", (b"new 2",))
    assert audited(of).changed == Ranges([(2, 2)])


def test_a_minute_more_is_read_on_either_side_of_a_time(
    kafka: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = []

    def at(consumer: Any, ends: dict[Any, int], when: int) -> dict[Any, int]:
        asked.append(when)
        return dict.fromkeys(ends, 0)

    monkeypatch.setattr(audit, "at", at)
    kafka.send("times", b"0")
    audited(config(kafka, tmp_path, "times"), since=100_000, until=200_000)
    assert asked == [40_000, 260_000]


# --- an open transaction ---


def marks(*highs: int) -> Any:
    """A consumer that is told these high watermarks in turn, the last one for ever."""
    told = list(highs)

    def watermarks(place: object, timeout: float) -> tuple[int, int]:
        return 0, told.pop(0) if len(told) > 1 else told[0]

    return SimpleNamespace(get_watermark_offsets=watermarks)


@pytest.fixture
def began(monkeypatch: pytest.MonkeyPatch) -> None:
    """The record at offset 17 was stored at 5000."""
    found = {(TOPIC, 0): SimpleNamespace(offset=17, stored=5000)}
    monkeypatch.setattr(audit, "following", lambda peek, places, seconds: found)
    monkeypatch.setattr(audit, "PAUSE", 0.0)


@pytest.mark.usefixtures("began")
def test_an_open_transaction_is_named_with_what_it_holds_back() -> None:
    topic = Topic(TOPIC, "id")
    found = audit.opened(marks(17), marks(23), topic, 0, 17, patience=0.0)
    assert found == {"offset": 17, "since": 5000, "behind": 6}
    early = Topic(TOPIC, "id", until=5000 - audit.MARGIN - 1)
    assert audit.opened(marks(17), marks(23), early, 0, 17, patience=0.0) is None


@pytest.mark.usefixtures("began")
@pytest.mark.parametrize(
    ("stable", "high"), [((17,), (17,)), ((17, 17, 24), (23, 23, 24)), ((23,), (23,))]
)
def test_a_transaction_that_ends_soon_is_none(stable: Any, high: Any) -> None:
    topic = Topic(TOPIC, "id")
    assert audit.opened(marks(*stable), marks(*high), topic, 0, 17, float("inf")) is None


# --- what no sink takes, and what the log has not ---


def test_a_refill_names_what_no_sink_takes_and_what_the_log_lacks(
    kafka: Kafka, tmp_path: Path
) -> None:
    of = config(kafka, tmp_path, "named", format="json", max_record_bytes=100)
    kafka.send("named", b"{}", b"none", b'{"a": 1}', b'{"a": "%s"}' % (b"x" * 100))
    done = bring(of, (0, 9))
    assert (done.stored, done.gone) == (2, {"named/0": Ranges([(4, 9)])})
    assert {p: g.ranges().pairs() for p, g in done.unfit.items()} == {"named/0": [[1, 1], [3, 3]]}
    assert audited(of).stray == Ranges()


def test_a_rejected_record_becomes_a_dead_letter_and_is_missing_no_more(
    kafka: Kafka, tmp_path: Path
) -> None:
    of = config(kafka, tmp_path, "again", format="json")
    kafka.send("again", b"{}", b"{ }", b"none", b"{}")
    kafka.commit("again", "again", 4)
    bring(of, (0, 0))
    refuse(tmp_path, "length(NEW.value) = 3")
    for _ in range(2):
        assert bring(of, (1, 3)).unfit["again/0"].ranges() == Ranges([(1, 2)])
    found = audited(of)
    assert (found.missing, found.dead, found.good) == (Ranges(), Ranges([(1, 2)]), True)
    with refill.log_of(of) as log:
        letters = revive._buried(log, of, {("id", "again", 0): {1, 2}})
        assert sorted(record.value for record in letters) == [b"none", b"{ }"]


def test_a_letter_that_the_brokers_do_not_confirm_leaves_its_record_missing(
    kafka: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    of = config(kafka, tmp_path, "unsent", format="json")
    kafka.send("unsent", b"{}", b"none")
    kafka.commit("unsent", "unsent", 2)
    monkeypatch.setattr(refill, "PAUSE", 0)
    monkeypatch.setattr(DeadLetters, "send", lambda *_: {})
    with pytest.raises(Failure, match=r"dead letters: .*run it again"):
        bring(of, (0, 1))
    assert audited(of).missing == Ranges([(1, 1)])


def test_one_record_that_the_sink_refuses_keeps_no_other_out(kafka: Kafka, tmp_path: Path) -> None:
    of = config(kafka, tmp_path, "refused")
    kafka.send("refused", *(b"%d" % n for n in range(8)))
    bring(of, (0, 0))
    refuse(tmp_path, "NEW.value = x'35'")
    done = bring(of, (0, 7))
    assert (done.stored, done.seen) == (6, 1)
    assert done.unfit["refused/0"].ranges() == Ranges([(5, 5)])


def test_a_sink_that_takes_nothing_any_more_is_at_fault_and_no_record(
    kafka: Kafka, tmp_path: Path
) -> None:
    of = config(kafka, tmp_path, "nothing", format="json")
    kafka.send("nothing", b"{}", b"none", b"{}")
    bring(of, (0, 0))
    refuse(tmp_path, "TRUE")
    with pytest.raises(Failure, match="sink: rejects every record: no; fix it"):
        bring(of, (0, 2))
    assert listed(of)[0] == {}


# --- a record whose headers cannot be read ---


def test_a_header_that_is_no_text_breaks_neither_an_audit_nor_a_refill(
    kafka: Kafka, tmp_path: Path
) -> None:
    of = config(kafka, tmp_path, "latin")
    kafka.send("latin", b"0")
    kafka.send("latin", b"1", header=b"caf\xe9")
    kafka.send("latin", b"2")
    kafka.commit("latin", "latin", 3)
    done = bring(of, (0, 2))
    assert (done.stored, done.unfit["latin/0"].ranges()) == (2, Ranges([(1, 1)]))
    found = audited(of)
    assert (found.missing, found.cut) == (Ranges(), Ranges([(1, 1)]))


def test_a_header_that_is_no_text_breaks_no_replay_and_no_look_for_a_feed(
    kafka: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    of = config(kafka, tmp_path, "replayed")
    kafka.send("replayed", b"v", b"v", header=b"caf\xe9")
    consumer = reader(of)
    first, second = Stretches(consumer, {("replayed", 0): (0, 2)})
    consumer.close()
    written = json.loads(json_line(first))
    assert (written["value"], written["headers"]) == ("v", None)
    monkeypatch.setattr(clients, "producer", lambda *_, **__: kafka.producer)
    monkeypatch.setattr(sender, "topic_limit", lambda *_: None)
    into = IntoTopic(lab(), "copies", same=True)
    into.write(second)
    assert (into.written, sum(into.refused.values())) == (0, 1)
    log = TopicLog(reader(of), "replayed", 20.0)
    monkeypatch.setattr(connect, "topic_log", lambda *_, **__: log)
    assert auditing.sequences(lab(), "replayed", "feed") == Ranges()


def refuse(folder: Path, what: str) -> None:
    with sqlite3.connect(folder / "sink.db") as sink:
        no = "SELECT RAISE(ABORT, 'no')"
        sink.execute(f"CREATE TRIGGER no BEFORE INSERT ON records WHEN {what} BEGIN {no}; END")


# --- dead letters ---


def buried(of: Config, *offsets: int, whole: bool = True, topic_id: str = "id") -> list[Record]:
    """Records that the collector noted as dead letters."""
    topic = of.topics[0]
    found = [
        Record(topic_id, topic, 0, n, b"key", b"%d" % n, [("a", b"b")], 7, None, None, None,
               content_hash(b"key", b"%d" % n, [("a", b"b")]))
        for n in offsets
    ]  # fmt: skip
    sink = of.open_sink()
    try:
        sink.dead([(record, BAD) for record in found], () if whole else {r.id for r in found})
    finally:
        sink.close()
    return found


def test_dead_letters_are_counted_apart_by_their_kind_of_reason(
    kafka: Kafka, tmp_path: Path
) -> None:
    of = config(kafka, tmp_path, "apart")
    kafka.send("apart", b"0", b"1", b"2", b"3")
    kafka.commit("apart", "apart", 4)
    bring(of, (0, 1))
    buried(of, 2, 3)
    found = audited(of)
    assert found.good and not found.missing
    kind = "not JSON: Expecting value: line N column N (char N)"
    assert found.reasons == {kind: Ranges([(2, 3)])}


def test_a_dead_letter_whose_value_was_left_out_is_not_good(kafka: Kafka, tmp_path: Path) -> None:
    of = config(kafka, tmp_path, "cut")
    kafka.send("cut", b"0")
    kafka.commit("cut", "cut", 1)
    buried(of, 0, whole=False)
    found = audited(of)
    assert (found.cut, found.good) == (Ranges([(0, 0)]), False)
    assert revive.revive(of).stored == 1, "the log has it still"
    assert audited(of).good


def test_dead_letters_come_back_from_the_log(kafka: Kafka, tmp_path: Path) -> None:
    of = config(kafka, tmp_path, "back")
    kafka.send("back", *(b"%d" % n for n in range(4)))
    kafka.commit("back", "back", 4)
    bring(of, (0, 0))
    buried(of, 1, 2, 3)
    refuse(tmp_path, "NEW.value = x'32'")
    done = revive.revive(of)
    assert (done.stored, done.unfit["back/0"].ranges()) == (2, Ranges([(2, 2)]))
    assert listed(of)[0] == {("id", "back", 0): Ranges([(2, 2)])}
    with sqlite3.connect(tmp_path / "sink.db") as sink:
        sink.execute("DROP TRIGGER no")
    assert revive.revive(of).stored == 1
    found = audited(of)
    assert (found.good, found.dead, len(found.log)) == (True, Ranges(), 4)


def test_what_the_log_has_no_more_comes_back_from_the_dead_letter_topic(
    kafka: Kafka, tmp_path: Path
) -> None:
    """Of a topic that was made anew: its records are as they were, but for those left out."""
    of = config(kafka, tmp_path, "anew")
    kafka.send("anew", b"of the new one")
    (whole,) = buried(of, 0, topic_id="before")
    buried(of, 1, 2, whole=False, topic_id="before")
    cut = [*dead_letter_headers(whole, BAD, "c")[:7], ("standfast-dead-value-left-out", b"9 bytes")]
    cut[4] = ("standfast-dead-offset", b"1")
    kafka.producer.produce("anew.dead", b"something else", b"key")
    kafka.producer.produce("anew.dead", None, b"key", headers=cut)
    for offset in (2, 3):  # one whose headers could not be read, and one of another sink
        other = dead_letter_headers(replace(whole, offset=offset), BAD, "c")
        kafka.producer.produce("anew.dead", b"other", b"key", headers=other)
    kafka.producer.produce(
        "anew.dead", whole.value, b"key", headers=dead_letter_headers(whole, BAD, "c")
    )
    assert kafka.producer.flush(20) == 0
    assert revive.revive(of).stored == 1
    assert listed(of)[0] == {("before", "anew", 0): Ranges([(1, 2)])}
    with sqlite3.connect(tmp_path / "sink.db") as sink:
        rows = sink.execute("SELECT topic_id, value, headers, timestamp_ms, sha256 FROM records")
        assert rows.fetchall() == [("before", b"0", '[["a", "b"]]', 7, whole.sha256)]


def test_what_the_log_lacks_of_the_same_topic_comes_back_from_there_too(
    kafka: Kafka, tmp_path: Path
) -> None:
    of = config(kafka, tmp_path, "lacks")
    kafka.send("lacks", b"0")
    (record,) = buried(of, 5)
    headers = dead_letter_headers(record, BAD, "c")
    del headers[6]  # earlier releases named no collector
    kafka.producer.produce("lacks.dead", b"5", b"key", headers=headers)
    assert kafka.producer.flush(20) == 0
    assert (revive.revive(of).stored, listed(of)[0]) == (1, {})


def test_a_revival_that_is_interrupted_leaves_each_record_on_one_side(
    kafka: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    of = config(kafka, tmp_path, "halfway")
    kafka.send("halfway", *(b"%d" % n for n in range(6)))
    buried(of, *range(6))
    monkeypatch.setattr(refill, "BATCH", 2)
    monkeypatch.setattr(refill, "TRIES", 1)
    with sqlite3.connect(tmp_path / "sink.db") as sink:
        no = "SELECT RAISE(ABORT, 'database or disk is full')"
        sink.execute(
            f'CREATE TRIGGER no BEFORE DELETE ON dead_letters WHEN OLD."offset" = 3 BEGIN {no}; END'
        )
    revive.revive(of)
    with sqlite3.connect(tmp_path / "sink.db") as sink:
        stored = {row[0] for row in sink.execute('SELECT "offset" FROM records')}
        dead = {row[0] for row in sink.execute('SELECT "offset" FROM dead_letters')}
        assert (stored, dead) == ({0, 1, 2, 4, 5}, {3})
        sink.execute("DROP TRIGGER no")
    assert revive.revive(of).stored == 1


def test_a_log_that_cannot_be_read_to_its_end_ends_a_refill(
    kafka: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    kafka.send("unread", b"0")

    def fails(log: Any) -> Iterator[Any]:
        log.complaints["unread", 0] = "offset 0: bad"
        return iter(())

    monkeypatch.setattr(Stretches, "runs", fails)
    with pytest.raises(Failure, match="unread/0: offset 0: bad"):
        bring(config(kafka, tmp_path, "unread"), (0, 0))
